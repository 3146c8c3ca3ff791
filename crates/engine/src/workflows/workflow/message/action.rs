//! A run that is a schedule's action: the schedule may want it to end.

use crate::machine::StopAction;
use crate::workflows::workflow::client::{request_cancel, terminate};
use crate::workflows::workflow::input::RequestCancel;
use crate::workflows::workflow::step::Step;

/// Ends the run, because the schedule's overlap policy wants the chain to end. A newer chain with this id stays.
pub(super) fn stop(step: &mut Step<'_>, wish: StopAction) {
    let other = step.state.first_execution_run_id() != wish.first_execution_run_id;
    if other || !step.state.is_open() {
        return;
    }
    if wish.terminate {
        terminate::record(step, wish.reason, None, wish.identity, Vec::new());
    } else if !step.state.core.cancel_requested {
        let request = RequestCancel {
            reason: wish.reason,
            identity: wish.identity,
            request_id: wish.request_id,
            ..RequestCancel::default()
        };
        request_cancel::record(step, request, None);
    }
}
