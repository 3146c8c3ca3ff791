//! The event of a cancel request, whoever has asked: a client, a workflow, a schedule, or an earlier run of the chain.

use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::WorkflowExecutionCancelRequestedEventAttributes;

use super::input::RequestCancel;
use super::step::{Extras, Step};
use crate::values::ids::EventId;

/// Writes the request into the history, and leaves the workflow task to the caller.
pub(crate) fn write(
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
}
