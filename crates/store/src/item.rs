//! What waits for the writer of a SQL store, how much of it fits into one transaction, and how its callers get their answers.

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::StoreFuture;
use crate::audit::AuditEntry;
use crate::error::StoreError;
use crate::group::Shards;
use crate::model::{Batch, Stats};
use crate::packs::change::{Made, PackChange};

/// The largest number of items and of bytes in a transaction. It is large enough to share the fsync among thousands of
/// callers, and small enough that its pages stay in the cache until it ends.
const GROUP_COUNT_MAX: usize = 1024;
const GROUP_BYTES_MAX: usize = 2 << 20;
/// The size that a deletion counts for: it changes about ten pages, and shares most of them with its neighbours.
const DELETION_BYTES: usize = 4 << 10;

/// Where an answer goes. The caller may have disconnected.
pub type Reply<T> = oneshot::Sender<Result<T, StoreError>>;

/// A reply, and the future that gets its answer. If the reply is dropped, the store is closed.
pub fn reply<T: Send + 'static>() -> (Reply<T>, StoreFuture<T>) {
    let (reply, answer) = oneshot::channel();
    (reply, Box::pin(async move { answer.await.unwrap_or(Err(StoreError::Closed)) }))
}

/// A request that becomes part of a transaction.
pub(crate) enum Item {
    Commit {
        batch: Batch,
        reply: Reply<()>,
    },
    OpenEpoch {
        shard: u32,
        last: Option<u64>,
        reply: Reply<u64>,
    },
    MetaPut {
        writes: Vec<(String, Option<Bytes>)>,
        reply: Reply<()>,
    },
    Probe {
        reply: Reply<()>,
    },
    RaiseFormat {
        reply: Reply<()>,
    },
    RegistryWrite {
        prefix: String,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Vec<AuditEntry>,
        reply: Reply<u64>,
    },
    AuditAppend {
        entries: Vec<AuditEntry>,
        reply: Reply<()>,
    },
    AuditTrim {
        before: i64,
        count_max: u32,
        reply: Reply<()>,
    },
    Packs {
        change: PackChange,
        reply: Reply<Made>,
    },
}

/// The result of one item, if its transaction commits.
pub(crate) enum Verdict {
    Done,
    /// The new epoch or revision.
    Numbered(u64),
    Made(Made),
    Refused(StoreError),
}

impl Item {
    /// About how many bytes it will write.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Commit { batch, .. } => batch_bytes(batch),
            Self::MetaPut { writes, .. } | Self::RegistryWrite { writes, .. } => {
                writes.iter().filter_map(|(_, value)| value.as_ref()).map(Bytes::len).sum()
            }
            _ => 0,
        }
    }

    /// Whether it shares its transaction with no other item. Its failure then stops no shard.
    pub(crate) fn is_alone(&self) -> bool {
        matches!(self, Self::Packs { .. } | Self::RaiseFormat { .. })
    }

    /// What the audit log gets if the item is not refused.
    pub(crate) fn audit(&self) -> &[AuditEntry] {
        match self {
            Self::Commit { batch, .. } => &batch.audit,
            Self::RegistryWrite { audit, .. } => audit,
            Self::AuditAppend { entries, .. } => entries,
            _ => &[],
        }
    }

    /// Answers the caller, and gives the batch back.
    fn answer(self, verdict: Verdict) -> Option<Batch> {
        let (result, made) = match verdict {
            Verdict::Done => (Ok(0), None),
            Verdict::Numbered(number) => (Ok(number), None),
            Verdict::Made(made) => (Ok(0), made),
            Verdict::Refused(error) => (Err(error), None),
        };
        match self {
            Self::OpenEpoch { reply, .. } | Self::RegistryWrite { reply, .. } => {
                drop(reply.send(result));
            }
            Self::Packs { reply, .. } => drop(reply.send(result.map(|_| made))),
            Self::Commit { batch, reply } => {
                drop(reply.send(result.map(drop)));
                return Some(batch);
            }
            Self::MetaPut { reply, .. }
            | Self::Probe { reply }
            | Self::RaiseFormat { reply }
            | Self::AuditAppend { reply, .. }
            | Self::AuditTrim { reply, .. } => drop(reply.send(result.map(drop))),
        }
        None
    }
}

/// About how many bytes a batch will write.
pub fn batch_bytes(batch: &Batch) -> usize {
    batch.writes.iter().fold(0, |sum, write| {
        let deletion = if write.delete { DELETION_BYTES } else { 0 };
        let record = write.record.as_ref().map_or(0, |record| record.bytes.len());
        let snapshot = write.snapshot.as_ref().map_or(0, |snapshot| snapshot.bytes.len());
        let rows = write
            .owned_rows
            .iter()
            .map(|(key, value)| key.len() + value.as_ref().map_or(0, Bytes::len));
        sum + deletion + record + snapshot + rows.sum::<usize>()
    })
}

/// Whether a transaction with this many items and bytes can take another item.
pub fn has_room(count: usize, bytes: usize) -> bool {
    count < GROUP_COUNT_MAX && bytes < GROUP_BYTES_MAX
}

pub(crate) fn batches(items: &[Item]) -> impl Iterator<Item = &Batch> + Clone {
    items.iter().filter_map(|item| match item {
        Item::Commit { batch, .. } => Some(batch),
        _ => None,
    })
}

/// The error for items whose content the database would refuse again, for ever. The usual cause is a run that begins: its
/// id may be in use.
pub(crate) fn conflict(items: &[Item], cause: &str) -> StoreError {
    let writes = batches(items).flat_map(|batch| &batch.writes);
    let culprit = writes.min_by_key(|write| !write.begins());
    StoreError::conflict(culprit.map_or(Uuid::nil(), |write| write.key.run_id), cause)
}

/// Answers the items of transactions, and counts them for [`Stats`].
#[derive(Debug, Default)]
pub(crate) struct Counters {
    transactions: AtomicU64,
    batches: AtomicU64,
    records: AtomicU64,
    refused: AtomicU64,
    failed: AtomicU64,
    queued: AtomicU64,
}

impl Counters {
    pub(crate) fn stats(&self) -> Stats {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Stats {
            transactions: get(&self.transactions),
            batches: get(&self.batches),
            records: get(&self.records),
            refused: get(&self.refused),
            failed: get(&self.failed),
            queued: get(&self.queued),
        }
    }

    /// Counts an item that is handed to the writer.
    pub(crate) fn queue(&self) {
        add(&self.queued, 1);
    }

    /// Answers the items of a transaction that is durable.
    pub(crate) fn committed(&self, items: Vec<Item>, verdicts: Vec<Verdict>) {
        let has_batch = items.iter().zip(&verdicts).any(|(item, verdict)| {
            matches!(item, Item::Commit { .. }) && !matches!(verdict, Verdict::Refused(_))
        });
        add(&self.transactions, usize::from(has_batch));
        for (item, verdict) in items.into_iter().zip(verdicts) {
            self.answer(item, verdict);
        }
    }

    /// Answers batches that are durable in the redo log, and returns them.
    pub(crate) fn logged(&self, items: Vec<Item>) -> Vec<Batch> {
        add(&self.transactions, 1);
        items.into_iter().filter_map(|item| self.answer(item, Verdict::Done)).collect()
    }

    /// Refuses the items of a transaction that has failed, and with them the later batches of their shards.
    pub(crate) fn failed(&self, items: Vec<Item>, error: &StoreError, shards: &mut Shards) {
        add(&self.failed, 1);
        batches(&items).for_each(|batch| shards.fail(batch, error));
        for item in items {
            self.answer(item, Verdict::Refused(error.clone()));
        }
    }

    fn answer(&self, item: Item, verdict: Verdict) -> Option<Batch> {
        self.queued.fetch_sub(1, Ordering::Relaxed);
        match (&item, &verdict) {
            (Item::Commit { .. }, Verdict::Refused(_)) => add(&self.refused, 1),
            (Item::Commit { batch, .. }, _) => {
                add(&self.batches, 1);
                let records = batch.writes.iter().filter(|write| write.record.is_some());
                add(&self.records, records.count());
            }
            _ => {}
        }
        item.answer(verdict)
    }
}

fn add(counter: &AtomicU64, count: usize) {
    counter.fetch_add(count as u64, Ordering::Relaxed);
}
