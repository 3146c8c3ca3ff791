//! TerminateWorkflowExecution (docs/reference/behaviour.md#cancel-terminate-delete).

use proto::temporal::api::common::v1::{Link, Payloads};
use proto::temporal::api::history::v1::WorkflowExecutionTerminatedEventAttributes;
use proto::temporal::api::workflowservice::v1::TerminateWorkflowExecutionRequest;

use crate::machine::Reply;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::close;
use crate::workflows::workflow::step::{Extras, Step};

pub(crate) fn terminate(
    step: &mut Step<'_>,
    request: TerminateWorkflowExecutionRequest,
) -> Result<Reply, Rejection> {
    check_chain(step, &request.first_execution_run_id)?;
    if !step.state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    let or = |text: String, default: &str| {
        if text.is_empty() { default.to_owned() } else { text }
    };
    record(
        step,
        or(request.reason, "terminated by user via frontend"),
        request.details,
        or(request.identity, "frontend-service"),
        request.links,
    );
    Ok(Reply::Done)
}

/// Checks that the run belongs to the chain that the caller names, if any (docs/reference/behaviour.md#cancel-terminate-delete).
pub(super) fn check_chain(step: &Step<'_>, first_execution_run_id: &str) -> Result<(), Rejection> {
    let ours = step.state.first_execution_run_id();
    if first_execution_run_id.is_empty() || first_execution_run_id == ours {
        return Ok(());
    }
    Err(Rejection::ChainNotFound)
}

/// Closes the run now. A started workflow task fails first. Buffered events are kept.
pub(crate) fn record(
    step: &mut Step<'_>,
    reason: String,
    details: Option<Payloads>,
    identity: String,
    links: Vec<Link>,
) {
    close::fail_started_task_for_close(step);
    step.write_with(
        WorkflowExecutionTerminatedEventAttributes { reason, details, identity },
        Extras { links, ..Extras::default() },
    );
}
