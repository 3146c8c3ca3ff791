//! What the workflows, activities, schedules and streams of a namespace have done: the sums of the engine's observations.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::execution::{
    ActionResult, ActivityNames, AttemptEnd, Observation, WorkflowNames, WorkflowTaskFailure,
};
use engine::values::spelling::camel;
use proto::temporal::api::enums::v1::{
    CommandType, TimeoutType, WorkflowExecutionStatus as Status, WorkflowTaskFailedCause as Cause,
};
use tokio::time::Instant;

use super::exposition::{Exposition, Labels};
use super::histogram::Histogram;
use super::names;
use super::names::Metric;
use super::table::Table;

/// A type loses its series after this time without a run. A weekly job keeps them, so that dashboards see its runs.
const IDLE_MAX: Duration = Duration::from_secs(8 * 24 * 3600);
/// The workflow type that Temporal's server gives standalone activities.
const STANDALONE: &str = "__temporal_standalone_activity__";

const CLOSES: [(Status, &Metric); 6] = [
    (Status::Completed, &names::WORKFLOW_SUCCESS),
    (Status::Failed, &names::WORKFLOW_FAILED),
    (Status::TimedOut, &names::WORKFLOW_TIMEOUT),
    (Status::Terminated, &names::WORKFLOW_TERMINATE),
    (Status::Canceled, &names::WORKFLOW_CANCEL),
    (Status::ContinuedAsNew, &names::WORKFLOW_CONTINUED_AS_NEW),
];

const TIMEOUTS: [(TimeoutType, &Metric); 4] = [
    (TimeoutType::ScheduleToStart, &names::SCHEDULE_TO_START_TIMEOUT),
    (TimeoutType::StartToClose, &names::START_TO_CLOSE_TIMEOUT),
    (TimeoutType::ScheduleToClose, &names::SCHEDULE_TO_CLOSE_TIMEOUT),
    (TimeoutType::Heartbeat, &names::HEARTBEAT_TIMEOUT),
];

const ACTION_RESULTS: [(ActionResult, &Metric); 5] = [
    (ActionResult::Started, &names::SCHEDULE_ACTION_SUCCESS),
    (ActionResult::Refused, &names::SCHEDULE_ACTION_ERRORS),
    (ActionResult::Missed, &names::SCHEDULE_MISSED_CATCHUP_WINDOW),
    (ActionResult::Skipped, &names::SCHEDULE_OVERLAP_SKIPPED),
    (ActionResult::Overrun, &names::SCHEDULE_BUFFER_OVERRUNS),
];

/// The commands that count as actions, besides the scheduling of an activity. Each also has a metric of its own, which
/// Temporal's general dashboard still reads.
const ACTIONS: [(CommandType, &Metric); 7] = [
    (CommandType::ContinueAsNewWorkflowExecution, &names::CONTINUE_AS_NEW_COMMAND),
    (CommandType::ModifyWorkflowProperties, &names::MODIFY_WORKFLOW_PROPERTIES_COMMAND),
    (CommandType::RecordMarker, &names::RECORD_MARKER_COMMAND),
    (CommandType::SignalExternalWorkflowExecution, &names::SIGNAL_EXTERNAL_WORKFLOW_COMMAND),
    (CommandType::StartChildWorkflowExecution, &names::CHILD_WORKFLOW_COMMAND),
    (CommandType::StartTimer, &names::START_TIMER_COMMAND),
    (
        CommandType::UpsertWorkflowSearchAttributes,
        &names::UPSERT_WORKFLOW_SEARCH_ATTRIBUTES_COMMAND,
    ),
];

/// Counts by the values of an enum. A value that never came has the count 0.
#[derive(Clone)]
struct Tally<K>(Vec<(K, u64)>);

impl<K> Default for Tally<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Copy + Eq> Tally<K> {
    fn add(&mut self, key: K, more: u64) {
        match self.0.iter_mut().find(|(known, _)| *known == key) {
            Some((_, count)) => *count += more,
            None => self.0.push((key, more)),
        }
    }

    fn get(&self, key: K) -> u64 {
        self.0.iter().find(|(known, _)| *known == key).map_or(0, |(_, count)| *count)
    }
}

#[derive(Clone, Default)]
pub(super) struct Executions {
    workflows: Table<Workflows>,
    activities: Table<Activities>,
    commands: Tally<CommandType>,
    nondeterministic: u64,
    activity_retries: u64,
    workflow_task_timeouts: Tally<TimeoutType>,
    activity_timeouts: Tally<TimeoutType>,
    schedules: Tally<ActionResult>,
    streams_created: u64,
    stream_appends: u64,
    stream_bytes: u64,
}

/// The runs of one type in one task queue.
#[derive(Clone, Default)]
struct Workflows {
    started: u64,
    closed: Tally<Status>,
    took: Histogram,
    failed_tasks: BTreeMap<WorkflowTaskFailure, u64>,
}

/// The activities of one type and workflow type in one task queue.
#[derive(Clone, Default)]
struct Activities {
    attempts: Tally<AttemptEnd>,
    last_attempts: Tally<AttemptEnd>,
    ran: Histogram,
    took: Histogram,
}

impl Executions {
    pub(super) fn observe(&mut self, observation: &Observation) {
        match observation {
            Observation::RunStarted { workflow, .. } => self.workflows(workflow).started += 1,
            Observation::RunClosed { workflow, status, took } => {
                let workflows = self.workflows(workflow);
                workflows.closed.add(*status, 1);
                workflows.took.add(*took);
            }
            Observation::Command(command) => self.commands.add(*command, 1),
            Observation::WorkflowTaskFailed { workflow, failure } => {
                *self.workflows(workflow).failed_tasks.entry(*failure).or_default() += 1;
                self.nondeterministic += u64::from(failure.cause == Cause::NonDeterministicError);
            }
            Observation::WorkflowTaskTimedOut(timeout) => {
                self.workflow_task_timeouts.add(*timeout, 1);
            }
            // Its counters exist from now on, with 0.
            Observation::ActivityScheduled(activity) => _ = self.activities(activity),
            Observation::AttemptEnded { activity, end, ran, closed_after } => {
                self.activities(activity).attempt_ended(*end, *ran, *closed_after);
                self.activity_retries += u64::from(closed_after.is_none());
                if let AttemptEnd::TimedOut(timeout) = end {
                    self.activity_timeouts.add(*timeout, 1);
                }
            }
            Observation::Schedule(result, count) => self.schedules.add(*result, *count),
            Observation::WorkerHasType { .. } => {}
            Observation::StreamCreated => self.streams_created += 1,
            Observation::StreamAppended { bytes } => {
                self.stream_appends += 1;
                self.stream_bytes += bytes;
            }
            // The metrics of jobs and functions come from the store.
            Observation::JobEnded { .. } | Observation::FunctionRunEnded { .. } => {}
        }
    }

    fn workflows(&mut self, names: &WorkflowNames) -> &mut Workflows {
        self.workflows.row(&[&names.workflow_type, &names.task_queue])
    }

    fn activities(&mut self, names: &ActivityNames) -> &mut Activities {
        let workflow_type = names.workflow_type.as_deref().unwrap_or(STANDALONE);
        self.activities.row(&[workflow_type, &names.task_queue, &names.activity_type])
    }

    /// Drops idle types, and returns a copy.
    pub(super) fn swept(&mut self, now: Instant) -> Self {
        self.workflows.sweep(IDLE_MAX, now);
        self.activities.sweep(IDLE_MAX, now);
        self.clone()
    }

    pub(super) fn expose(&self, namespace: &Labels, out: &mut Exposition) {
        for (labels, workflows) in self.workflows.rows(namespace, &["workflowType", "taskqueue"]) {
            workflows.expose(&labels, out);
        }
        let labels = ["workflowType", "taskqueue", "activityType"];
        for (labels, activities) in self.activities.rows(namespace, &labels) {
            activities.expose(&labels, out);
        }
        self.expose_commands(namespace, out);
        let reported = namespace.of("frontend", "RespondWorkflowTaskFailed");
        out.count(&names::SERVICE_ERRORS_NONDETERMINISTIC, &reported, self.nondeterministic);
        let of_tasks = namespace.of("history", "TimerActiveTaskWorkflowTaskTimeout");
        let of_activities = namespace.of("history", "TimerActiveTaskActivityTimeout");
        for (timeout, metric) in TIMEOUTS {
            out.count(metric, &of_activities, self.activity_timeouts.get(timeout));
            if matches!(timeout, TimeoutType::ScheduleToStart | TimeoutType::StartToClose) {
                out.count(metric, &of_tasks, self.workflow_task_timeouts.get(timeout));
            }
        }
        let of_schedules = namespace.with("service_name", "worker");
        for (result, metric) in ACTION_RESULTS {
            out.count(metric, &of_schedules, self.schedules.get(result));
        }
        out.count(&names::STREAMS_CREATED, namespace, self.streams_created);
        out.count(&names::STREAM_APPENDS, namespace, self.stream_appends);
        out.count(&names::STREAM_BYTES, namespace, self.stream_bytes);
    }

    fn expose_commands(&self, namespace: &Labels, out: &mut Exposition) {
        let history = namespace.of("history", "RespondWorkflowTaskCompleted");
        let frontend = namespace.of("frontend", "RespondWorkflowTaskCompleted");
        for (command, count) in &self.commands.0 {
            let name = camel(command.as_str_name(), "COMMAND_TYPE_");
            out.count(&names::COMMAND, &history.with("commandType", &name), *count);
            let is_action = ACTIONS.iter().any(|(action, _)| action == command);
            if is_action || *command == CommandType::ScheduleActivityTask {
                let action = frontend.with("action_type", &format!("command_{name}"));
                out.count(&names::ACTION, &action, *count);
            }
        }
        for (command, metric) in ACTIONS {
            out.count(metric, &history, self.commands.get(command));
        }
        let polls = namespace.of("frontend", "PollActivityTaskQueue");
        let retries = polls.with("action_type", "activity_retry");
        out.count(&names::ACTION, &retries, self.activity_retries);
    }
}

impl Workflows {
    fn expose(&self, labels: &Labels, out: &mut Exposition) {
        out.count(&names::WORKFLOWS_STARTED, labels, self.started);
        let closes = labels.of("history", "CompletionStats");
        for (status, metric) in CLOSES {
            out.count(metric, &closes, self.closed.get(status));
        }
        out.merge(&names::WORKFLOW_SCHEDULE_TO_CLOSE_LATENCY, &closes, &self.took);
        // The failures that bad workflow code causes begin with 0.
        let usual = [Cause::NonDeterministicError, Cause::WorkflowWorkerUnhandledFailure]
            .map(|cause| WorkflowTaskFailure { cause, is_reported: true, is_first_attempt: true });
        for (failure, count) in usual.iter().map(|usual| (usual, &0)).chain(&self.failed_tasks) {
            let operation = match failure.is_reported {
                true => "RespondWorkflowTaskFailed",
                false => "RespondWorkflowTaskCompleted",
            };
            let labels = labels
                .of("history", operation)
                .with("failure", &camel(failure.cause.as_str_name(), "WORKFLOW_TASK_FAILED_CAUSE_"))
                .with("first_attempt", &failure.is_first_attempt.to_string());
            out.count(&names::FAILED_WORKFLOW_TASKS, &labels, *count);
        }
    }
}

impl Activities {
    fn attempt_ended(&mut self, end: AttemptEnd, ran: Option<Duration>, took: Option<Duration>) {
        self.attempts.add(end, 1);
        // After a timeout, nobody knows how long the worker ran.
        if let Some(ran) = ran.filter(|_| !matches!(end, AttemptEnd::TimedOut(_))) {
            self.ran.add(ran);
        }
        if let Some(took) = took {
            self.last_attempts.add(end, 1);
            self.took.add(took);
        }
    }

    fn expose(&self, labels: &Labels, out: &mut Exposition) {
        let (all, last) = (&self.attempts, &self.last_attempts);
        let completed = labels.of("history", "RespondActivityTaskCompleted");
        out.count(&names::ACTIVITY_SUCCESS, &completed, last.get(AttemptEnd::Completed));
        let failed = labels.of("history", "RespondActivityTaskFailed");
        out.count(&names::ACTIVITY_TASK_FAIL, &failed, all.get(AttemptEnd::Failed));
        out.count(&names::ACTIVITY_FAIL, &failed, last.get(AttemptEnd::Failed));
        let canceled = labels.of("history", "RespondActivityTaskCanceled");
        out.count(&names::ACTIVITY_CANCEL, &canceled, last.get(AttemptEnd::Canceled));
        let timed_out = labels.of("history", "TimerActiveTaskActivityTimeout");
        for (timeout, _) in TIMEOUTS {
            let end = AttemptEnd::TimedOut(timeout);
            let labels =
                timed_out.with("timeout_type", &camel(timeout.as_str_name(), "TIMEOUT_TYPE_"));
            out.count(&names::ACTIVITY_TASK_TIMEOUT, &labels, all.get(end));
            out.count(&names::ACTIVITY_TIMEOUT, &labels, last.get(end));
        }
        let history = labels.with("service_name", "history");
        out.merge(&names::ACTIVITY_START_TO_CLOSE_LATENCY, &history, &self.ran);
        out.merge(&names::ACTIVITY_END_TO_END_LATENCY, &history, &self.ran);
        out.merge(&names::ACTIVITY_SCHEDULE_TO_CLOSE_LATENCY, &history, &self.took);
    }
}
