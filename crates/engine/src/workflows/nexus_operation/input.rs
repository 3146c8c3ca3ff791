//! The inputs of a standalone Nexus operation, one for each verb.

use proto::temporal::api::workflowservice::v1::RequestCancelNexusOperationExecutionRequest;

use crate::machine::{ClientRequest, NexusAnswer, NexusCompletion};

#[derive(Clone, Debug)]
pub enum Input {
    /// The handler's answer to a start request. The number counts the attempts before it.
    StartAnswered(i32, Box<NexusAnswer>),
    /// The handler's answer to a cancel request. The number counts the attempts before it.
    CancelAnswered(i32, Box<NexusAnswer>),
    /// The result, from the callback that the handler got.
    Completed(Box<NexusCompletion>),
    RequestCancel(Box<RequestCancelNexusOperationExecutionRequest>),
    Terminate(ClientRequest),
    Delete,
    /// A deadline may have passed.
    Deadline,
}
