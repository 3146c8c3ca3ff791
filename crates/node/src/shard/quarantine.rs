//! What a shard remembers of runs whose steps or writes fail, or whose journals cannot be read.

use std::sync::Arc;

use store::{ExecutionKey, Loaded};

pub(super) enum Broken {
    Failing {
        /// Since a step last succeeded.
        steps: u32,
        writes: u32,
    },
    /// The shard no longer loads it.
    Quarantined(Quarantined),
}

/// What fails in a run.
pub(super) enum Failure {
    /// A step panicked.
    Step,
    /// The store refused a write, because it contradicts what is stored.
    Write,
}

/// A run that the shard does not load: what the store's index says of it.
#[derive(Clone)]
pub(super) struct Quarantined {
    pub(super) key: ExecutionKey,
    /// It is the current run of its workflow id.
    pub(super) current: bool,
    /// The workflow id of its parent.
    pub(super) parent: Option<Arc<str>>,
}

impl Quarantined {
    pub(super) fn new(loaded: &Loaded) -> Self {
        Self {
            key: loaded.key.clone(),
            current: loaded.row.current,
            parent: loaded.row.parent.as_ref().map(|(id, _)| Arc::clone(id)),
        }
    }
}
