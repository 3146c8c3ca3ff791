//! PauseWorkflowExecution (docs/reference/behaviour.md#pausing-workflows): the run accepts requests, but gives no tasks to
//! workers. A worker may complete the workflow task that it has.

use proto::temporal::api::enums::v1::WorkflowTaskFailedCause as Cause;
use proto::temporal::api::history::v1::{
    WorkflowExecutionPausedEventAttributes, WorkflowTaskFailedEventAttributes,
};
use proto::temporal::api::workflowservice::v1::PauseWorkflowExecutionRequest;

use crate::machine::Reply;
use crate::machine::failure::SERVER_IDENTITY;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::started_task;
use crate::workflows::workflow::step::{Extras, Step};

pub(crate) fn pause(
    step: &mut Step<'_>,
    request: PauseWorkflowExecutionRequest,
) -> Result<Reply, Rejection> {
    if !step.state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    if step.state.took_pause_request(&request.request_id, 0, false) {
        return Ok(Reply::Done);
    }
    if step.state.is_paused() {
        let message = "workflow is already paused.".to_owned();
        return Err(Rejection::FailedPrecondition(message));
    }
    step.flush_leftovers();
    step.write_speculative_task();
    fail_waiting_task(step);
    step.external(
        WorkflowExecutionPausedEventAttributes {
            identity: request.identity,
            reason: request.reason,
            request_id: request.request_id,
        },
        Extras::default(),
    );
    Ok(Reply::Done)
}

/// Takes back a workflow task that no worker has yet. A transient task leaves no event.
fn fail_waiting_task(step: &mut Step<'_>) {
    let task = step.state.core.workflow_task.as_ref();
    let waiting = task.filter(|task| task.started.is_none() && !task.is_transient());
    let Some(scheduled_event_id) = waiting.map(|task| task.scheduled_event_id) else {
        return;
    };
    let started_event_id = started_task::record_without_worker(step, scheduled_event_id);
    step.write(WorkflowTaskFailedEventAttributes {
        scheduled_event_id,
        started_event_id,
        cause: Cause::WorkflowPauseRequestedBeforeTaskStarted as i32,
        identity: SERVER_IDENTITY.to_owned(),
        ..WorkflowTaskFailedEventAttributes::default()
    });
}
