//! A schedule waits for the end of its action's whole chain. So its cancel request, unlike a client's, stays in the [`Watcher`] that
//! each run hands to the next one.

use proto::temporal::api::history::v1::WorkflowExecutionCancelRequestedEventAttributes;

use super::state::State;
use super::step::{Extras, Step};
use crate::machine::{StopAction, Watcher};

/// The request by which a schedule has canceled the chain of this run.
pub(crate) fn cancel_of(state: &State) -> Option<&StopAction> {
    state.core.start.watcher.as_ref()?.cancel.as_deref()
}

/// Records the request that a new run has inherited. It does not end the run's delay: a workflow that answers each request with
/// another run would spin.
pub(crate) fn repeat_cancel(step: &mut Step<'_>) {
    let inherited = cancel_of(step.state).filter(|_| !step.state.core.cancel_requested);
    let Some(request) = inherited else { return };
    let event = WorkflowExecutionCancelRequestedEventAttributes {
        cause: request.reason.clone(),
        identity: request.identity.clone(),
        ..WorkflowExecutionCancelRequestedEventAttributes::default()
    };
    step.external(event, Extras::default());
}

/// The watcher of the run that a reset of `base` opens. A request holds only as long as its chain is open.
pub(crate) fn watcher_after_reset(base: &State, current: Option<&State>) -> Option<Watcher> {
    let open = current.filter(|current| {
        current.is_open() && current.first_execution_run_id() == base.first_execution_run_id()
    });
    let cancel = open.and_then(cancel_of).cloned().map(Box::new);
    base.core.start.watcher.clone().map(|watcher| Watcher { cancel, ..watcher })
}
