//! How the cold store is. Each node knows that for itself, and has its own way to the buckets.

use std::time::Duration;

use cold::{Status, Trouble};
use engine::values::time::{duration, wire};
use node::peers::{Kind, PeerRequest};
use proto::steadfast::api::v1::{ColdBucket, ColdStore, ColdTrouble};

use crate::Frontend;
pub use crate::schemas::questions::{AskStorage, NodeStorage};

/// A rolling restart holds the mover up for less.
const STALLED_MAX: Duration = Duration::from_secs(15 * 60);
/// The mover may begin far behind, so it also gets this much time to catch up.
const BEHIND_MAX: Duration = Duration::from_secs(6 * 3600);

impl PeerRequest for AskStorage {
    const KIND: Kind = Kind::Storage;
    type Response = NodeStorage;
}

impl Frontend {
    /// What this node knows without a query.
    pub fn own_storage(&self) -> NodeStorage {
        let status = self.cold.as_ref().map(|cold| cold.status());
        let moved = status.as_ref().map_or(0, |status| status.moved_runs + status.recalled_runs);
        let peers = self.node.peers.as_ref();
        let name = peers.and_then(|peers| Some(peers.view().member(peers.id)?.name.clone()));
        let age = self.node.clock.now().since(self.node.started);
        NodeStorage {
            writes: self.node.store.stats().batches + moved,
            cold_store: status.map(|status| shown(status, &name.unwrap_or_default(), age)),
        }
    }
}

/// `age` is that of the node.
fn shown(status: Status, node: &str, age: Duration) -> ColdStore {
    let trouble = |Trouble { text, since }| ColdTrouble {
        text,
        since: Some(since.to_proto()),
        node: node.to_owned(),
    };
    let buckets = status.buckets.into_iter();
    let shall_move = !status.settings.is_read_only && !status.is_recalling;
    ColdStore {
        after: Some(wire(status.settings.after)),
        keep: Some(wire(status.settings.keep)),
        is_read_only: status.settings.is_read_only,
        is_recalling: status.is_recalling,
        buckets: buckets
            .map(|it| ColdBucket { url: it.url, trouble: it.trouble.map(trouble) })
            .collect(),
        unreadable_packs: status.damaged.into_iter().map(trouble).collect(),
        behind: Some(wire(status.behind)),
        stalled: Some(wire(status.stalled)),
        is_far_behind: shall_move
            && (status.stalled >= STALLED_MAX || status.behind.min(age) >= BEHIND_MAX),
        obstacle: status.obstacle.map(trouble),
        deletions_held: status.deletions_held.map(trouble),
        filling: status.filling.map(trouble),
    }
}

/// `None` if no node that answers has a cold store.
pub(super) async fn of_all_nodes(frontend: &Frontend) -> Option<ColdStore> {
    let others = match &frontend.node.peers {
        Some(peers) => peers.ask_reachable(&AskStorage {}).await,
        None => Vec::new(),
    };
    let all = [frontend.own_storage()].into_iter().chain(others.into_iter().map(|(_, said)| said));
    all.filter_map(|said| said.cold_store).reduce(worst)
}

fn worst(mut all: ColdStore, other: ColdStore) -> ColdStore {
    for bucket in other.buckets {
        match all.buckets.iter_mut().find(|known| known.url == bucket.url) {
            Some(known) => known.trouble = known.trouble.take().or(bucket.trouble),
            None => all.buckets.push(bucket),
        }
    }
    for pack in other.unreadable_packs {
        if all.unreadable_packs.iter().all(|known| known.text != pack.text) {
            all.unreadable_packs.push(pack);
        }
    }
    let longer = |one: Option<proto::Duration>, other: Option<proto::Duration>| {
        Some(wire(duration(one.as_ref()).max(duration(other.as_ref()))))
    };
    ColdStore {
        behind: longer(all.behind, other.behind),
        stalled: longer(all.stalled, other.stalled),
        is_far_behind: all.is_far_behind || other.is_far_behind,
        obstacle: all.obstacle.or(other.obstacle),
        deletions_held: all.deletions_held.or(other.deletions_held),
        filling: all.filling.or(other.filling),
        ..all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_trouble_of_any_node_is_shown() {
        let node = |text: Option<&str>, behind| {
            let trouble =
                text.map(|text| ColdTrouble { text: text.to_owned(), ..Default::default() });
            ColdStore {
                buckets: vec![ColdBucket { url: "s3://a".to_owned(), trouble: trouble.clone() }],
                unreadable_packs: Vec::from_iter(trouble),
                behind: Some(wire(Duration::from_secs(behind))),
                stalled: Some(wire(Duration::ZERO)),
                ..ColdStore::default()
            }
        };
        let nodes = [node(None, 1), node(Some("away"), 9), node(Some("away"), 2), node(None, 0)];
        assert_eq!(nodes.into_iter().reduce(worst), Some(node(Some("away"), 9)));
    }
}
