//! The tasks of a node with a cold store.

use std::sync::Arc;

use base::background::restarting;
use tokio::task::JoinHandle;

use crate::{Cold, filler, garbage_collector, health_monitor, mover};

impl Cold {
    /// Starts the loops. They may be aborted at any time.
    pub fn start(self: &Arc<Self>) -> Vec<JoinHandle<()>> {
        let [moving, collecting, filling, monitoring] = [(); 4].map(|()| Arc::clone(self));
        vec![
            restarting("move closed runs", move || mover::run(Arc::clone(&moving))),
            restarting("keep packs", move || garbage_collector::run(Arc::clone(&collecting))),
            restarting("fill new buckets", move || filler::run(Arc::clone(&filling))),
            restarting("watch the buckets", move || health_monitor::run(Arc::clone(&monitoring))),
        ]
    }
}
