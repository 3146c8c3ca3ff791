//! The tasks of a node with a cold store.

use std::sync::Arc;

use base::background::restarting;
use tokio::task::JoinHandle;

use crate::{Cold, filler, keeper, lookout, mover};

impl Cold {
    /// Starts the loops. They may be aborted at any time.
    pub fn start(self: &Arc<Self>) -> Vec<JoinHandle<()>> {
        let [moving, keeping, filling, looking] = [(); 4].map(|()| Arc::clone(self));
        vec![
            restarting("move closed runs", move || mover::run(Arc::clone(&moving))),
            restarting("keep packs", move || keeper::run(Arc::clone(&keeping))),
            restarting("fill new buckets", move || filler::run(Arc::clone(&filling))),
            restarting("watch the buckets", move || lookout::run(Arc::clone(&looking))),
        ]
    }
}
