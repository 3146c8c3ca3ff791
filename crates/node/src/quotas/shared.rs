//! What calls in progress, the registry and the counter of open executions share.

use std::sync::atomic::AtomicBool;

use base::sync::Mutex;
use tokio::time::Instant;

use super::exchange::Exchange;
use super::ledger::Ledger;

pub(super) struct Shared {
    /// Whether there is any quota. Without one, a call reads nothing else.
    pub(super) are_set: AtomicBool,
    /// One lock, so that a call takes from both its quotas or from neither.
    pub(super) ledger: Mutex<Ledger>,
    /// Rates are in real time, also when a test skips time.
    pub(super) started: Instant,
    /// `None` outside of a cluster.
    pub(super) exchange: Option<Exchange>,
}

impl Shared {
    /// The ledger has counted something.
    pub(super) fn tell_peers(&self) {
        if let Some(exchange) = &self.exchange {
            exchange.tell_soon();
        }
    }
}
