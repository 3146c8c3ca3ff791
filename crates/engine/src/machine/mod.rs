//! Types and rules that the machines share: messages between executions, replies, effects, and the steps and journals
//! of kinds without a history. No code here knows a machine. Other crates use the types through [`crate::execution`].
//!
//! May use `search`, `routing` and `values`.

pub(crate) mod activity_options;
mod activity_task;
mod attempts;
mod call;
mod client_request;
mod effect;
pub(crate) mod failure;
mod function_call;
mod index_row;
mod job;
mod journal;
mod kind;
mod long_poll;
mod loss;
mod message;
mod observation;
mod reply;
mod start;
mod state;
mod step;
pub mod token;
mod workflow_target;

pub use activity_task::{ActivityFailed, ActivityTarget, StartActivityTask};
pub(crate) use attempts::Attempts;
pub use attempts::AttemptsCursor;
pub use call::{
    CallbackAnswer, CallbackAttempted, CallbackCall, CancelCommand, NexusAnswer,
    NexusAttemptFailed, NexusCall, NexusCompletion, NexusOutcome, OutsideCall,
};
pub use client_request::{Attached, ClientRequest};
pub use effect::{ActivityTaskOffer, Effect, Priority, WorkflowTaskOffer};
pub use failure::truncated;
pub use function_call::{AppCall, Endpoint, Fetch, FunctionCall, FunctionOffer};
pub use index_row::IndexRow;
pub(crate) use index_row::typed_attributes;
pub(crate) use job::json_payloads;
pub use job::set_of;
pub use journal::JournalError;
pub(crate) use journal::{Journaled, Record, known, level_of, load, snapshot, understood};
pub use kind::{Kind, missing};
pub(crate) use long_poll::long_poll_token;
pub use long_poll::records_seen;
pub use loss::{Loss, LostInput};
pub use message::{
    ActionClosed, AddressedMessage, ChildAwaits, ChildClosed, Inherited, JobNews, JobNewsKind,
    JobRequest, Message, MessageAnswer, Origin, RequestCancelExternal, Sender, SignalExternal,
    StartChild, StartScheduled, StopAction, ToChild, Watcher,
};
pub use observation::{
    ActionResult, ActivityNames, AttemptEnd, Observation, WorkflowNames, WorkflowTaskFailure,
};
pub use proto::{job_queue, task_queue_of};
pub use reply::{Reply, UpdateNews, UpdateStage, WorkflowTask, WorkflowTaskCompletedReply};
pub(crate) use start::{Admission, CurrentRun, StartOutcome};
pub use start::{OpenedRun, StartedRun};
pub use state::{ExecutionState, Identity};
pub(crate) use state::{STATE_BYTES, STUCK_AFTER};
pub(crate) use step::{Machine, Step, Transition, handle, name_of};
pub(crate) use workflow_target::WorkflowTarget;
