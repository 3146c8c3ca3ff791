//! ResetWorkflowExecution. It needs the journal of the run to reset, and the journals of the runs that continued it as
//! new. The caller reads them in the order in which [`Reset`] names them.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use proto::temporal::api::history::v1::{History, HistoryEvent};
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;
use uuid::Uuid;

use super::existing::of_another_kind;
use super::{Execution, Input, NewRun};
use crate::Env;
use crate::values::ids::{EventId, Now};
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::record::ChangeKind;
use crate::workflows::workflow::{self, Record, ResetInput};
use crate::workflows::workflow_stream::Reruns;

/// How many records a journal had when it was read.
#[derive(Clone, Debug)]
pub struct JournalSeen {
    pub run_id: Uuid,
    /// The number of its last record.
    pub seq: u64,
    next_event_id: EventId,
    continued_as: Option<Uuid>,
}

/// A reset with the journals that it needs.
#[derive(Debug)]
pub struct Reset {
    input: ResetInput,
    base: Uuid,
    /// The last run that was read.
    last: JournalSeen,
    /// The size of the events from other runs that the new run takes over, in bytes.
    taken_over: usize,
    reruns: Reruns,
}

/// The result of a reset. All of it is committed together.
#[derive(Debug)]
pub struct ResetOutcome {
    /// The run that replaces the one that was reset.
    pub run_id: Uuid,
    /// Inputs for existing runs, in this order.
    pub steps: Vec<(Uuid, Input)>,
    /// The same run. `None` if an earlier delivery of the request has opened it.
    pub new_run: Option<NewRun>,
}

impl JournalSeen {
    /// The present journal of a run.
    pub fn of(run: &Execution) -> Self {
        let continued_as = run.workflow_or_stub().and_then(|state| {
            let is_continued = state.core.status == WorkflowExecutionStatus::ContinuedAsNew;
            let next = state.successor_run_id().filter(|_| is_continued)?;
            Uuid::parse_str(next).ok()
        });
        Self {
            run_id: run.run_id(),
            seq: run.seq(),
            next_event_id: run.next_event_id(),
            continued_as,
        }
    }
}

impl Reset {
    /// The caller must add the journal of `base` next.
    pub fn new(request: Box<ResetWorkflowExecutionRequest>, base: JournalSeen) -> Self {
        let (inputs, successors, waiting) = (Vec::new(), Vec::new(), Vec::new());
        let reruns =
            Reruns::new(request.workflow_task_finish_event_id, workflow::takes_signals(&request));
        let input = ResetInput {
            request,
            base: Vec::new(),
            inputs,
            successors,
            waiting,
            stream_marks: None,
            is_continuation: false,
        };
        Self { input, base: base.run_id, last: base, taken_over: 0, reruns }
    }

    /// Makes it a [continuation](crate::workflows::continuation).
    pub fn continues(&mut self) {
        self.input.is_continuation = true;
    }

    /// The run to reset.
    pub fn base(&self) -> Uuid {
        self.base
    }

    /// The last run that was read. Only its journal can have new records.
    pub fn last(&self) -> Uuid {
        self.last.run_id
    }

    /// The run whose journal the caller must read next.
    pub fn next_run(&self) -> Option<Uuid> {
        self.last.continued_as
    }

    /// The caller must add the journal of this run next; if it is the last run again, the records that are new.
    pub fn begin_next(&mut self, next: JournalSeen) {
        self.last = next;
    }

    /// Adds the lean view of the next record.
    ///
    /// # Errors
    /// The record does not decode, or the new run would have too many events.
    pub fn add(&mut self, record: Bytes, limits: &Limits) -> Result<(), Rejection> {
        let record = Record::decode(record).map_err(|error| {
            Rejection::Internal(format!(
                "a record of {} does not decode: {error}",
                self.last.run_id
            ))
        })?;
        self.add_record(record)?;
        let count = i64::try_from(self.input.successors.len()).unwrap_or(i64::MAX);
        let size = i64::try_from(self.taken_over).unwrap_or(i64::MAX);
        if count > limits.history_count_error || size > limits.history_size_error {
            return Err(Rejection::invalid(
                "The runs that followed this one took more signals and updates than one run can have. \
                 Exclude them with reset_reapply_exclude_types, or reset a later run.",
            ));
        }
        Ok(())
    }

    fn add_record(&mut self, mut record: Record) -> Result<(), Rejection> {
        let history = History::decode(record.history.clone())
            .map_err(|error| Rejection::Internal(format!("a record does not decode: {error}")))?;
        for event in &history.events {
            self.reruns.see(event);
        }
        if self.last.run_id == self.base {
            // No limit counts progress, and the new run gets none of it.
            record.changes.retain(|it| !matches!(it.kind, Some(ChangeKind::ActivityHeartbeat(_))));
            self.input.base.push(record);
        } else {
            let events = workflow::taken_over(history.events, &self.input.request)?;
            self.taken_over += events.iter().map(HistoryEvent::encoded_len).sum::<usize>();
            self.input.successors.extend(events);
        }
        Ok(())
    }

    /// The ids of the Nexus endpoints that the new run would call at once.
    ///
    /// # Errors
    /// A record does not decode.
    pub fn called_endpoints(&self) -> Result<Vec<String>, Rejection> {
        workflow::called_endpoints(&self.input)
    }

    /// The last event that the new run copies.
    pub fn copies_up_to(&self) -> EventId {
        self.input.request.workflow_task_finish_event_id.saturating_sub(1)
    }

    /// Whether all events that the new run copies have been read.
    pub fn has_all_copied(&self) -> bool {
        self.last.run_id != self.base || self.last.next_event_id > self.copies_up_to()
    }

    /// The scheduled events whose inputs the caller must [supply](Self::supply_input).
    ///
    /// # Errors
    /// A record does not decode.
    pub fn missing_inputs(&self) -> Result<BTreeSet<EventId>, Rejection> {
        workflow::missing_inputs(&self.input)
    }

    pub fn supply_input(&mut self, scheduled_event_id: EventId, input: Payloads) {
        self.input.inputs.push((scheduled_event_id, input));
    }

    /// Adds the records that the last run has written since its journal was read. `since` returns the history from an
    /// event on, if it is in memory; whole, if it is told that the new run copies some of it. Returns false if the caller must read the
    /// journals again.
    pub fn catch_up(
        &mut self,
        last: &Execution,
        since: impl FnOnce(EventId, bool) -> Option<Vec<Bytes>>,
    ) -> bool {
        let now = JournalSeen::of(last);
        if now.continued_as != self.last.continued_as {
            return false;
        }
        if let Some(state) = last.workflow_or_stub().filter(|_| now.run_id != self.base) {
            self.input.waiting = state.buffered_events().cloned().collect();
        }
        let is_copied = !self.has_all_copied();
        let before = std::mem::replace(&mut self.last, now);
        if self.last.next_event_id == before.next_event_id {
            return true;
        }
        let Some(history) = since(before.next_event_id, is_copied) else { return false };
        let records = history.into_iter().map(|history| Record { history, ..Record::default() });
        records.into_iter().all(|record| self.add_record(record).is_ok())
    }

    /// Whether the run to reset is known: from its whole state, or else from the records that were read. If not, the caller must
    /// read the journals again.
    pub fn knows(&self, base: &Execution) -> bool {
        !base.is_stub() || base.seq() == self.input.base.len() as u64
    }

    /// Decides the reset. `base` is the run to reset, `current` the current run of its workflow id.
    ///
    /// # Errors
    /// The run cannot be reset to this event.
    pub fn carry_out(
        mut self,
        base: &Execution,
        current: Option<&Execution>,
        now: &mut Now,
        env: Env<'_>,
    ) -> Result<ResetOutcome, Rejection> {
        let whole = base.is_stub().then(|| self.fold_base(base)).transpose()?;
        let base = whole.as_ref().or(base.workflow()).ok_or_else(of_another_kind)?;
        let current = current.and_then(Execution::workflow_or_stub);
        let request_id = &self.input.request.request_id;
        let opened_before = || Some(current.filter(|run| run.was_opened_by(request_id))?.run_id);
        if let Some(run_id) = base.was_reset_by(request_id).or_else(opened_before) {
            return Ok(ResetOutcome { run_id, steps: Vec::new(), new_run: None });
        }
        for event in base.buffered_events().chain(&self.input.waiting) {
            self.reruns.see(event);
        }
        let other = current.filter(|run| run.run_id != base.run_id);
        self.input.stream_marks = self.reruns.marks(other.into_iter().chain([base])).map(Box::new);
        let outcome = workflow::reset(base, current, self.input, now, env)?;
        Ok(ResetOutcome {
            run_id: outcome.new_run.state.run_id,
            steps: outcome.steps.into_iter().map(|(id, input)| (id, input.into())).collect(),
            new_run: Some(NewRun::Workflow(outcome.new_run)),
        })
    }

    fn fold_base(&self, stub: &Execution) -> Result<workflow::State, Rejection> {
        if !self.knows(stub) {
            return Err(Rejection::NeedsJournal);
        }
        let records = self.input.base.iter().map(Record::encode);
        workflow::load(Arc::clone(stub.id()), stub.run_id(), None, records)
            .map_err(|error| Rejection::Internal(error.to_string()))
    }
}
