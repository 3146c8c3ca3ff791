//! What waits for the tasks of a node.

use bytes::Bytes;
use store::backend::Reply;
use store::{AuditEntry, Batch};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::log::Update;
use crate::shard::Shard;

/// What a caller wants committed. Its answer is the new epoch, or else 0.
pub(crate) enum Work {
    Commit(Batch),
    OpenEpoch {
        shard: u32,
        last: Option<u64>,
    },
    /// Entries that belong to no batch. Any shard of the node can take them.
    Audit {
        shard: u32,
        entries: Vec<AuditEntry>,
    },
    Notes(Vec<(String, Option<Bytes>)>),
}

/// What the store itself wants of its writer. It comes before all [`Work`], and never times out.
pub(crate) enum Upkeep {
    /// The answer is the position of the entry. Updates of a tenure that is over are left out.
    Commit(Vec<Update>, Reply<u64>),
    /// As `Commit`, and it begins a checkpoint of all shards. The answer has their series of pages, too.
    BeginCheckpoint(Reply<(u64, Vec<(Shard, uuid::Uuid)>)>),
    /// Ends the commits to these shards, and answers with their last state.
    Release(Vec<u32>, Reply<Vec<Shard>>),
}

/// A change of the registry's tree. Its answer is the revision.
#[derive(Default)]
pub(crate) struct RegistryChange {
    /// A prefix, and the revision after which no entry with it may have changed. Only with these does the revision grow.
    pub condition: Option<(String, u64)>,
    pub writes: Vec<(String, Option<Bytes>)>,
    pub audit: Vec<AuditEntry>,
    /// Keys of the tree.
    pub deletions: Vec<Bytes>,
}

pub(crate) type Queued<T> = (T, Reply<u64>);

pub(crate) struct Queues {
    pub work: UnboundedSender<Queued<Work>>,
    pub upkeep: UnboundedSender<Upkeep>,
    pub registry: UnboundedSender<Queued<RegistryChange>>,
    pub heartbeats: UnboundedSender<Reply<()>>,
}

pub(crate) struct Receivers {
    pub work: UnboundedReceiver<Queued<Work>>,
    pub upkeep: UnboundedReceiver<Upkeep>,
    pub registry: UnboundedReceiver<Queued<RegistryChange>>,
    pub heartbeats: UnboundedReceiver<Reply<()>>,
}

pub(crate) fn new() -> (Queues, Receivers) {
    let work = unbounded_channel();
    let upkeep = unbounded_channel();
    let registry = unbounded_channel();
    let heartbeats = unbounded_channel();
    (
        Queues { work: work.0, upkeep: upkeep.0, registry: registry.0, heartbeats: heartbeats.0 },
        Receivers {
            work: work.1,
            upkeep: upkeep.1,
            registry: registry.1,
            heartbeats: heartbeats.1,
        },
    )
}
