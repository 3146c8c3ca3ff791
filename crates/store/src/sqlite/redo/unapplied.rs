//! Tells readers whether the tables lack something that they ask for.

use std::collections::BTreeSet;
use std::hash::BuildHasher as _;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use hashbrown::{DefaultHashBuilder, HashSet};
use uuid::Uuid;

use crate::model::{Batch, ExecutionKey, RowQuery};

/// What the batches in the redo log change. The writer adds a batch before it answers, and removes it after it is in the tables.
#[derive(Debug, Default)]
pub(in crate::sqlite) struct Unapplied {
    changed: Mutex<Changed>,
    hasher: DefaultHashBuilder,
}

#[derive(Debug, Default)]
struct Changed {
    has_batches: bool,
    /// The hashes of ids, and not of runs: a new run changes the run that was current before it.
    ids: HashSet<u64>,
    /// The run id of the owner, and the key.
    owned_rows: BTreeSet<(Uuid, Bytes)>,
}

impl Unapplied {
    pub(in crate::sqlite) fn has_any(&self) -> bool {
        self.changed().has_batches
    }

    /// Whether any run of this id may have changed.
    pub(in crate::sqlite) fn has_id(&self, namespace: Uuid, id: &str) -> bool {
        self.changed().ids.contains(&self.hasher.hash_one((namespace, id)))
    }

    /// Whether a row in the ranges of this query has changed.
    pub(in crate::sqlite) fn has_rows(&self, owner: &ExecutionKey, query: &RowQuery) -> bool {
        let changed = self.changed();
        query.ranges.iter().any(|range| {
            let first = changed.owned_rows.range((owner.run_id, range.start.clone())..).next();
            first.is_some_and(|(run_id, key)| *run_id == owner.run_id && *key < range.end)
        })
    }

    pub(super) fn add<'a>(&self, batches: impl Iterator<Item = &'a Batch>) {
        let mut changed = self.changed();
        for batch in batches {
            changed.has_batches = true;
            for write in &batch.writes {
                let ExecutionKey { namespace, id, run_id, .. } = &write.key;
                changed.ids.insert(self.hasher.hash_one((*namespace, &**id)));
                let keys = write.owned_rows.iter().map(|(key, _)| (*run_id, key.clone()));
                changed.owned_rows.extend(keys);
            }
        }
    }

    pub(super) fn clear(&self) {
        // Readers must not wait until the memory is free.
        let changed = std::mem::take(&mut *self.changed());
        drop(changed);
    }

    fn changed(&self) -> MutexGuard<'_, Changed> {
        self.changed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
