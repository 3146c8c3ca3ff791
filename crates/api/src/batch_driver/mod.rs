//! Drives batch operations. An operation is an execution like any other. When it is started, and when its shard loads it
//! again, the shard asks for a driver. The driver calls the API for each target, through the same table as any client.
//!
//! The driver records each page of targets twice: when it has found them, and when it has called all of them. After a
//! crash, the next driver calls the targets of the last page again. This does no harm: each call has the same request id
//! as before, and most targets have closed.
//!
//! - [`run`]: the driver of one operation. [`bulk`]: that of a bulk action.
//! - [`journal`]: how both record their progress.
//!
//! May use the node, and other RPCs through `Frontend::invoke`.

mod bulk;
mod journal;
mod run;

use std::collections::HashMap;
use std::sync::Arc;

use base::background::restarting;
use engine::execution::StartInput;
use engine::values::rejection::Rejection;
use engine::workflows::batch::{Job, Progress};
use futures_util::future::BoxFuture;
use node::registry::namespaces::{NamespaceById, NamespaceLookup};
use prost::Message;
use rpc::error::CallError;
use store::StoreError;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use uuid::Uuid;

use crate::Frontend;

/// Where older versions stored the requests of batch operations, and their progress.
const JOB: &str = "batch/job/";
const PROGRESS: &str = "batch/progress/";

/// Drives the operations whose shards are open here.
pub fn serve(frontend: &Arc<Frontend>, mut asked: mpsc::UnboundedReceiver<store::ExecutionKey>) {
    let frontend = frontend.clone();
    let vital = frontend.node.vital.clone();
    vital.spawn("the task that starts batch operations", async move {
        let mut drivers: HashMap<Uuid, JoinHandle<()>> = HashMap::new();
        while let Some(key) = asked.recv().await {
            // If the operation was loaded again, its earlier driver may still wait for the store. Two drivers would count
            // the targets twice.
            if let Some(earlier) = drivers.remove(&key.run_id) {
                earlier.abort();
            }
            drivers.retain(|_, driver| !driver.is_finished());
            let (frontend, run_id) = (frontend.clone(), key.run_id);
            // After a panic, the next driver continues from the recorded progress.
            let drive = move || run::run(frontend.clone(), key.clone());
            drivers.insert(run_id, restarting("drive a batch operation", drive));
        }
    });
}

/// Starts the operations that older versions have stored. If one was started before, the engine refuses it as a repeat.
///
/// # Errors
/// The store cannot be read.
pub fn take_over(frontend: &Frontend) -> BoxFuture<'_, Result<(), StoreError>> {
    Box::pin(async move {
        let store = frontend.node.store.as_ref();
        let progress: HashMap<_, _> = store.meta_scan(PROGRESS).await?.into_iter().collect();
        let mut done = Vec::new();
        for (key, bytes) in store.meta_scan(JOB).await? {
            let name = key.strip_prefix(JOB).unwrap_or_default();
            let namespace = name.split('/').next().and_then(|id| id.parse().ok());
            let progress_key = format!("{PROGRESS}{name}");
            let progress = progress.get(&progress_key).cloned().unwrap_or_default();
            let (Some(namespace), Ok(job), Ok(progress)) =
                (namespace, Job::decode(bytes), Progress::decode(progress))
            else {
                tracing::warn!(key, "a stored batch operation cannot be read and is not started");
                continue;
            };
            match frontend.namespaces.namespace_by_id(namespace) {
                NamespaceLookup::Known(namespace) => {
                    let input = StartInput::BatchOperation(Box::new((job, progress)));
                    match frontend.node.shards.start_execution(&namespace, input).await {
                        Ok(_) | Err(CallError::Rejected(Rejection::AlreadyStarted { .. })) => {}
                        Err(error) => {
                            tracing::warn!(key, %error, "a stored batch operation cannot be started");
                            continue;
                        }
                    }
                }
                NamespaceLookup::Deleted(_) => {}
                NamespaceLookup::Unknown => {
                    tracing::warn!(key, "the namespace of a stored batch operation is unknown");
                    continue;
                }
            }
            done.extend([(key, None), (progress_key, None)]);
        }
        // A server must start even on a full disk, so it only writes if it has to.
        if !done.is_empty() {
            store.meta_put(done).await?;
        }
        Ok(())
    })
}
