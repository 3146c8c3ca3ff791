//! TerminateNexusOperationExecution. The handler is not told.

use proto::temporal::api::enums::v1::NexusOperationExecutionStatus as Status;

use crate::machine::{ClientRequest, ExecutionState};
use crate::values::rejection::Rejection;
use crate::workflows::nexus_operation::record::Closed;
use crate::workflows::nexus_operation::step::Step;

pub(in crate::workflows::nexus_operation) fn terminate(
    step: &mut Step<'_>,
    request: ClientRequest,
) -> Result<(), Rejection> {
    let status = step.state.status();
    let before = &*step.state.core.terminate_request_id;
    let before = (status == Status::Terminated).then_some(before);
    if let Some(failure) = request.termination(status, step.state.is_open(), before)? {
        step.close(Closed {
            status: Status::Terminated as i32,
            failure: Some(failure),
            request_id: request.request_id,
            ..Closed::default()
        });
    }
    Ok(())
}
