//! Applies the changes that other nodes have made in the registry.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::Frontend;
use node::deployments;
use node::peers::{Looked, Peers};
use node::registry::task_queues;

/// Reads the view and the registry now, for a peer that has changed them.
pub(super) async fn look(frontend: &Frontend, peers: &Peers) -> Looked {
    let has_read = peers.membership.heartbeat().await.is_ok() && follow(frontend, peers).await;
    Looked { has_failed: !has_read }
}

/// Finds the changes that no peer has announced.
pub(super) async fn run(frontend: Arc<Frontend>, peers: Arc<Peers>) {
    let mut changes = peers.changes();
    loop {
        follow(&frontend, &peers).await;
        changes.next().await;
    }
}

/// Returns whether it could read the changes.
async fn follow(frontend: &Frontend, peers: &Peers) -> bool {
    let node = &frontend.node;
    // The node that has made a change has done the same in its handler.
    let apply = |keys: &[String]| {
        for (namespace, name, kind) in keys.iter().filter_map(|key| task_queues::queue_of(key)) {
            if let Some(kind) = deployments::kind_of(kind) {
                node.matching.configure(namespace, name, kind);
            }
        }
        let rerouted = keys.iter().filter_map(|key| deployments::namespace_of_stored(key));
        BTreeSet::from_iter(rerouted).into_iter().for_each(|id| node.matching.reroute_all(id));
        for deleted in frontend.namespaces.deleted() {
            node.delete_namespace(&frontend.namespaces, &deleted.namespace);
        }
    };
    let read = node.registries.follow(peers.view().revision, apply).await;
    read.inspect_err(|error| tracing::warn!(%error, "the changes of other nodes cannot be read"))
        .is_ok()
}
