//! The state of an event's work (docs/reference/bulk-actions.md#the-work-of-an-event). A lineage has the runs of one function for one
//! event. Most work has a single run, which says all, so it gets no lineage.

use std::time::Duration;

use bytes::Bytes;
use proto::steadfast::api::v1::{FunctionRun, WorkState};

use super::keys::{self, Table};
use super::transaction::{Decided, Transaction, later};
use crate::events::function_run::listed::work_state;
use crate::values::formats::event_bus::{Lineage, LineageRun, Run};
use crate::values::formats::functions::Requests;

/// A lineage outlasts the retention by this long. Its runs may be kept as failures, or be removed late.
pub(super) const LINEAGE_MARGIN: Duration = Duration::from_secs(30 * 24 * 3600);
/// A lineage with more runs forgets those that decide nothing.
const RUNS_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Work {
    pub state: WorkState,
    /// The run that gives it this state.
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

    /// The work now. `run` is one of its runs, of which the caller may know more than the bus.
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

    /// The work as its own runs had left it at a time.
    pub fn work_at(&self, run: &FunctionRun, time: i64) -> Work {
        self.decide(&LineageRun::of(run), time)
    }

    /// The runs that had started after this one by a time, the latest first.
    pub fn runs_after(&self, run_id: &str, time: i64) -> Vec<String> {
        let later = self.all_runs().into_iter().rev().take_while(|run| run.id != run_id);
        later.filter(|run| run.start_time <= time).map(|run| run.id).collect()
    }

    /// An earlier version has only noted the id of the latest run.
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
            // Nobody may start it again, as long as its latest run may have done it.
            WorkState::Unspecified if run.id == self.latest => WorkState::Open,
            state => state,
        };
        let rank = |run: &&LineageRun| match state(run) {
            WorkState::Done => (3, 0),
            WorkState::Open => (2, 0),
            WorkState::Withdrawn | WorkState::Undone if run.end_time > 0 => (1, run.end_time),
            // The bus has not heard of its end.
            WorkState::Withdrawn | WorkState::Undone => (1, run.start_time),
            WorkState::Unspecified => (0, 0),
        };
        let deciding = runs.iter().max_by_key(rank).unwrap_or(known);
        Work { state: state(deciding), run_id: deciding.id.clone() }
    }

    /// Adds a rerun of `repeated`.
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
            Some(run) => *run = LineageRun { start_time: run.start_time, ..ended },
            None => self.runs.insert(0, ended),
        }
        self.time = time;
    }
}

impl Transaction<'_> {
    /// A run has closed.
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

    /// Changes the row of a run, unless the bus has heard of its end.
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

    /// The timer of a lineage has fired. It may have changed since, or the retention may have grown.
    pub(super) fn lineage_is_due(&mut self, row: Bytes) -> Decided {
        let Some(Lineage { time, .. }) = self.get(&row)? else { return Ok(()) };
        match later(self.expires(time), LINEAGE_MARGIN) {
            due if due > self.time() => self.set_timer(due, &row),
            _ => self.remove(row),
        }
        Ok(())
    }
}
