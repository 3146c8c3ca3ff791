//! ResetStickyTaskQueue: the run goes back to its normal queue (docs/reference/behaviour.md#sticky-queues).

use crate::machine::Reply;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::step::Step;

pub(crate) fn reset_sticky(step: &mut Step<'_>) -> Result<Reply, Rejection> {
    if !step.state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    if step.state.core.sticky.is_some() {
        step.clear_sticky();
        // The worker of the sticky queue cannot have the task that waits there any more.
        step.offer_workflow_task_again();
    }
    Ok(Reply::Done)
}
