//! Notices that this node cannot serve its clients, although it runs: it has lost its peers, or its commits hang.
//!
//! `/readyz` fails then, but most load balancers only check that for new connections. And a commit that waits for a lock is no
//! error, so the store logs nothing.

use std::sync::Arc;
use std::time::Duration;

use peers::{Link, Peers};
use tokio::time::{Instant, sleep};

const CHECK_EVERY: Duration = Duration::from_millis(250);
/// This many checks in a row must fail. A short restart of the database is no reason to move clients.
const CHECKS: u32 = 12;
/// The same if the node is isolated. One that has only been without CPU looks like that for a moment.
const CHECKS_IF_ISOLATED: u32 = 6;
/// The same if no other node is better. A balancer then refuses all connections, and SDKs wait for seconds before they try again.
const CHECKS_IF_ALL_ARE_LATE: u32 = 40;

pub(super) async fn watch(peers: Arc<Peers>) {
    let (mut failed, mut sent_at, mut late) = (0, 0, None);
    loop {
        sleep(CHECK_EVERY).await;
        let is_late = !peers.membership.holds_lease();
        let is_far = peers.reaches_few_shards();
        (failed, sent_at) = if is_late || is_far { (failed + 1, sent_at) } else { (0, 0) };
        // Those that come back to this node are sent away again.
        let waited = failed - sent_at;
        let is_due = waited >= CHECKS_IF_ISOLATED && peers.is_isolated()
            || waited >= CHECKS && (failed >= CHECKS_IF_ALL_ARE_LATE || may_another_serve(&peers));
        // The pings have already failed for seconds.
        if is_due || is_far && sent_at == 0 {
            sent_at = failed;
            peers.send_clients_away();
        }
        if is_late && failed >= CHECKS && late.is_none() {
            late = Some(Instant::now() - CHECKS * CHECK_EVERY);
            tracing::warn!(
                "commits hang; the database is away, or waits for a lock, a standby or a quorum (steadfast runbook failing-node)"
            );
        }
        if let Some(since) = late.take_if(|_| !is_late) {
            tracing::warn!("commits end again, after about {} s", since.elapsed().as_secs());
        }
    }
}

fn may_another_serve(peers: &Peers) -> bool {
    let is_well = |link: &Link| link.silent_since.is_none() && link.late_since.is_none();
    // The nodes of the other site are no peers.
    peers.links().values().any(is_well) || peers.membership.sites().is_some()
}
