//! Expiry: closed runs are deleted in groups when their retention is over, without being loaded (docs/internals/shards.md#expiry).
//!
//! One [`task`] does this for all shards that serve here. Between its rounds it remembers only a few times for each namespace
//! ([`scans`]). The shards tell it their [`news`], and [`of_shard`] is what each of them keeps for that.

pub(super) mod news;
pub(super) mod of_shard;
pub(super) mod scans;
mod task;

use engine::execution::Kind;

/// The kinds whose closed runs are stored. Those that own rows never close in the store.
pub(super) const KINDS: [Kind; 6] = [
    Kind::Workflow,
    Kind::Activity,
    Kind::Schedule,
    Kind::NexusOperation,
    Kind::BatchOperation,
    Kind::FunctionRun,
];
