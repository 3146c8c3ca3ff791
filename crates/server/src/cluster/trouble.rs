//! Notices that this node cannot serve its clients, although it runs: it has lost its peers, or its commits hang.
//!
//! `/readyz` fails then, but most load balancers only check that for new connections. And a commit that waits for a lock is no
//! error, so the store logs nothing.

use std::sync::Arc;
use std::time::Duration;

use node::peers::Peers;
use tokio::time::{Instant, sleep};

const CHECK_EVERY: Duration = Duration::from_secs(1);
/// So many checks in a row must fail. A short restart of the database is no reason to move clients.
const CHECKS: u32 = 3;

pub(super) async fn watch(peers: Arc<Peers>) {
    let (mut failed, mut late) = (0, None);
    loop {
        sleep(CHECK_EVERY).await;
        let is_late = !peers.membership.holds_lease();
        failed = if is_late || peers.reaches_few_shards() { failed + 1 } else { 0 };
        if failed == CHECKS {
            // Those that come back to this node are sent away again.
            failed = 0;
            peers.send_clients_away();
            if is_late && late.is_none() {
                late = Some(Instant::now() - CHECKS * CHECK_EVERY);
                tracing::warn!(
                    "commits hang; the database is away, or waits for a lock or a standby (steadfast runbook failing-node)"
                );
            }
        }
        if let Some(since) = late.take_if(|_| !is_late) {
            tracing::warn!("commits end again, after about {} s", since.elapsed().as_secs());
        }
    }
}
