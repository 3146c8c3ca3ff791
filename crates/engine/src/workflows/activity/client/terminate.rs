//! TerminateActivityExecution.

use proto::temporal::api::enums::v1::ActivityExecutionStatus;

use crate::machine::{ClientRequest, Reply};
use crate::values::rejection::Rejection;
use crate::workflows::activity::record::Closed;
use crate::workflows::activity::state::Status;
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn terminate(
    step: &mut Step<'_>,
    request: ClientRequest,
) -> Result<Reply, Rejection> {
    let status = step.state.status();
    let before = &*step.state.core.terminate_request_id;
    let before = (status == Status::Terminated).then_some(before);
    if let Some(failure) = request.termination(status, status.is_open(), before)? {
        step.close(Closed {
            status: ActivityExecutionStatus::Terminated as i32,
            failure: Some(failure),
            request_id: request.request_id,
            ..Closed::default()
        });
    }
    Ok(Reply::Done)
}
