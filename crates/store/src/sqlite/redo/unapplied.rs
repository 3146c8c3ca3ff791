//! Tells readers whether the tables lack something that they ask for, and the writer whether the tables could not take it.

use std::collections::BTreeSet;
use std::hash::BuildHasher as _;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use hashbrown::{DefaultHashBuilder, HashSet};
use uuid::Uuid;

use crate::model::{Batch, ExecutionKey};

/// What the batches in the redo log change. A batch is added before its caller gets the answer, and removed after it is in the tables.
#[derive(Debug, Default)]
pub(in crate::sqlite) struct Unapplied {
    generations: Mutex<Vec<Changed>>,
    hasher: DefaultHashBuilder,
    /// The tables could not take the backlog, and the writer does not know that yet.
    has_failed: AtomicBool,
}

#[derive(Debug, Default)]
struct Changed {
    is_sealed: bool,
    /// The hashes of ids, and not of runs: a new run changes the run that was current before it.
    ids: HashSet<u64>,
    /// The run id of the owner, and the key.
    owned_rows: BTreeSet<(Uuid, Bytes)>,
}

impl Unapplied {
    pub(in crate::sqlite) fn has_any(&self) -> bool {
        !self.generations().is_empty()
    }

    /// Whether any run of this id may have changed.
    pub(in crate::sqlite) fn has_id(&self, namespace: Uuid, id: &str) -> bool {
        let hash = self.hasher.hash_one((namespace, id));
        self.generations().iter().any(|changed| changed.ids.contains(&hash))
    }

    /// The part of each range before its first changed row.
    pub(in crate::sqlite) fn unchanged_rows(
        &self,
        owner: &ExecutionKey,
        ranges: &[Range<Bytes>],
    ) -> Vec<Range<Bytes>> {
        let generations = self.generations();
        let unchanged = |range: &Range<Bytes>| {
            let from = (owner.run_id, range.start.clone());
            let firsts = generations.iter().filter_map(|it| it.owned_rows.range(&from..).next());
            let keys = firsts.filter(|(run_id, _)| *run_id == owner.run_id).map(|(_, key)| key);
            range.start.clone()..keys.fold(&range.end, Ord::min).clone()
        };
        ranges.iter().map(unchanged).collect()
    }

    pub(super) fn add<'a>(&self, batches: impl Iterator<Item = &'a Batch>) {
        let mut generations = self.generations();
        let mut changed = generations.pop_if(|last| !last.is_sealed).unwrap_or_default();
        for write in batches.flat_map(|batch| &batch.writes) {
            let ExecutionKey { namespace, id, run_id, .. } = &write.key;
            changed.ids.insert(self.hasher.hash_one((*namespace, &**id)));
            let keys = write.owned_rows.iter().map(|(key, _)| (*run_id, key.clone()));
            changed.owned_rows.extend(keys);
        }
        generations.push(changed);
    }

    /// Marks all that was added so far as a part of the backlog.
    pub(super) fn seal(&self) {
        self.generations().iter_mut().for_each(|changed| changed.is_sealed = true);
    }

    pub(super) fn remove_sealed(&self) {
        let sealed: Vec<_> =
            self.generations().extract_if(.., |changed| changed.is_sealed).collect();
        // Without the lock: readers must not wait until the memory is free.
        drop(sealed);
    }

    pub(super) fn fail(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
    }

    pub(super) fn take_failure(&self) -> bool {
        self.has_failed.swap(false, Ordering::Relaxed)
    }

    fn generations(&self) -> MutexGuard<'_, Vec<Changed>> {
        self.generations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
