//! The part of the statistics that is read from the store: open workflows, and those that are stuck.

use std::sync::Arc;

use base::background::restarting;
use base::error::WireError;
use engine::Namespace;
use engine::explain::statistics::Running;
use store::{Column, Filter, Store, Value};
use tokio::task::JoinHandle;
use uuid::Uuid;

use super::unserved::Unserved;
use crate::Node;
use crate::registry::namespaces::NamespaceById;
use crate::statistics::Statistics;
use crate::visibility::open;

/// Writes the statistics now and then, until the task is aborted.
pub(crate) fn keep_statistics(
    statistics: Arc<Statistics>,
    store: Arc<dyn Store>,
    unserved: Unserved,
    namespaces: Arc<dyn NamespaceById>,
) -> JoinHandle<()> {
    restarting("keep statistics", move || {
        let (count_in, namespaces) = (Arc::clone(&store), Arc::clone(&namespaces));
        let unserved = unserved.clone();
        let count_stuck = move |id: Uuid| {
            let (store, namespaces) = (Arc::clone(&count_in), Arc::clone(&namespaces));
            let unserved = unserved.clone();
            async move {
                let stuck = unserved.stuck(id).await.filter;
                let namespace = namespaces.namespace_by_id(id).known()?;
                let counts = by_type(store.as_ref(), &namespace, &stuck).await.ok()?;
                Some(counts.into_iter().map(|(_, count)| count).sum())
            }
        };
        Arc::clone(&statistics).keep(Arc::clone(&store), count_stuck)
    })
}

impl Node {
    /// The open workflows of a namespace, by type.
    ///
    /// # Errors
    /// Errors of the store.
    pub async fn running(&self, namespace: &Namespace) -> Result<Vec<Running>, WireError> {
        let open = by_type(self.store.as_ref(), namespace, &open()).await?;
        let stuck = self.unserved().stuck(namespace.id).await.filter;
        let stuck = by_type(self.store.as_ref(), namespace, &stuck).await?;
        let running = open.into_iter().map(|(workflow_type, count)| {
            let of_type = stuck.iter().find(|(name, _)| *name == workflow_type);
            Running { stuck: of_type.map_or(0, |(_, count)| *count), workflow_type, count }
        });
        Ok(running.collect())
    }
}

async fn by_type(
    store: &dyn Store,
    namespace: &Namespace,
    filter: &Filter,
) -> Result<Vec<(String, u64)>, WireError> {
    let groups = store.count(namespace.id, filter, &[Column::WorkflowType]).await?;
    let groups = groups.into_iter().filter_map(|(mut values, count)| match values.pop() {
        Some(Value::Text(name)) => Some((name, count)),
        _ => None,
    });
    Ok(groups.collect())
}
