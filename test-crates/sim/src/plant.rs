//! Mistakes that the simulated world can make on a node's behalf. They test the checks.

use std::sync::OnceLock;

static PLANT: OnceLock<Plant> = OnceLock::new();

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Plant {
    /// A node compares an upload with its own copy, and not with that of the bucket.
    NoReadBack,
    /// The garbage collector sees no pointers.
    BlindCollector,
    /// With --failovers: the shards do not hear that the database has lost commits.
    UnnoticedLoss,
}

impl Plant {
    pub(crate) fn set(self) {
        PLANT.get_or_init(|| self);
    }

    pub(crate) fn is_set(self) -> bool {
        PLANT.get() == Some(&self)
    }
}
