//! Deletes everything that belongs to a deleted namespace.

use std::sync::{Arc, Weak};
use std::time::Duration;

use base::background::restarting;
use base::sync::lock;
use engine::Namespace;

use super::Node;
use crate::registry::namespaces::Namespaces;
use crate::shard::CallError;

const AGAIN_AFTER: Duration = Duration::from_secs(5);
/// Requests that were admitted before the deletion have ended after this time. They may have started something.
const LAST_REQUESTS: Duration = Duration::from_secs(600);

impl Node {
    /// Ends the polls of a namespace, and deletes its contents in the background. The work stops with the node, so call
    /// this again after a start for all namespaces that are still marked as deleted.
    pub fn delete_namespace(
        self: &Arc<Self>,
        namespaces: &Arc<Namespaces>,
        namespace: &Arc<Namespace>,
    ) {
        if !lock(&self.deleting).insert(namespace.id) {
            return;
        }
        self.matching.end_polls(namespace.id);
        let node = Arc::downgrade(self);
        let (namespaces, namespace) = (Arc::downgrade(namespaces), Arc::clone(namespace));
        restarting("delete a namespace", move || {
            delete(node.clone(), namespaces.clone(), namespace.clone(), LAST_REQUESTS)
        });
    }

    /// Deletes the executions, task queue settings, saved views, apps, quota, statistics, metrics and worker deployments of a namespace.
    async fn empty(&self, namespace: &Arc<Namespace>) -> Result<(), CallError> {
        self.task_queue_configs.remove_namespace(namespace.id).await?;
        self.expected_errors.remove_namespace(namespace.id).await?;
        self.crontabs.remove_namespace(namespace.id).await?;
        self.removed_work.remove_namespace(namespace.id).await?;
        self.saved_views.remove_namespace(namespace.id).await?;
        self.functions.apps.remove_namespace(namespace.id).await?;
        self.quotas.remove_namespace(namespace.id).await?;
        self.deployments.forget_namespace(namespace.id).await?;
        self.shards.delete_all(namespace).await?;
        // The deletions of open workflows have counted as closes.
        self.metrics.remove_namespace(namespace.id);
        Ok(self.statistics.remove_namespace(self.store.as_ref(), namespace.id).await?)
    }
}

/// Empties a namespace, and once more after its last requests. Then the server need not look at it again.
pub(crate) async fn delete(
    node: Weak<Node>,
    namespaces: Weak<Namespaces>,
    namespace: Arc<Namespace>,
    last_requests: Duration,
) {
    for pause in [last_requests, Duration::ZERO] {
        loop {
            let Some(node) = node.upgrade() else { return };
            let Err(error) = node.empty(&namespace).await else { break };
            if node.shards.is_stopping() {
                return;
            }
            tracing::warn!(namespace = %namespace.name, %error, "a namespace is not deleted yet");
            tokio::time::sleep(AGAIN_AFTER).await;
        }
        tokio::time::sleep(pause).await;
    }
    if let Some(namespaces) = namespaces.upgrade()
        && let Err(error) = namespaces.forget(namespace.id).await
    {
        tracing::debug!(namespace = %namespace.name, %error, "the next start looks at an empty namespace again");
    }
}
