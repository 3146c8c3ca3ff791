//! What is where in the tree of a shard (docs/internals/cassandra.md#the-rows-of-a-shard). Pure, and all of it is stored format.

pub(crate) mod index;
pub(crate) mod keys;
mod run;

pub(crate) use self::run::{Counter, Group, Position, Run, StoredWake};

/// The same as the server's. A batch for a slot of another node's shard is refused.
pub const SHARD_COUNT: u32 = 64;
const SLOTS_OF_SHARD: u32 = 256;

pub(crate) fn shard_of(slot: u16) -> u32 {
    (u32::from(slot) / SLOTS_OF_SHARD).min(SHARD_COUNT - 1)
}
