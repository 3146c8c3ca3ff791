//! Leases, fences, and the moves of shards (docs/internals/cassandra.md#a-takeover).

pub(crate) mod fence;
pub(crate) mod heartbeats;
pub(crate) mod moves;
