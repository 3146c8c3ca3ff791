//! What a workflow did and still does, as steps: computed from its events and from what is pending.

mod small_sdk;

use std::borrow::Cow;
use std::collections::HashMap;

use crate::kit::component::payload::string;
use crate::kit::words::{span, time};
use jiff::Timestamp;
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::common::v1::{Payload, Payloads, WorkflowExecution};
use proto::temporal::api::enums::v1::{PendingActivityState, WorkflowTaskFailedCause};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{ActivityTaskScheduledEventAttributes, HistoryEvent};
use proto::temporal::api::update::v1::outcome;
use proto::temporal::api::workflow::v1::PendingActivityInfo;
use proto::temporal::api::workflowservice::v1::DescribeWorkflowExecutionResponse;
use sdk_failures::marker::LocalActivity;
use sdk_failures::small::Timer;
use sdk_failures::step::Attempt;

/// This many failures in a row mean that somebody should look, as for Temporal's `TemporalReportedProblems`.
const STUCK_ATTEMPTS: i32 = 5;
/// From this number on, steps with the same name are one row.
const ALIKE: usize = 8;
/// Steps that need attention have rows of their own besides the one of their group: at most this many for each group.
const ATTENTION: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Kind {
    Activity,
    LocalActivity,
    /// A call of `ctx.step` in the small SDK.
    SdkStep,
    Timer,
    /// A signal that the workflow received.
    Signal,
    /// A signal or a cancel request to another workflow.
    SentSignal,
    Update,
    Child,
    NexusOperation,
}

/// Something that the workflow started or received.
#[derive(Debug, Clone)]
pub(crate) struct Step<'a> {
    pub(crate) kind: Kind,
    /// The event that began it; 0 if it is not among the events that were read.
    pub(crate) event_id: i64,
    /// The event at which the workflow's code decided on it; 0 if the code did not.
    pub(crate) decided: i64,
    pub(crate) name: Cow<'a, str>,
    /// Of the activity, the timer, the other workflow or the update.
    pub(crate) id: &'a str,
    /// Of the other workflow.
    pub(crate) run_id: &'a str,
    /// What the workflow's code says about this step.
    pub(crate) summary: Option<String>,
    pub(crate) input: &'a [Payload],
    pub(crate) result: &'a [Payload],
    pub(crate) result_event_id: i64,
    pub(crate) failure: Option<&'a Failure>,
    /// Who sent the signal or the update, or ran the activity.
    pub(crate) identity: &'a str,
    pub(crate) start: Timestamp,
    /// When the latest attempt of the activity began.
    pub(crate) started: Option<Timestamp>,
    pub(crate) end: Option<Timestamp>,
    /// When the timer fires, or when the activity gives up.
    pub(crate) expires: Option<Timestamp>,
    pub(crate) condition: Condition,
    pub(crate) attempt: i32,
    pub(crate) pending: Option<&'a PendingActivityInfo>,
    /// The timeouts and retries with which the activity began.
    pub(crate) scheduled: Option<&'a ActivityTaskScheduledEventAttributes>,
    /// What only a step of the small SDK has.
    pub(crate) recorded: Option<Recorded<'a>>,
}

/// What the markers of a step say.
#[derive(Debug, Clone)]
pub(crate) struct Recorded<'a> {
    /// Its number among the calls of its run.
    pub(crate) call: u32,
    pub(crate) attempts: Vec<Attempt<'a>>,
    /// `None` is no limit.
    pub(crate) attempts_max: Option<i32>,
    retry_at: Option<Timestamp>,
}

impl Step<'_> {
    pub(crate) fn is_pending(&self) -> bool {
        self.end.is_none()
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.condition, Condition::Failed | Condition::TimedOut)
    }

    /// How many attempts of an activity that has not ended have failed.
    pub(crate) fn failures(&self) -> i32 {
        self.attempt - 1
    }

    fn needs_attention(&self) -> bool {
        self.has_failed() || matches!(self.condition, Condition::Retrying | Condition::Stuck)
    }

    pub(crate) fn next_attempt(&self) -> Option<Timestamp> {
        if let Some(recorded) = &self.recorded {
            return recorded.retry_at;
        }
        let pending = self.pending.filter(|pending| !pending.paused)?;
        let scheduled = pending.state() == PendingActivityState::Scheduled;
        time(pending.next_attempt_schedule_time.as_ref()).filter(|_| scheduled)
    }
}

/// The times at which a worker ran the workflow's code.
#[derive(Debug, Default)]
pub(crate) struct CodeRuns<'a> {
    pub(crate) completed: Vec<Timestamp>,
    pub(crate) failed: Vec<(Timestamp, Option<&'a Failure>)>,
    /// The run from which a reset made this one.
    pub(crate) reset_from: Option<&'a str>,
}

#[derive(Debug, Default)]
pub(crate) struct Steps<'a> {
    pub(crate) all: Vec<Step<'a>>,
    pub(crate) code: CodeRuns<'a>,
    /// By the number of the event that began them.
    by_event: HashMap<i64, usize>,
}

fn payloads(payloads: Option<&Payloads>) -> &[Payload] {
    payloads.map_or(&[], |payloads| &payloads.payloads)
}

/// All steps that began in `events`, and those that are still pending `now`.
pub(crate) fn steps<'a>(
    events: &'a [HistoryEvent],
    now: Option<&'a DescribeWorkflowExecutionResponse>,
) -> Steps<'a> {
    let mut steps = Steps::default();
    let recorded = sdk_failures::step::Steps::read(events);
    for event in events.iter().filter(|event| !small_sdk::is_hidden(event, &recorded)) {
        if let (Some(attributes), Some(at)) = (&event.attributes, time(event.event_time.as_ref())) {
            steps.read(event, attributes, at);
        }
    }
    steps.all.extend(small_sdk::steps(recorded, events, now));
    if let Some(now) = now {
        steps.add_pending(now);
    }
    steps.all.sort_by_key(|step| (step.start, step.event_id));
    steps
}

impl<'a> Steps<'a> {
    fn begin(
        &mut self,
        event: &'a HistoryEvent,
        at: Timestamp,
        kind: Kind,
        name: &'a str,
    ) -> &mut Step<'a> {
        self.by_event.insert(event.event_id, self.all.len());
        let mut step = Step::new(kind, name, at);
        step.event_id = event.event_id;
        step.summary = event
            .user_metadata
            .as_ref()
            .and_then(|data| string(data.summary.as_ref()?).filter(|text| !text.is_empty()));
        self.all.push(step);
        let last = self.all.len() - 1;
        &mut self.all[last]
    }

    /// Ends the step that `began` began. If that event was not read, there is nothing to end.
    fn end(
        &mut self,
        began: i64,
        event: &HistoryEvent,
        at: Timestamp,
        condition: Condition,
    ) -> Option<&mut Step<'a>> {
        let step = self.all.get_mut(*self.by_event.get(&began)?)?;
        (step.end, step.condition, step.result_event_id) = (Some(at), condition, event.event_id);
        Some(step)
    }

    fn read(&mut self, event: &'a HistoryEvent, attributes: &'a Attributes, at: Timestamp) {
        use Condition::{Canceled, Completed, Failed, Running, Terminated, TimedOut, Waiting};
        match attributes {
            Attributes::WorkflowTaskCompletedEventAttributes(_) => self.code.completed.push(at),
            // The history records a reset as a failed workflow task, but nothing has failed.
            Attributes::WorkflowTaskFailedEventAttributes(task)
                if task.cause() == WorkflowTaskFailedCause::ResetWorkflow =>
            {
                self.code.reset_from = Some(&task.base_run_id);
            }
            Attributes::WorkflowTaskFailedEventAttributes(task) => {
                self.code.failed.push((at, task.failure.as_ref()));
            }
            Attributes::WorkflowTaskTimedOutEventAttributes(_) => self.code.failed.push((at, None)),
            Attributes::ActivityTaskScheduledEventAttributes(activity) => {
                let name = activity.activity_type.as_ref().map_or("", |kind| &kind.name);
                let step =
                    self.begin(event, at, Kind::Activity, sdk_failures::session::shown_name(name));
                step.id = &activity.activity_id;
                step.scheduled = Some(activity);
                step.decided = activity.workflow_task_completed_event_id;
                step.input = payloads(activity.input.as_ref());
                let limit = span(activity.schedule_to_close_timeout.as_ref());
                step.expires = at.checked_add(limit).ok().filter(|_| !limit.is_zero());
            }
            Attributes::ActivityTaskStartedEventAttributes(started) => {
                let step = self.by_event.get(&started.scheduled_event_id);
                if let Some(step) = step.and_then(|index| self.all.get_mut(*index)) {
                    step.condition = Running;
                    step.started = Some(at);
                    step.attempt = started.attempt;
                    step.identity = &started.identity;
                    step.failure = started.last_failure.as_ref();
                }
            }
            Attributes::ActivityTaskCompletedEventAttributes(done) => {
                if let Some(step) = self.end(done.scheduled_event_id, event, at, Completed) {
                    step.result = payloads(done.result.as_ref());
                }
            }
            Attributes::ActivityTaskFailedEventAttributes(failed) => {
                if let Some(step) = self.end(failed.scheduled_event_id, event, at, Failed) {
                    step.failure = failed.failure.as_ref();
                }
            }
            Attributes::ActivityTaskTimedOutEventAttributes(failed) => {
                if let Some(step) = self.end(failed.scheduled_event_id, event, at, TimedOut) {
                    step.failure = failed.failure.as_ref();
                }
            }
            Attributes::ActivityTaskCanceledEventAttributes(canceled) => {
                self.end(canceled.scheduled_event_id, event, at, Canceled);
            }
            Attributes::MarkerRecordedEventAttributes(marker) => {
                if let Some(activity) = LocalActivity::read(marker) {
                    let step = self.begin(event, at, Kind::LocalActivity, "");
                    step.name = activity.name.map_or("Local activity".into(), Cow::Owned);
                    step.decided = marker.workflow_task_completed_event_id;
                    (step.attempt, step.result) = (activity.attempt, activity.result);
                    step.failure = marker.failure.as_ref();
                    step.end = Some(at);
                    step.condition = if step.failure.is_some() { Failed } else { Completed };
                }
            }
            Attributes::SignalExternalWorkflowExecutionInitiatedEventAttributes(signal) => {
                let step = self.begin(event, at, Kind::SentSignal, &signal.signal_name);
                step.input = payloads(signal.input.as_ref());
                step.decided = signal.workflow_task_completed_event_id;
                step.send_to(signal.workflow_execution.as_ref());
            }
            Attributes::ExternalWorkflowExecutionSignaledEventAttributes(done) => {
                self.end(done.initiated_event_id, event, at, Completed);
            }
            Attributes::SignalExternalWorkflowExecutionFailedEventAttributes(failed) => {
                self.end(failed.initiated_event_id, event, at, Failed);
            }
            Attributes::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(cancel) => {
                let step = self.begin(event, at, Kind::SentSignal, "Cancel request");
                step.decided = cancel.workflow_task_completed_event_id;
                step.send_to(cancel.workflow_execution.as_ref());
            }
            Attributes::ExternalWorkflowExecutionCancelRequestedEventAttributes(done) => {
                self.end(done.initiated_event_id, event, at, Completed);
            }
            Attributes::RequestCancelExternalWorkflowExecutionFailedEventAttributes(failed) => {
                self.end(failed.initiated_event_id, event, at, Failed);
            }
            Attributes::TimerStartedEventAttributes(timer) => {
                let step = self.begin(event, at, Kind::Timer, "Timer");
                step.name = match (step.summary.take(), Timer::read(&timer.timer_id)) {
                    (Some(summary), _) => summary.into(),
                    (None, Some(Timer::Sleep)) => "Sleep".into(),
                    (None, Some(Timer::Until)) => "Condition timeout".into(),
                    (None, Some(Timer::Signal(name))) => format!("Timeout for {name}").into(),
                    (None, _) => "Timer".into(),
                };
                step.id = &timer.timer_id;
                step.decided = timer.workflow_task_completed_event_id;
                step.condition = Waiting;
                step.expires = at.checked_add(span(timer.start_to_fire_timeout.as_ref())).ok();
            }
            Attributes::TimerFiredEventAttributes(fired) => {
                self.end(fired.started_event_id, event, at, Completed);
            }
            Attributes::TimerCanceledEventAttributes(canceled) => {
                self.end(canceled.started_event_id, event, at, Canceled);
            }
            Attributes::WorkflowExecutionSignaledEventAttributes(signal) => {
                let step = self.begin(event, at, Kind::Signal, &signal.signal_name);
                step.input = payloads(signal.input.as_ref());
                step.identity = &signal.identity;
                (step.end, step.condition) = (Some(at), Completed);
            }
            Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(accepted) => {
                let request = accepted.accepted_request.as_ref();
                let input = request.and_then(|request| request.input.as_ref());
                let step =
                    self.begin(event, at, Kind::Update, input.map_or("", |input| &input.name));
                step.input = payloads(input.and_then(|input| input.args.as_ref()));
                if let Some(meta) = request.and_then(|request| request.meta.as_ref()) {
                    (step.id, step.identity) = (&meta.update_id, &meta.identity);
                }
            }
            Attributes::WorkflowExecutionUpdateCompletedEventAttributes(done) => {
                let outcome = done.outcome.as_ref().and_then(|outcome| outcome.value.as_ref());
                let failure = match outcome {
                    Some(outcome::Value::Failure(failure)) => Some(failure),
                    _ => None,
                };
                let condition = if failure.is_some() { Failed } else { Completed };
                if let Some(step) = self.end(done.accepted_event_id, event, at, condition) {
                    step.failure = failure;
                    if let Some(outcome::Value::Success(result)) = outcome {
                        step.result = &result.payloads;
                    }
                }
            }
            Attributes::StartChildWorkflowExecutionInitiatedEventAttributes(child) => {
                let name = child.workflow_type.as_ref().map_or("", |kind| &kind.name);
                let step = self.begin(event, at, Kind::Child, name);
                step.id = &child.workflow_id;
                step.decided = child.workflow_task_completed_event_id;
                step.input = payloads(child.input.as_ref());
            }
            Attributes::StartChildWorkflowExecutionFailedEventAttributes(failed) => {
                self.end(failed.initiated_event_id, event, at, Failed);
            }
            Attributes::ChildWorkflowExecutionStartedEventAttributes(started) => {
                let step = self.by_event.get(&started.initiated_event_id);
                if let Some(step) = step.and_then(|index| self.all.get_mut(*index)) {
                    step.run_id = started.workflow_execution.as_ref().map_or("", |run| &run.run_id);
                }
            }
            Attributes::ChildWorkflowExecutionCompletedEventAttributes(done) => {
                if let Some(step) = self.end(done.initiated_event_id, event, at, Completed) {
                    step.result = payloads(done.result.as_ref());
                }
            }
            Attributes::ChildWorkflowExecutionFailedEventAttributes(failed) => {
                if let Some(step) = self.end(failed.initiated_event_id, event, at, Failed) {
                    step.failure = failed.failure.as_ref();
                }
            }
            Attributes::ChildWorkflowExecutionCanceledEventAttributes(child) => {
                self.end(child.initiated_event_id, event, at, Canceled);
            }
            Attributes::ChildWorkflowExecutionTimedOutEventAttributes(child) => {
                self.end(child.initiated_event_id, event, at, TimedOut);
            }
            Attributes::ChildWorkflowExecutionTerminatedEventAttributes(child) => {
                self.end(child.initiated_event_id, event, at, Terminated);
            }
            Attributes::NexusOperationScheduledEventAttributes(operation) => {
                let step = self.begin(event, at, Kind::NexusOperation, &operation.operation);
                step.id = &operation.service;
                step.decided = operation.workflow_task_completed_event_id;
                step.input = operation.input.as_slice();
            }
            Attributes::NexusOperationCompletedEventAttributes(done) => {
                if let Some(step) = self.end(done.scheduled_event_id, event, at, Completed) {
                    step.result = done.result.as_slice();
                }
            }
            Attributes::NexusOperationFailedEventAttributes(failed) => {
                if let Some(step) = self.end(failed.scheduled_event_id, event, at, Failed) {
                    step.failure = failed.failure.as_ref();
                }
            }
            Attributes::NexusOperationTimedOutEventAttributes(failed) => {
                if let Some(step) = self.end(failed.scheduled_event_id, event, at, TimedOut) {
                    step.failure = failed.failure.as_ref();
                }
            }
            Attributes::NexusOperationCanceledEventAttributes(canceled) => {
                self.end(canceled.scheduled_event_id, event, at, Canceled);
            }
            _ => {}
        }
    }

    /// Adds what the history does not have yet: attempts, and steps that began before the events that were read.
    fn add_pending(&mut self, now: &'a DescribeWorkflowExecutionResponse) {
        let open = self.all.iter().enumerate().filter(|(_, step)| step.is_pending());
        let activities = open.filter(|(_, step)| step.kind == Kind::Activity);
        let by_id: HashMap<_, _> = activities.map(|(index, step)| (step.id, index)).collect();
        for pending in &now.pending_activities {
            let index = by_id.get(pending.activity_id.as_str()).copied().unwrap_or_else(|| {
                let name = pending.activity_type.as_ref().map_or("", |kind| &kind.name);
                let start = time(pending.scheduled_time.as_ref()).unwrap_or_default();
                self.all.push(Step {
                    id: &pending.activity_id,
                    ..Step::new(Kind::Activity, name, start)
                });
                self.all.len() - 1
            });
            if let Some(step) = self.all.get_mut(index) {
                step.condition = condition(pending);
                step.attempt = pending.attempt;
                step.started = time(pending.last_started_time.as_ref());
                step.identity = &pending.last_worker_identity;
                step.failure = pending.last_failure.as_ref();
                step.expires = time(pending.expiration_time.as_ref());
                step.pending = Some(pending);
            }
        }
        // The API does not say when they began; it was before these events.
        let earliest = self.all.first().map(|step| step.start).unwrap_or_default();
        for child in now
            .pending_children
            .iter()
            .filter(|child| !self.by_event.contains_key(&child.initiated_id))
        {
            let step = Step::new(Kind::Child, &child.workflow_type_name, earliest);
            self.all.push(Step { id: &child.workflow_id, run_id: &child.run_id, ..step });
        }
        for pending in &now.pending_nexus_operations {
            let index =
                self.by_event.get(&pending.scheduled_event_id).copied().unwrap_or_else(|| {
                    let start = time(pending.scheduled_time.as_ref()).unwrap_or_default();
                    self.all.push(Step::new(Kind::NexusOperation, &pending.operation, start));
                    self.all.len() - 1
                });
            if let Some(step) = self.all.get_mut(index) {
                step.attempt = pending.attempt;
                step.failure = pending.last_attempt_failure.as_ref();
                step.condition = failing(step.failure, pending.attempt).unwrap_or(step.condition);
            }
        }
    }
}

impl<'a> Step<'a> {
    fn send_to(&mut self, other: Option<&'a WorkflowExecution>) {
        (self.id, self.run_id) =
            other.map_or(("", ""), |other| (&other.workflow_id, &other.run_id));
    }

    pub(crate) fn new(kind: Kind, name: &'a str, start: Timestamp) -> Self {
        Self {
            kind,
            event_id: 0,
            decided: 0,
            name: Cow::Borrowed(name),
            id: "",
            run_id: "",
            summary: None,
            input: &[],
            result: &[],
            result_event_id: 0,
            failure: None,
            identity: "",
            start,
            started: None,
            end: None,
            expires: None,
            condition: Condition::Running,
            attempt: 0,
            pending: None,
            scheduled: None,
            recorded: None,
        }
    }
}

/// How things stand with an activity that has not ended.
pub(crate) fn condition(pending: &PendingActivityInfo) -> Condition {
    if pending.paused {
        return Condition::Paused;
    }
    let failing = failing(pending.last_failure.as_ref(), pending.attempt);
    match (failing, pending.state()) {
        (Some(failing), _) => failing,
        (None, PendingActivityState::Scheduled) => Condition::Waiting,
        (None, _) => Condition::Running,
    }
}

fn failing(last: Option<&Failure>, attempt: i32) -> Option<Condition> {
    last.map(|_| if attempt > STUCK_ATTEMPTS { Condition::Stuck } else { Condition::Retrying })
}

/// What has one line on the time axis.
#[derive(Debug, Clone)]
pub(crate) enum Row<'a> {
    One(Box<Step<'a>>),
    /// Steps of one kind with the same name.
    Many(Vec<Step<'a>>),
}

impl<'a> Row<'a> {
    pub(crate) fn steps(&self) -> &[Step<'a>] {
        match self {
            Self::One(step) => std::slice::from_ref(&**step),
            Self::Many(steps) => steps,
        }
    }

    /// The step, if the row stands for one.
    pub(crate) fn one(&self) -> Option<&Step<'a>> {
        match self {
            Self::One(step) => Some(step),
            Self::Many(_) => None,
        }
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.steps().iter().any(Step::is_pending)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.steps().iter().any(Step::has_failed)
    }
}

/// Puts many steps that are alike into one row. Those that need attention have rows of their own, too.
pub(crate) fn rows(steps: Vec<Step<'_>>) -> Vec<Row<'_>> {
    let mut alike: HashMap<_, usize> = HashMap::new();
    for step in &steps {
        *alike.entry((step.kind, step.name.clone())).or_default() += 1;
    }
    let mut rows: Vec<Row<'_>> = Vec::new();
    let mut places = HashMap::new();
    for step in steps {
        let key = (step.kind, step.name.clone());
        let limit = match step.kind {
            Kind::Signal | Kind::Update => 2,
            _ => ALIKE,
        };
        if alike.get(&key).is_none_or(|count| *count < limit) {
            rows.push(Row::One(Box::new(step)));
            continue;
        }
        let (place, attention) = places.entry(key).or_insert_with(|| {
            rows.push(Row::Many(Vec::new()));
            (rows.len() - 1, 0)
        });
        if step.needs_attention() && *attention < ATTENTION {
            *attention += 1;
            rows.push(Row::One(Box::new(step.clone())));
        }
        if let Some(Row::Many(steps)) = rows.get_mut(*place) {
            steps.push(step);
        }
    }
    rows
}

/// Those of `rows` that a page shows: the failed and the pending ones, and as many others as fit. The latest are on
/// page 0. Also says whether there are more.
pub(crate) fn page(rows: Vec<Row<'_>>, page: usize, size: usize) -> (Vec<Row<'_>>, bool) {
    let always = |row: &Row<'_>| row.is_pending() || row.has_failed();
    let fixed = rows.iter().filter(|row| always(row)).count().min(size);
    let others = rows.len() - rows.iter().filter(|row| always(row)).count();
    let room = (size - fixed).max(size / 4);
    let last = others.saturating_sub(page * room);
    let first = last.saturating_sub(room);
    let (mut always_shown, mut other) = (0, 0);
    let shown = rows.into_iter().filter(|row| {
        let (counter, from, to) =
            if always(row) { (&mut always_shown, 0, size) } else { (&mut other, first, last) };
        *counter += 1;
        (from..to).contains(&(*counter - 1))
    });
    (shown.collect(), first > 0)
}

#[cfg(test)]
mod tests;
