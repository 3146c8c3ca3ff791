//! What a step has done that operators count. An observation is an [effect](super::Effect): a step that is undone has none,
//! the server sees it only when the step is durable, and a load does not repeat it.

use std::time::Duration;

use proto::temporal::api::enums::v1::{
    CommandType, TimeoutType, WorkflowExecutionStatus, WorkflowTaskFailedCause,
};
use smol_str::SmolStr;

#[derive(Clone, Debug, PartialEq)]
pub enum Observation {
    RunStarted {
        workflow: WorkflowNames,
        /// The run before it has continued as new, so the workflow itself is not new.
        continues: bool,
    },
    RunClosed {
        workflow: WorkflowNames,
        status: WorkflowExecutionStatus,
        /// Since the start of the run, in the run's own time.
        took: Duration,
    },
    /// A command of a completed workflow task has taken effect.
    Command(CommandType),
    WorkflowTaskFailed {
        workflow: WorkflowNames,
        failure: WorkflowTaskFailure,
    },
    WorkflowTaskTimedOut(TimeoutType),
    ActivityScheduled(ActivityNames),
    AttemptEnded {
        activity: ActivityNames,
        end: AttemptEnd,
        /// How long a worker had the attempt. `None` if no worker had it.
        ran: Option<Duration>,
        /// How long the activity took with all its attempts. `None` if another attempt follows.
        closed_after: Option<Duration>,
    },
    /// A worker has completed an activity, or has said that it does not know its type.
    WorkerHasType {
        activity: ActivityNames,
        worker: SmolStr,
        has_type: bool,
    },
    /// This many times of a schedule had this result.
    Schedule(ActionResult, u64),
    /// A job has completed, or failed for good.
    JobEnded {
        queue: SmolStr,
        has_failed: bool,
        /// How long its last attempt took. `None` if no worker has taken it.
        took: Option<Duration>,
    },
    /// The run of a function has completed or failed.
    FunctionRunEnded {
        function_id: SmolStr,
        has_failed: bool,
        took: Duration,
    },
    StreamCreated,
    /// A stream has got messages with this much data.
    StreamAppended {
        bytes: u64,
    },
}

/// What tells the runs of a namespace apart when they are counted.
#[derive(Clone, Debug, PartialEq)]
pub struct WorkflowNames {
    pub workflow_type: SmolStr,
    pub task_queue: SmolStr,
}

/// What tells the activities of a namespace apart when they are counted.
#[derive(Clone, Debug, PartialEq)]
pub struct ActivityNames {
    /// `None` for a standalone activity.
    pub workflow_type: Option<SmolStr>,
    pub activity_type: SmolStr,
    pub task_queue: SmolStr,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WorkflowTaskFailure {
    pub cause: WorkflowTaskFailedCause,
    /// Whether the worker reported the failure. If not, the server refused one of the worker's commands.
    pub is_reported: bool,
    pub is_first_attempt: bool,
}

/// How an attempt of an activity ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptEnd {
    Completed,
    Failed,
    Canceled,
    TimedOut(TimeoutType),
}

/// What became of a time at which a schedule was due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionResult {
    Started,
    /// The start of the workflow was refused.
    Refused,
    /// The time was longer ago than the catch-up window.
    Missed,
    /// An earlier action still ran.
    Skipped,
    /// The buffer was full.
    Overrun,
}
