//! Remembers the runs that were written last.
//!
//! Only this store writes them, so a write to a known run needs no read before it. If a transaction is rolled back,
//! what is remembered is wrong. Then everything is forgotten, and read again.

use hashbrown::{HashMap, HashSet};
use uuid::Uuid;

use super::attributes::Entry;
use crate::model::{Batch, ExecutionKey, Row};

/// At least this many runs are remembered, if they exist, and usually at most twice as many. Each takes about 1 KB.
const RUNS: usize = 2048;

/// A run as it is in the tables.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) key: ExecutionKey,
    /// By which the tables of SQLite know it.
    pub(crate) number: i64,
    /// The last record of its journal.
    pub(crate) last: u64,
    /// The fields with which writes are compared: no figures, no memo, and no encoded search attributes.
    pub(crate) row: Row,
    pub(crate) wake_at: Option<i64>,
    /// Its search attributes, if they were read from the tables. Otherwise they are in `row`.
    pub(crate) entries: Option<Vec<Entry>>,
    /// The index of its change in the present group, if that change is about this run.
    pub(crate) change: usize,
}

/// The latest runs, and those before them. When there are too many in `young`, they move to `old`, and those in `old`
/// are forgotten.
#[derive(Debug, Default)]
pub(crate) struct Runs {
    young: HashMap<Uuid, Run>,
    old: HashMap<Uuid, Run>,
    /// The last number that was given to a run.
    last_number: i64,
}

impl Runs {
    pub(crate) fn new(last_number: i64) -> Self {
        Self { last_number, ..Self::default() }
    }

    /// The runs that must be read and [learnt](Self::learn) before a group is planned, if they exist. A run that begins
    /// counts as new.
    pub(crate) fn missing<'a>(
        &mut self,
        batches: impl Iterator<Item = &'a Batch>,
    ) -> Vec<&'a ExecutionKey> {
        if self.young.len() >= RUNS {
            self.old = std::mem::take(&mut self.young);
        }
        let (mut missing, mut seen) = (Vec::new(), HashSet::new());
        for write in batches.flat_map(|batch| &batch.writes) {
            let run_id = write.key.run_id;
            if self.young.contains_key(&run_id) {
                continue;
            }
            match self.old.remove(&run_id) {
                Some(run) => drop(self.young.insert(run_id, run)),
                None if !seen.insert(run_id) || write.begins() => {}
                None => missing.push(&write.key),
            }
        }
        missing
    }

    pub(crate) fn learn(&mut self, run: Run) -> &mut Run {
        self.young.entry(run.key.run_id).insert(run).into_mut()
    }

    pub(super) fn get(&self, run_id: Uuid) -> Option<&Run> {
        self.young.get(&run_id)
    }

    pub(super) fn get_mut(&mut self, run_id: Uuid) -> Option<&mut Run> {
        let run = self.young.get_mut(&run_id);
        run.or_else(|| self.old.get_mut(&run_id))
    }

    /// Notes that a run has lost the mark of the current run, in a way that no group has planned.
    pub(crate) fn unmark(&mut self, run_id: Uuid) {
        if let Some(run) = self.get_mut(run_id) {
            run.row.current = false;
        }
    }

    pub(super) fn remove(&mut self, run_id: Uuid) -> Option<Run> {
        self.young.remove(&run_id)
    }

    /// A number for a run that begins. Runs that begin at about the same time have numbers close together.
    pub(super) fn next_number(&mut self) -> i64 {
        self.last_number += 1;
        self.last_number
    }

    /// Forgets all runs, after a transaction was rolled back.
    pub(crate) fn forget(&mut self) {
        *self = Self::new(self.last_number);
    }
}
