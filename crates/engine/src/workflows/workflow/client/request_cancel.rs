//! RequestCancelWorkflowExecution (docs/reference/behaviour.md#cancel-terminate-delete): recorded once. A repeated request, and
//! one for a closed run, succeed without effect.

use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::WorkflowExecutionCancelRequestedEventAttributes;

use super::terminate::check_chain;
use crate::machine::Reply;
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::input::RequestCancel;
use crate::workflows::workflow::state::FirstTask;
use crate::workflows::workflow::step::{Extras, Step};

pub(crate) fn request_cancel(
    step: &mut Step<'_>,
    request: RequestCancel,
) -> Result<Reply, Rejection> {
    check_chain(step, &request.first_execution_run_id)?;
    if step.state.is_open() && !step.state.core.cancel_requested {
        record(step, request, None);
    }
    Ok(Reply::Done)
}

/// Records the request. It ends the delay of a first task, because the workflow must be able to clean up.
pub(crate) fn record(
    step: &mut Step<'_>,
    request: RequestCancel,
    from: Option<(EventId, WorkflowExecution)>,
) {
    let (initiated, execution) = from.map_or((0, None), |(id, execution)| (id, Some(execution)));
    step.external(
        WorkflowExecutionCancelRequestedEventAttributes {
            cause: request.reason,
            external_initiated_event_id: initiated,
            external_workflow_execution: execution,
            identity: request.identity,
        },
        Extras { links: request.links, ..Extras::default() },
    );
    if matches!(step.state.core.first_task, FirstTask::Delayed(_)) {
        step.schedule_workflow_task();
    } else {
        step.ensure_workflow_task();
    }
}
