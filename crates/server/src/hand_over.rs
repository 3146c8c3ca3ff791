//! When a site hands its work over, its nodes stop together. A step of a function may need any shard, for an event or a checkpoint.
//! If a node without calls left first, such a call on another node could not end, and no site would work until its time is over.

use node::Node;
use node::peers::{Contact, Peers};
use store::Member;
use store::site::Phase;

/// Begins no more calls to apps, and returns when those of all nodes have ended. The node serves its shards meanwhile.
pub(crate) async fn drain_with_peers(node: &Node) {
    let drain = &node.functions.drain;
    drain.stop();
    let Some(peers) = &node.peers else { return };
    let mut changes = peers.changes();
    // An idle peer would only see the hand-over with its next heartbeat.
    tokio::join!(peers.announce_change(), drain.all_drained());
    peers.begin_to_leave();
    peers.ask_all(&peers.status()).await;
    while is_handing_over(peers) && peers.others().iter().any(|peer| may_have_calls(peers, peer)) {
        changes.next().await;
    }
}

/// The operator may hand back before a peer has noticed anything.
fn is_handing_over(peers: &Peers) -> bool {
    peers.membership.sites().is_some_and(|report| report.site.phase != Phase::Working)
}

fn may_have_calls(peers: &Peers, peer: &Member) -> bool {
    let is_leaving = peers.links().get(&peer.id).is_some_and(|link| link.is_leaving);
    !is_leaving && !peers.is_silent(peer.id) && !Contact::of(peer).address.is_empty()
}
