//! Tracks whether the work that an event has triggered is done, open, withdrawn or undone
//! (docs/reference/bulk-actions.md#the-work-of-an-event). A *lineage* lists the runs of one
//! function for one event: the original and its reruns. Most work has a single run whose own status
//! gives the state, and then no lineage row is stored.

use std::time::Duration;

use bytes::Bytes;
use proto::steadfast::api::v1::{FunctionRun, WorkState};

use super::keys::{self, Table};
use super::transaction::{Decided, Transaction, later};
use crate::events::function_run::listed::work_state;
use crate::values::formats::event_bus::{Lineage, LineageRun, Run};
use crate::values::formats::functions::Requests;

/// How long a lineage row is kept beyond the retention. The row must outlive its runs, and failed
/// runs may be kept longer, or runs may be removed late.
pub(super) const LINEAGE_MARGIN: Duration = Duration::from_secs(30 * 24 * 3600);
/// When a lineage has more runs than this, it drops an old run whose state a later run shares,
/// because that run does not affect the state of the work.
const RUNS_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Work {
    pub state: WorkState,
    /// The id of the run that determines `state`, such as the run that has completed the work.
    pub run_id: String,
}

impl LineageRun {
    pub(super) fn of(run: &FunctionRun) -> Self {
        let state = work_state(run.status(), run.is_withdrawn).into();
        Self { id: run.id.clone(), state, ..Self::default() }
    }
}

impl Lineage {
    pub fn of_only(run_id: &str) -> Self {
        Self { first: run_id.to_owned(), latest: run_id.to_owned(), ..Self::default() }
    }

    /// The current state of the work, over all runs of the lineage. `run` is one of those runs as
    /// the caller has read it, and its status may be newer than what the lineage has recorded.
    pub fn work(&self, run: &FunctionRun) -> Work {
        self.present_work(&LineageRun::of(run))
    }

    pub(super) fn present_work(&self, known: &LineageRun) -> Work {
        match self.decide(known, i64::MAX) {
            Work { state: WorkState::Undone, .. } if !self.superseded_by.is_empty() => {
                Work { state: WorkState::Open, run_id: self.superseded_by.clone() }
            }
            work => work,
        }
    }

    /// The state that the work had at `time`, by the runs that had started by then. Unlike
    /// [`Self::work`], this ignores that a parent's replay may have superseded the work.
    pub fn work_at(&self, run: &FunctionRun, time: i64) -> Work {
        self.decide(&LineageRun::of(run), time)
    }

    /// The ids of the runs that started after the run `run_id` and no later than `time`, the newest
    /// first.
    pub fn runs_after(&self, run_id: &str, time: i64) -> Vec<String> {
        let later = self.all_runs().into_iter().rev().take_while(|run| run.id != run_id);
        later.filter(|run| run.start_time <= time).map(|run| run.id).collect()
    }

    /// All recorded runs, in start order. Rows of an earlier server version have only `latest` and
    /// no entry for it in `runs`, so that run is appended with an unknown state.
    fn all_runs(&self) -> Vec<LineageRun> {
        let is_noted = self.runs.last().is_some_and(|last| last.id == self.latest);
        let latest = LineageRun { id: self.latest.clone(), ..LineageRun::default() };
        self.runs.iter().cloned().chain((!is_noted).then_some(latest)).collect()
    }

    fn decide(&self, known: &LineageRun, time: i64) -> Work {
        let mut runs = self.all_runs();
        runs.retain(|run| run.start_time <= time);
        if runs.iter().all(|run| run.id != known.id) {
            runs.insert(0, known.clone());
        }
        let state = |run: &LineageRun| match run.state() {
            WorkState::Withdrawn => WorkState::Withdrawn,
            _ if run.id == known.id && known.state() != WorkState::Open => known.state(),
            _ if run.end_time > time => WorkState::Open,
            // The outcome of the latest run is unknown, and it may have completed. Treat the work
            // as open, so that no replay does it twice.
            WorkState::Unspecified if run.id == self.latest => WorkState::Open,
            state => state,
        };
        let rank = |run: &&LineageRun| match state(run) {
            WorkState::Done => (3, 0),
            WorkState::Open => (2, 0),
            WorkState::Withdrawn | WorkState::Undone if run.end_time > 0 => (1, run.end_time),
            // The bus has recorded no end time for this run, so order it by its start.
            WorkState::Withdrawn | WorkState::Undone => (1, run.start_time),
            WorkState::Unspecified => (0, 0),
        };
        let deciding = runs.iter().max_by_key(rank).unwrap_or(known);
        Work { state: state(deciding), run_id: deciding.id.clone() }
    }

    /// Records `run_id`, started at `time`, as an open rerun of `repeated` and as the latest run.
    /// Beyond `RUNS_MAX` runs, drops the oldest run whose state a later run shares, preferring a
    /// closed one.
    pub(super) fn add(&mut self, repeated: &LineageRun, run_id: &str, time: i64) {
        self.runs = self.all_runs();
        match self.runs.iter_mut().find(|run| run.id == repeated.id) {
            Some(run) if run.state() == WorkState::Unspecified => run.state = repeated.state,
            Some(_) => {}
            None => self.runs.insert(0, repeated.clone()),
        }
        let state = WorkState::Open.into();
        self.runs.push(LineageRun { id: run_id.to_owned(), state, start_time: time, end_time: 0 });
        self.previous = std::mem::replace(&mut self.latest, run_id.to_owned());
        self.time = time;
        let has_twin = |index: &usize| {
            self.runs[index + 1..].iter().any(|later| later.state == self.runs[*index].state)
        };
        let is_closed = |index: &usize| self.runs[*index].state() != WorkState::Open;
        let mut twins = (0..self.runs.len()).filter(has_twin);
        let forgotten = twins.clone().find(is_closed).or(twins.next());
        if let Some(index) = forgotten.filter(|_| self.runs.len() > RUNS_MAX) {
            self.runs.remove(index);
        }
    }

    fn end(&mut self, run_id: &str, state: WorkState, time: i64) {
        self.runs = self.all_runs();
        let ended = LineageRun {
            id: run_id.to_owned(),
            state: state.into(),
            start_time: 0,
            end_time: time,
        };
        match self.runs.iter_mut().find(|run| run.id == run_id) {
            // A run ends its `cancelOn` waits and reports its end in separate transactions. An
            // event can withdraw its work between the two, and the report must not undo that.
            Some(run) if run.state() == WorkState::Withdrawn && state == WorkState::Undone => {}
            Some(run) => *run = LineageRun { start_time: run.start_time, ..ended },
            None => self.runs.insert(0, ended),
        }
        self.time = time;
    }
}

impl Transaction<'_> {
    /// Records in the lineage how a closed run has left its work. Only a run that is part of a
    /// lineage needs that, or one that failed while the bus's withdrawal (by `cancelOn` or a
    /// singleton) was on its way. The work of such a run is recorded as withdrawn, so that no
    /// replay takes it.
    pub(super) fn note_work(&mut self, run: &Run, of_run: &Requests) -> Decided {
        let is_overruled = run.is_withdrawn && of_run.work_state() == WorkState::Undone;
        if run.is_closed || !(run.has_lineage || is_overruled) || of_run.event_id.is_empty() {
            return Ok(());
        }
        let state = if is_overruled { WorkState::Withdrawn } else { of_run.work_state() };
        self.end_in_lineage(
            keys::lineage(&run.function_id, &of_run.event_id),
            &of_run.run_id,
            state,
        )
    }

    pub(super) fn end_in_lineage(&mut self, row: Bytes, run_id: &str, state: WorkState) -> Decided {
        let stored = self.get::<Lineage>(&row)?;
        let is_new = stored.is_none();
        let mut lineage = stored.unwrap_or_else(|| Lineage::of_only(run_id));
        lineage.end(run_id, state, self.time());
        if is_new {
            self.save_lineage(row, &lineage)
        } else {
            self.put(row, &lineage)
        }
        Ok(())
    }

    /// Applies `change` to the bus's row of a run. Does nothing if the run has no row or has
    /// reported that it is closed.
    pub(super) fn change_open_run(
        &mut self,
        run_id: &str,
        change: impl FnOnce(&mut Run),
    ) -> Decided {
        let row = Table::Runs.row(run_id);
        if let Some(mut run) = self.get::<Run>(&row)?.filter(|run| !run.is_closed) {
            change(&mut run);
            self.put(row, &run);
        }
        Ok(())
    }

    pub(super) fn save_lineage(&mut self, row: Bytes, lineage: &Lineage) {
        self.set_timer(later(self.expires(lineage.time), LINEAGE_MARGIN), &row);
        self.put(row, lineage);
    }

    /// Handles the expiry timer of a lineage. The expiry is computed again, because the lineage may
    /// have been updated or the retention raised since the timer was set. The row is removed if it
    /// has expired, and otherwise gets a new timer.
    pub(super) fn lineage_is_due(&mut self, row: Bytes) -> Decided {
        let Some(Lineage { time, .. }) = self.get(&row)? else { return Ok(()) };
        match later(self.expires(time), LINEAGE_MARGIN) {
            due if due > self.time() => self.set_timer(due, &row),
            _ => self.remove(row),
        }
        Ok(())
    }
}
