//! Checks from time to time whether a worker version that gets no new workflows still has open ones
//! (docs/reference/behaviour.md#worker-versioning). While no version drains, this sleeps.

use std::sync::Arc;
use std::time::Duration;

use engine::routing::deployment::{DrainagePace, Version};
use engine::values::time::Timestamp;
use node::deployments::Deployments;
use node::shard::CallError;
use node::{Node, visibility};
use tokio::sync::watch;
use uuid::Uuid;

/// The pause after a check that failed because the store was unavailable.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(5);

/// Runs until the server stops.
pub(crate) async fn watch(
    node: Arc<Node>,
    pace: DrainagePace,
    mut stopping: watch::Receiver<bool>,
) {
    loop {
        let deployments = &node.deployments;
        let changed = deployments.changed();
        let now = node.clock.now();
        let mut next: Option<Timestamp> = None;
        for (namespace, version, due) in deployments.draining(pace) {
            let due = if due > now {
                due
            } else {
                match check(deployments, &node, namespace, &version).await {
                    Ok(()) => continue,
                    Err(error) => {
                        tracing::warn!(%version, %error, "drainage could not be checked");
                        now.after(TRY_AGAIN_AFTER)
                    }
                }
            };
            next = Some(next.map_or(due, |next| next.min(due)));
        }
        let wait = next.map(|at| at.since(node.clock.now()));
        tokio::select! {
            () = changed => {}
            () = sleep(wait) => {}
            _ = stopping.wait_for(|stopping| *stopping) => return,
        }
    }
}

async fn sleep(wait: Option<Duration>) {
    match wait {
        Some(wait) => tokio::time::sleep(wait).await,
        None => std::future::pending().await,
    }
}

async fn check(
    deployments: &Deployments,
    node: &Node,
    namespace: Uuid,
    version: &Version,
) -> Result<(), CallError> {
    let pinned = visibility::count_pinned(&*node.store, namespace, version).await?;
    let now = node.clock.now();
    let change = |deployment: &mut engine::routing::deployment::Deployment,
                  _: engine::routing::deployment::DeploymentContext<'_>| {
        deployment.drainage_checked(&version.build_id, pinned, now);
        Ok(())
    };
    let name = &version.deployment_name;
    deployments.change(&node.matching, namespace, name, false, now, change).await
}
