//! The inputs of a standalone activity, one for each verb.

use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::workflowservice::v1::{
    PauseActivityExecutionRequest, RequestCancelActivityExecutionRequest,
    ResetActivityExecutionRequest, UnpauseActivityExecutionRequest,
    UpdateActivityExecutionOptionsRequest,
};

use crate::machine::{
    ActivityFailed, ActivityTarget, CallbackAnswer, ClientRequest, MessageAnswer, StartActivityTask,
};

#[derive(Clone, Debug)]
pub enum Input {
    /// A poller claims the offered attempt. `scheduled_event_id` is the stamp of the offer.
    StartActivityTask(StartActivityTask),
    /// RecordActivityTaskHeartbeat, by token or by id: details, identity.
    Heartbeat(ActivityTarget, Option<Payloads>, String),
    /// RespondActivityTaskCompleted, by token or by id: result, identity.
    Completed(ActivityTarget, Option<Payloads>, String),
    /// RespondActivityTaskFailed, by token or by id.
    Failed(ActivityTarget, Box<ActivityFailed>),
    /// RespondActivityTaskCanceled, by token or by id: details, identity.
    Canceled(ActivityTarget, Option<Payloads>, String),
    RequestCancel(Box<RequestCancelActivityExecutionRequest>),
    Terminate(ClientRequest),
    Delete,
    Pause(Box<PauseActivityExecutionRequest>),
    Unpause(Box<UnpauseActivityExecutionRequest>),
    Reset(Box<ResetActivityExecutionRequest>),
    /// A reset that is refused while an attempt runs.
    Retry(Box<ResetActivityExecutionRequest>),
    UpdateOptions(Box<UpdateActivityExecutionOptionsRequest>),
    /// The answer of an external address to a callback: the callback's index, the attempts before this one, the answer.
    CallbackAnswered(u64, i32, CallbackAnswer),
    /// The answer of another execution to a callback.
    MessageAnswered(u64, MessageAnswer),
    /// A deadline may have passed.
    Deadline,
}
