//! All data at one moment, while nodes work (docs/internals/cassandra.md#backups-and-exports).

pub(crate) mod backup;
pub(crate) mod dump;
mod hold;
mod moment;
