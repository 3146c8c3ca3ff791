//! Reads of shards. Each is a request that [`owners`] carries to the nodes that have the shards.

pub(crate) mod audit;
pub(crate) mod check;
pub(crate) mod due;
pub(crate) mod owners;
pub(crate) mod runs;
pub(crate) mod usage;
