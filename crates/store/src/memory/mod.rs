//! The store in maps behind one mutex, for `--in-memory` servers and for tests. A commit takes effect at once, and
//! everything is lost with the process.
//!
//! It shares with the SQL stores what callers can see (types, checks of filters, cursors) and the rules that admit
//! batches. The rest is written independently, so that comparing the stores proves something.

mod audit;
mod commit;
mod expiry;
mod list;
mod packs;
mod usage;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use uuid::Uuid;

use crate::audit::{AuditEntry, AuditPage, AuditQuery};
use crate::error::StoreError;
use crate::evaluation::Attributes;
use crate::expiry::{DeadlinePage, DeadlineQuery, ExpiredPage, ExpiredQuery};
use crate::group::Shards;
use crate::model::{
    Batch, Changes, Check, ExecutionKey, FoundRows, Loaded, Page, RecordRange, Row, RowQuery,
    Snapshot, Stats, Wake, WakeCursor,
};
use crate::packs::{Pack, Packs};
use crate::usage::Usage;
use crate::{Store, StoreFuture, ready};
use filter::{Column, Filter, OrderBy, Value};

#[derive(Default)]
pub struct MemoryStore {
    tables: Arc<Mutex<Tables>>,
}

#[derive(Default)]
struct Tables {
    closed: bool,
    stats: Stats,
    shards: Shards,
    executions: BTreeMap<Uuid, Execution>,
    /// The current run of each id and kind.
    current: HashMap<(u16, Uuid, u8, Arc<str>), Uuid>,
    /// All runs of a namespace, ascending in the default order of lists.
    listing: BTreeSet<Listing>,
    wakes: BTreeSet<(i64, Uuid)>,
    meta: BTreeMap<String, Bytes>,
    /// With the revision of each entry, including removed ones.
    registry: BTreeMap<String, (u64, Option<Bytes>)>,
    revision: u64,
    audit: audit::AuditLog,
    /// `None` until it is prepared.
    packs: Option<BTreeMap<Uuid, Pack>>,
}

/// A position in the default order. A missing close time is greater than all others.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Listing {
    namespace: Uuid,
    open: bool,
    close_time: i64,
    start_time: i64,
    run_id: Uuid,
}

struct Execution {
    key: ExecutionKey,
    /// Without attributes.
    row: Row,
    attributes: Attributes,
    snapshot: Option<Snapshot>,
    /// How many records a cut has removed before the pointer.
    cut: u64,
    /// Record `seq` is at index `seq - cut - 1`.
    records: Vec<Bytes>,
    owned_rows: BTreeMap<Bytes, Bytes>,
    wake_at: Option<i64>,
}

impl Tables {
    /// The execution with exactly this key.
    fn execution(&self, key: &ExecutionKey) -> Option<&Execution> {
        let execution = self.executions.get(&key.run_id)?;
        (execution.key == *key).then_some(execution)
    }

    /// The registry entries that have changed.
    fn changes<'a>(
        &'a self,
        prefix: &'a str,
        after: u64,
    ) -> impl Iterator<Item = (&'a String, &'a (u64, Option<Bytes>))> {
        let from = self.registry.range(prefix.to_owned()..);
        let found = from.take_while(move |(key, _)| key.starts_with(prefix));
        found.filter(move |(_, (revision, _))| *revision > after)
    }
}

impl Execution {
    /// The sequence number of its last record.
    fn last(&self) -> u64 {
        self.cut + self.records.len() as u64
    }

    fn listing(&self) -> Listing {
        Listing {
            namespace: self.key.namespace,
            open: self.row.close_time.is_none(),
            close_time: self.row.close_time.unwrap_or(0),
            start_time: self.row.start_time,
            run_id: self.key.run_id,
        }
    }
}

impl MemoryStore {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The tables, unless the store was closed. After a panic in another thread they are still usable: every commit
    /// checks everything before it changes anything.
    fn tables(&self) -> Result<MutexGuard<'_, Tables>, StoreError> {
        let tables = self.tables.lock().unwrap_or_else(PoisonError::into_inner);
        if tables.closed { Err(StoreError::Closed) } else { Ok(tables) }
    }

    fn read<T>(&self, read: impl FnOnce(&Tables) -> Result<T, StoreError>) -> StoreFuture<T>
    where
        T: Send + 'static,
    {
        ready(self.tables().and_then(|tables| read(&tables)))
    }
}

impl Store for MemoryStore {
    fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64> {
        ready(self.tables().and_then(|mut tables| tables.open_epoch(shard, last)))
    }

    fn commit(&self, batch: Batch) -> StoreFuture<()> {
        ready(self.tables().and_then(|mut tables| tables.commit(batch)))
    }

    fn current(
        &self,
        slot: u16,
        namespace: Uuid,
        kind: u8,
        id: &str,
    ) -> StoreFuture<Option<ExecutionKey>> {
        let workflow = (slot, namespace, kind, Arc::from(id));
        self.read(|tables| {
            let run_id = tables.current.get(&workflow);
            let execution = run_id.and_then(|run_id| tables.executions.get(run_id));
            Ok(execution.map(|execution| execution.key.clone()))
        })
    }

    fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>> {
        self.read(|tables| {
            Ok(tables.execution(key).map(|execution| {
                let folded = execution.snapshot.as_ref().map_or(0, |snapshot| snapshot.seq);
                let records =
                    (execution.cut + 1..).zip(&execution.records).filter(|(seq, _)| *seq > folded);
                Loaded {
                    key: execution.key.clone(),
                    snapshot: execution.snapshot.clone(),
                    records: records.map(|(seq, bytes)| (seq, bytes.clone())).collect(),
                    row: execution.row.clone(),
                    wake_at: execution.wake_at,
                }
            }))
        })
    }

    fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>> {
        self.read(|tables| {
            let Some(execution) = tables.execution(key) else {
                return Ok(Vec::new());
            };
            let last = range.to.min(execution.last());
            let seqs = range.from.max(execution.cut + 1)..last.saturating_add(1);
            let index = |seq: u64| usize::try_from(seq - execution.cut - 1).ok();
            let at = |seq: u64| Some((seq, execution.records.get(index(seq)?)?));
            Ok(if range.reverse {
                page(seqs.rev().filter_map(at), range)
            } else {
                page(seqs.filter_map(at), range)
            })
        })
    }

    fn owned_rows(&self, key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows> {
        self.read(|tables| {
            let found = query.ranges.iter().map(|range| match tables.execution(key) {
                Some(execution) if !range.is_empty() => {
                    let rows = execution.owned_rows.range(range.clone());
                    if query.reverse { limited(rows.rev(), &query) } else { limited(rows, &query) }
                }
                _ => Vec::new(),
            });
            Ok(found.collect())
        })
    }

    fn wakes(
        &self,
        slots: Range<u16>,
        before: i64,
        after: Option<WakeCursor>,
        limit: usize,
    ) -> StoreFuture<Vec<Wake>> {
        use std::ops::Bound::{Excluded, Unbounded};
        self.read(|tables| {
            let after = after.map_or(Unbounded, |cursor| Excluded((cursor.wake_at, cursor.run_id)));
            let due = tables.wakes.range((after, Unbounded)).take_while(|(at, _)| *at < before);
            let wakes = due.filter_map(|(wake_at, run_id)| {
                let execution = tables.executions.get(run_id)?;
                slots.contains(&execution.key.slot).then(|| Wake {
                    key: execution.key.clone(),
                    wake_at: *wake_at,
                    is_closed: execution.row.close_time.is_some(),
                })
            });
            Ok(wakes.take(limit).collect())
        })
    }

    fn deadlines(&self, query: DeadlineQuery) -> StoreFuture<DeadlinePage> {
        self.read(|tables| Ok(tables.deadlines(&query)))
    }

    fn expired(&self, query: ExpiredQuery) -> StoreFuture<ExpiredPage> {
        self.read(|tables| Ok(tables.expired(&query)))
    }

    fn list(
        &self,
        namespace: Uuid,
        filter: &Filter,
        order: &[OrderBy],
        after: Option<&[u8]>,
        limit: usize,
    ) -> StoreFuture<Page> {
        self.read(|tables| tables.list(namespace, filter, order, after, limit))
    }

    fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> StoreFuture<Vec<(Vec<Value>, u64)>> {
        self.read(|tables| tables.count(namespace, filter, group_by))
    }

    fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes> {
        self.read(|tables| {
            let entries = tables.changes(prefix, after);
            let entries = entries.map(|(key, (_, value))| (key.clone(), value.clone())).collect();
            Ok(Changes { revision: tables.revision, entries, unreadable: Vec::new() })
        })
    }

    fn registry_write(
        &self,
        prefix: &str,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Vec<AuditEntry>,
    ) -> StoreFuture<u64> {
        ready(self.tables().and_then(|mut tables| {
            if tables.changes(prefix, known).next().is_some() {
                return Err(StoreError::Behind { known });
            }
            tables.revision += 1;
            let revision = tables.revision;
            tables.registry.extend(writes.into_iter().map(|(key, value)| (key, (revision, value))));
            tables.audit.append(audit);
            Ok(revision)
        }))
    }

    fn audit_append(&self, entries: Vec<AuditEntry>) -> StoreFuture<()> {
        ready(self.tables().map(|mut tables| tables.audit.append(entries)))
    }

    fn audit_list(&self, query: AuditQuery) -> StoreFuture<AuditPage> {
        self.read(|tables| Ok(tables.audit.list(&query)))
    }

    fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()> {
        ready(self.tables().map(|mut tables| tables.audit.trim(before, count_max)))
    }

    fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>> {
        self.read(|tables| Ok(tables.meta.get(key).cloned()))
    }

    fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()> {
        ready(self.tables().map(|mut tables| {
            for (key, value) in writes {
                match value {
                    Some(value) => drop(tables.meta.insert(key, value)),
                    None => drop(tables.meta.remove(&key)),
                }
            }
        }))
    }

    fn probe(&self) -> StoreFuture<()> {
        ready(self.tables().map(drop))
    }

    fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>> {
        self.read(|tables| {
            let from = tables.meta.range(prefix.to_owned()..);
            let found = from.take_while(|(key, _)| key.starts_with(prefix));
            Ok(found.map(|(key, value)| (key.clone(), value.clone())).collect())
        })
    }

    fn check(&self) -> StoreFuture<Check> {
        self.read(|tables| Ok(tables.check()))
    }

    fn stats(&self) -> Stats {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner).stats
    }

    fn usage(&self) -> StoreFuture<Usage> {
        self.read(|tables| Ok(tables.usage()))
    }

    fn packs(&self) -> Option<Arc<dyn Packs>> {
        Some(Arc::new(packs::MemoryPacks::new(self)))
    }

    fn close(&self) -> StoreFuture<()> {
        ready(self.tables().map(|mut tables| tables.closed = true))
    }
}

fn limited<'a>(
    rows: impl Iterator<Item = (&'a Bytes, &'a Bytes)>,
    query: &RowQuery,
) -> Vec<(Bytes, Bytes)> {
    let mut size = 0;
    rows.skip(query.skip.try_into().unwrap_or(usize::MAX))
        .take(query.count_max)
        .take_while(|(_, value)| {
            size += value.len();
            size - value.len() < query.bytes_max
        })
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

fn page<'a>(
    records: impl Iterator<Item = (u64, &'a Bytes)>,
    range: RecordRange,
) -> Vec<(u64, Bytes)> {
    let mut size = 0;
    records
        .take(range.count_max)
        .enumerate()
        .take_while(|(index, (_, bytes))| {
            size += bytes.len();
            *index == 0 || size <= range.bytes_max
        })
        .map(|(_, (seq, bytes))| (seq, bytes.clone()))
        .collect()
}
