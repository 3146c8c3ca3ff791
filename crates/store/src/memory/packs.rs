//! The pack index, cuts and recalls.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;
use uuid::Uuid;

use super::{Execution, Listing, MemoryStore, Tables};
use crate::error::StoreError;
use crate::model::ExecutionKey;
use crate::packs::change::{Extent, Made, PackChange, PackWriter, admitted, no_pack_index};
use crate::packs::{
    ClosedQuery, ClosedRun, Cut, Pack, PackQuery, PackTotal, Packs, Pointer, Recall,
};
use crate::{StoreFuture, ready};

pub(super) struct MemoryPacks {
    store: MemoryStore,
    writer: PackWriter,
}

impl MemoryPacks {
    pub(super) fn new(store: &MemoryStore) -> Self {
        let share = || MemoryStore { tables: store.tables.clone() };
        let written = share();
        let writer = PackWriter::new(move |change| {
            ready(written.tables().and_then(|mut tables| tables.change_packs(&change)))
        });
        Self { store: share(), writer }
    }

    fn of_runs<T: Default + Send + 'static>(
        &self,
        keys: &[ExecutionKey],
        read: fn(&Execution) -> T,
    ) -> StoreFuture<Vec<T>> {
        self.store.read(|tables| {
            Ok(keys.iter().map(|key| tables.execution(key).map(read).unwrap_or_default()).collect())
        })
    }
}

impl Packs for MemoryPacks {
    fn prepare(&self) -> StoreFuture<()> {
        self.writer.prepare()
    }

    fn get(&self, id: Uuid) -> StoreFuture<Option<Pack>> {
        self.store.read(|tables| Ok(tables.pack(id).cloned()))
    }

    fn list(&self, query: PackQuery) -> StoreFuture<Vec<Pack>> {
        self.store.read(|tables| {
            let found = tables.all_packs().filter(|pack| matches(pack, &query));
            Ok(match query.newest_first {
                true => found.rev().take(query.limit).cloned().collect(),
                false => found.take(query.limit).cloned().collect(),
            })
        })
    }

    fn totals(&self) -> StoreFuture<Vec<PackTotal>> {
        self.store.read(|tables| {
            let mut totals = BTreeMap::new();
            for &Pack { namespace, state, runs, bytes, .. } in tables.all_packs() {
                let none = PackTotal { namespace, state, packs: 0, runs: 0, bytes: 0 };
                let total = totals.entry((namespace, state)).or_insert(none);
                total.packs += 1;
                total.runs += runs;
                total.bytes += bytes;
            }
            Ok(totals.into_values().collect())
        })
    }

    fn put(&self, pack: Pack) -> StoreFuture<bool> {
        self.writer.put(pack)
    }

    fn remove(&self, id: Uuid, revision: u64) -> StoreFuture<bool> {
        self.writer.remove(id, revision)
    }

    fn closed(&self, query: ClosedQuery) -> StoreFuture<Vec<ClosedRun>> {
        self.store.read(|tables| Ok(tables.closed_runs(&query)))
    }

    fn journals(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Vec<(u64, Bytes)>>> {
        self.of_runs(&keys, |execution| {
            (execution.cut + 1..).zip(execution.records.clone()).collect()
        })
    }

    fn pointers(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Option<(u64, Pointer)>>> {
        self.of_runs(&keys, |execution| Some((execution.cut + 1, execution.pointer()?)))
    }

    fn cut(&self, pack: Pack, cuts: Vec<Cut>) -> StoreFuture<Option<Vec<bool>>> {
        self.writer.cut(pack, cuts)
    }

    fn recall(&self, recalls: Vec<Recall>) -> StoreFuture<Vec<bool>> {
        self.writer.recall(recalls)
    }
}

fn matches(pack: &Pack, query: &PackQuery) -> bool {
    let (first, last) = pack.closed;
    query.namespace.is_none_or(|namespace| namespace == pack.namespace)
        && query.state.is_none_or(|state| state == pack.state)
        && query
            .closed
            .as_ref()
            .is_none_or(|it| !it.is_empty() && it.start <= last && first < it.end)
        && query
            .after
            .is_none_or(|after| if query.newest_first { pack.id < after } else { pack.id > after })
}

impl Execution {
    fn pointer(&self) -> Option<Pointer> {
        Pointer::decode(self.records.first()?)
    }

    fn extent(&self) -> Extent {
        Extent {
            first: self.cut + 1,
            last: self.last(),
            pack: self.pointer().map(|pointer| pointer.pack),
            may_move: self.row.close_time.is_some() && self.owned_rows.is_empty(),
        }
    }
}

impl Tables {
    fn pack(&self, id: Uuid) -> Option<&Pack> {
        self.packs.as_ref()?.get(&id)
    }

    fn all_packs(&self) -> impl DoubleEndedIterator<Item = &Pack> {
        self.packs.iter().flat_map(BTreeMap::values)
    }

    /// Whether the journal begins with a pointer that names no pack, or one that takes no pointers.
    pub(super) fn lacks_pack(&self, execution: &Execution) -> bool {
        let is_kept = |id| self.pack(id).is_some_and(|pack| pack.state.takes_pointers());
        execution.pointer().is_some_and(|pointer| !is_kept(pointer.pack))
    }

    fn closed_runs(&self, query: &ClosedQuery) -> Vec<ClosedRun> {
        let namespace = query.namespace;
        let at = |close_time, start_time, run_id| Listing {
            namespace,
            open: false,
            close_time,
            start_time,
            run_id,
        };
        let from = match query.after {
            Some(after) => Excluded(at(after.close_time, after.start_time, after.run_id)),
            None => Included(at(i64::MIN, i64::MIN, Uuid::nil())),
        };
        let is_due = |it: &&Listing| {
            it.namespace == namespace && !it.open && it.close_time < query.closed_before
        };
        let due = self.listing.range((from, Unbounded)).take_while(is_due);
        let found =
            due.filter_map(|listing| self.executions.get(&listing.run_id)).filter(|execution| {
                execution.row.division.as_deref() == query.division.as_deref()
                    && query.slots.iter().any(|slots| slots.contains(&execution.key.slot))
                    && execution.owned_rows.is_empty()
            });
        let run = |execution: &Execution| ClosedRun {
            key: execution.key.clone(),
            row: execution.row.clone(),
            wake_at: execution.wake_at,
            is_cold: execution.pointer().is_some(),
        };
        found.take(query.limit).map(run).collect()
    }

    fn change_packs(&mut self, change: &PackChange) -> Result<Made, StoreError> {
        let extents =
            change.keys().into_iter().map(|key| self.execution(key).map(Execution::extent));
        let made = change.admit(&Vec::from_iter(extents), &self.shards);
        match change {
            PackChange::Prepare => _ = self.packs.get_or_insert_default(),
            PackChange::Put { pack, cuts } => {
                let packs = self.packs.as_mut().ok_or_else(no_pack_index)?;
                if packs.get(&pack.id).map_or(0, |stored| stored.revision) + 1 != pack.revision {
                    return Ok(None);
                }
                packs.insert(pack.id, pack.clone());
                for Cut { key, last, body, .. } in admitted(cuts, &made) {
                    let pointer = Pointer { pack: pack.id, body: body.clone() };
                    self.replace_records(key, *last, vec![pointer.encode()]);
                }
            }
            PackChange::Remove { id, revision } => {
                let packs = self.packs.as_mut().ok_or_else(no_pack_index)?;
                if packs.get(id).is_none_or(|stored| stored.revision != *revision) {
                    return Ok(None);
                }
                packs.remove(id);
            }
            PackChange::Recall(recalls) => {
                for Recall { key, records, .. } in admitted(recalls, &made) {
                    self.replace_records(key, records.len() as u64, records.clone());
                }
            }
        }
        Ok(Some(made))
    }

    /// Replaces the snapshot and all records up to `last` by `records`, which end there.
    fn replace_records(&mut self, key: &ExecutionKey, last: u64, mut records: Vec<Bytes>) {
        let Some(execution) = self.executions.get_mut(&key.run_id) else { return };
        let cut = last - records.len() as u64;
        let later = (execution.cut + 1..).zip(&execution.records).filter(|(seq, _)| *seq > last);
        records.extend(later.map(|(_, record)| record.clone()));
        (execution.cut, execution.records, execution.snapshot) = (cut, records, None);
    }
}
