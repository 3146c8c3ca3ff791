//! What becomes due with time: a request, or one of the three timeouts.

use super::requests;
use super::step::Step;
use crate::machine::ExecutionState;
use crate::values::time::Timestamp;

/// Does one thing that is due, if there is any. The timeouts come first, because they end the operation.
pub(super) fn fire(step: &mut Step<'_>) {
    let now = step.time();
    let operation = &step.state.operation;
    if !step.state.is_open() {
        return;
    }
    if let Some(timeout) = operation.timed_out(now) {
        requests::time_out(step, timeout, false);
        return;
    }
    let is_due = |at: Option<Timestamp>| at.is_some_and(|at| at <= now);
    if operation.started.is_none() && is_due(operation.start.wanted()) {
        requests::send_start_request(step);
        return;
    }
    let cancellation = operation.cancellation.as_ref().filter(|c| c.is_pending());
    if cancellation.is_some_and(|c| is_due(c.asking.wanted())) {
        requests::send_cancel_request(step);
    }
}
