//! The result of an operation that the handler has started. It comes through the callback that the handler got: from
//! another execution, or over HTTP. A repeated result is accepted, and changes nothing.

use proto::temporal::api::enums::v1::NexusOperationExecutionStatus as Status;

use super::answered::end;
use super::record::{ChangeKind, Started};
use super::step::Step;
use crate::machine::{NexusCompletion, NexusOutcome};
use crate::values::rejection::Rejection;

pub(super) fn completed(step: &mut Step<'_>, completion: NexusCompletion) -> Result<(), Rejection> {
    let state = &step.state;
    if state.operation.scheduled.request_id != completion.request_id {
        return Err(Rejection::NotFound("operation not found".to_owned()));
    }
    match state.status() {
        Status::Running => {}
        Status::Completed | Status::Failed | Status::Canceled => return Ok(()),
        _ => {
            return Err(Rejection::NotFound("operation already completed".to_owned()));
        }
    }
    let too_large = matches!(&completion.outcome, NexusOutcome::Succeeded(Some(payload))
        if prost::Message::encoded_len(payload) > step.env.limits.blob_size_error);
    if too_large {
        return Err(Rejection::invalid("result exceeds size limit"));
    }
    // The result arrived before the answer to the start request, and contains the same information.
    if state.operation.started.is_none() {
        let time = completion.start_time.unwrap_or_else(|| step.time().0);
        step.change(ChangeKind::Started(Started {
            token: completion.operation_token,
            links: completion.links,
            time,
        }));
    }
    end(step, completion.outcome, Vec::new(), false);
    Ok(())
}
