//! Requests to the handler: to start the operation, and to cancel it.

use proto::temporal::api::common::v1::link::NexusOperation as OperationLink;
use proto::temporal::api::enums::v1::{NexusOperationExecutionStatus as Status, TimeoutType};
use proto::temporal::api::failure::v1::Failure;

use super::record::{CancelEnded, ChangeKind, Closed};
use super::state::State;
use super::step::Step;
use crate::machine::{Kind, NexusCall};
use crate::values::time::Timestamp;
use crate::workflows::nexus::asking::{
    Caller, REQUEST_TIME_MIN, time_to_cancel, time_to_start, timeout_failure, to_cancel, to_start,
};
use crate::workflows::nexus::callback::CallbackToken;
use crate::workflows::nexus::link;

/// Sends a start request, or ends the operation if too little time is left for one.
pub(super) fn send_start_request(step: &mut Step<'_>) {
    match start_request(step.state, step.now.time) {
        Ok(call) => step.call(call),
        Err(timeout) => time_out(step, timeout, true),
    }
}

/// The start request, or the timeout that leaves no time for it.
pub(super) fn start_request(state: &mut State, now: Timestamp) -> Result<NexusCall, TimeoutType> {
    match time_to_start(&state.operation, now) {
        (left, timeout) if left < REQUEST_TIME_MIN => return Err(timeout),
        _ => {}
    }
    let call = to_start(0, &state.operation, caller(state), now);
    state.operation.start.under_way = true;
    Ok(call)
}

/// Sends a cancel request, if a client has asked for it and the operation is started.
pub(super) fn send_cancel_request(step: &mut Step<'_>) {
    let now = step.time();
    let operation = &mut step.state.operation;
    let (left, timeout) = time_to_cancel(operation, now);
    let Some(cancellation) = operation.cancellation.as_mut().filter(|c| c.is_pending()) else {
        return;
    };
    if left < REQUEST_TIME_MIN {
        let text = "operation timed out before cancellation could be delivered";
        cancel_ended(step, Some(timeout_failure(text, timeout)));
        return;
    }
    cancellation.asking.under_way = true;
    let attempt = cancellation.asking.attempt;
    let call = to_cancel(0, operation, attempt, now);
    step.call(call);
}

/// Records that the handler accepted a cancel request, or refused it for good.
pub(super) fn cancel_ended(step: &mut Step<'_>, failure: Option<Failure>) {
    step.change(ChangeKind::CancelEnded(Box::new(CancelEnded { failure })));
}

/// Records a timeout. `of_attempt` is set if no time was left for another start request.
pub(super) fn time_out(step: &mut Step<'_>, timeout: TimeoutType, of_attempt: bool) {
    step.close(Closed {
        status: Status::TimedOut as i32,
        failure: Some(timeout_failure("operation timed out", timeout)),
        of_attempt,
        ..Closed::default()
    });
}

/// What the handler learns about the caller.
fn caller(state: &State) -> Caller {
    let token = CallbackToken {
        namespace_id: state.namespace_id.to_string(),
        workflow_id: state.operation_id.to_string(),
        run_id: state.run_id.to_string(),
        scheduled_event_id: 0,
        request_id: state.operation.scheduled.request_id.clone(),
        kind: Kind::NexusOperation.number().into(),
    };
    let from = OperationLink {
        namespace: state.core.namespace.clone(),
        operation_id: token.workflow_id.clone(),
        run_id: token.run_id.clone(),
    };
    Caller { token, link: link::operation_to_nexus(&from) }
}
