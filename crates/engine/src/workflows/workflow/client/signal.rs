//! SignalWorkflowExecution (docs/reference/behaviour.md#signals).

use proto::temporal::api::common::v1::{Link, WorkflowExecution};
use proto::temporal::api::history::v1::WorkflowExecutionSignaledEventAttributes;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::SignalWorkflowExecutionRequest;

use crate::machine::Reply;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::step::{Extras, Step};
use crate::workflows::workflow::update::CLOSING;

pub(crate) fn signal(
    step: &mut Step<'_>,
    request: SignalWorkflowExecutionRequest,
) -> Result<Reply, Rejection> {
    let seen = step.state.request_ids.get(request.request_id.as_str());
    // A start with the same id is a different request.
    if seen.is_some_and(|seen| seen.signaled) {
        // A repeated request gets the same answer as the first, even if the run has closed.
        return Ok(Reply::Signaled);
    }
    admit(step)?;
    let attributes = attributes(&request, None);
    record(step, attributes, request.links);
    Ok(Reply::Signaled)
}

/// Whether the run accepts one more signal from a client.
pub(crate) fn admit(step: &Step<'_>) -> Result<(), Rejection> {
    admit_any(step)?;
    if step.task_started() {
        step.env.check_memory()?;
    }
    Ok(())
}

/// Whether the run accepts one more signal, also from another workflow.
pub(crate) fn admit_any(step: &Step<'_>) -> Result<(), Rejection> {
    let state = &*step.state;
    if !state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    if state.is_closing() {
        return Err(Rejection::BusyWorkflow(CLOSING.to_owned()));
    }
    let taken = state.core.signal_count + state.core.buffered_signals;
    if taken >= step.env.limits.signals_per_execution_max {
        return Err(Rejection::invalid("exceeded workflow execution limit for signal events"));
    }
    Ok(())
}

pub(crate) fn attributes(
    request: &SignalWorkflowExecutionRequest,
    from: Option<WorkflowExecution>,
) -> WorkflowExecutionSignaledEventAttributes {
    WorkflowExecutionSignaledEventAttributes {
        signal_name: request.signal_name.clone(),
        input: request.input.clone(),
        identity: request.identity.clone(),
        header: request.header.clone(),
        external_workflow_execution: from,
        request_id: request.request_id.clone(),
        ..WorkflowExecutionSignaledEventAttributes::default()
    }
}

/// Records a signal. A workflow task follows, unless the run's first task is delayed.
pub(crate) fn record(
    step: &mut Step<'_>,
    attributes: WorkflowExecutionSignaledEventAttributes,
    links: Vec<Link>,
) {
    step.external(
        Attributes::WorkflowExecutionSignaledEventAttributes(attributes),
        Extras { links, ..Extras::default() },
    );
    step.enforce_buffer_limits();
    step.ensure_workflow_task();
}
