//! The answers to callers.

use std::collections::BTreeMap;
use std::sync::Arc;

use proto::steadfast::api::v1::AppendStreamResponse;
use proto::temporal::api::activity::v1::ActivityOptions;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::protocol::v1::Message as ProtocolMessage;
use proto::temporal::api::query::v1::WorkflowQueryResult;
use proto::temporal::api::update::v1::Outcome;
use proto::temporal::api::workflow::v1::WorkflowExecutionOptions;
use proto::temporal::api::workflowservice::v1::PollActivityTaskQueueResponse;
use uuid::Uuid;

use super::token::WorkflowTaskToken;
use super::{FunctionCall, MessageAnswer};
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

#[derive(Debug)]
pub enum Reply {
    Done,
    Signaled,
    /// The present stage of an update.
    Update(UpdateStage),
    WorkflowTask(Box<WorkflowTask>),
    ActivityTask(Box<PollActivityTaskQueueResponse>),
    WorkflowTaskCompleted(Box<WorkflowTaskCompletedReply>),
    Heartbeat {
        /// The activity should stop.
        cancel_requested: bool,
        /// The activity is paused. The worker may finish the attempt or give up.
        activity_paused: bool,
        /// After this attempt, the activity begins again with its first attempt.
        activity_reset: bool,
    },
    /// The new options of an activity.
    ActivityOptions(Box<ActivityOptions>),
    /// The new options of a run. If they have changed, also the time of the change.
    WorkflowOptions(Box<WorkflowExecutionOptions>, Option<Timestamp>),
    ActivityTaskFailed,
    FunctionCall(Box<FunctionCall>),
    MessageAnswer(MessageAnswer),
    Appended(Box<AppendStreamResponse>),
}

impl Reply {
    /// The workflow task for the caller, to which the server adds the history.
    pub fn workflow_task(&mut self) -> Option<&mut WorkflowTask> {
        match self {
            Self::WorkflowTask(task) => Some(task),
            Self::WorkflowTaskCompleted(completed) => completed.workflow_task.as_mut(),
            _ => None,
        }
    }

    /// The answer to a query that the worker got with a workflow task, if it has completed the task.
    pub fn take_query_result(&mut self, query_id: &str) -> Option<WorkflowQueryResult> {
        match self {
            Self::WorkflowTaskCompleted(completed) => completed.query_results.remove(query_id),
            _ => None,
        }
    }
}

/// The content of the answer to RespondWorkflowTaskCompleted.
#[derive(Debug, Default)]
pub struct WorkflowTaskCompletedReply {
    /// The worker's answers to queries, by query id.
    pub query_results: BTreeMap<String, WorkflowQueryResult>,
    /// The next workflow task, if the worker wants it with this answer.
    pub workflow_task: Option<WorkflowTask>,
    /// Activity tasks, if the worker wants them with this answer.
    pub activity_tasks: Vec<PollActivityTaskQueueResponse>,
    /// Whether a new workflow task is scheduled, or the run is closed.
    pub workflow_task_follows: bool,
    /// Set if the task had no result and left no events. The worker must go back to this started event.
    pub reset_history_event_id: EventId,
}

/// A started workflow task: the content of the poll response, without stored history and queries.
#[derive(Clone, Debug)]
pub struct WorkflowTask {
    pub token: WorkflowTaskToken,
    pub workflow_type: String,
    /// The started event of the last completed workflow task; 0 if there is none.
    pub previous_started_event_id: EventId,
    pub started_event_id: EventId,
    pub attempt: i32,
    pub scheduled_time: Timestamp,
    pub started_time: Timestamp,
    /// The normal task queue of the run.
    pub task_queue: Arc<str>,
    /// The worker needs the stored events from this one ...
    pub history_from: EventId,
    /// ... up to this one. If it is less than `history_from`, the worker needs none.
    pub history_to: EventId,
    /// Events after the stored ones: the scheduled event of a transient task, and the started event.
    pub unstored: Vec<HistoryEvent>,
    /// Updates that the workflow must accept or reject.
    pub messages: Vec<ProtocolMessage>,
}

/// The stage of an update.
#[derive(Clone, Debug, PartialEq)]
pub enum UpdateStage {
    /// It waits for the workflow to accept or reject it.
    Admitted,
    /// The workflow has accepted it.
    Accepted,
    /// This event has the outcome.
    CompletedAt(EventId),
    /// The outcome of an update that was completed or rejected now, or that its run did not complete.
    Completed(Box<Outcome>),
    /// An earlier run of the workflow has completed it.
    CompletedIn(Uuid),
    /// A reset ended its run before its outcome. If the current run of the chain has it, it goes on there. The text is the id
    /// of the chain's first run.
    Reset(Arc<str>),
    /// The workflow will never accept it.
    Aborted(Rejection),
}

/// An update has reached another stage.
#[derive(Clone, Debug, PartialEq)]
pub struct UpdateNews {
    /// The client's id for it.
    pub update_id: Arc<str>,
    pub stage: UpdateStage,
}
