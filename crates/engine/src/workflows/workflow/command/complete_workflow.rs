//! COMPLETE_WORKFLOW_EXECUTION. A cron chain continues with its next run.

use proto::temporal::api::command::v1::CompleteWorkflowExecutionCommandAttributes;
use proto::temporal::api::enums::v1::WorkflowTaskFailedCause as Cause;
use proto::temporal::api::history::v1::WorkflowExecutionCompletedEventAttributes;

use super::{BadCommand, Context, check_blob, refuse_unhandled, size};
use crate::workflows::workflow::chain;
use crate::workflows::workflow::step::{Extras, Step};

pub(super) fn carry_out(
    step: &mut Step<'_>,
    context: &Context,
    attributes: Option<CompleteWorkflowExecutionCommandAttributes>,
    extras: Extras,
) -> Result<(), BadCommand> {
    refuse_unhandled(context)?;
    let Some(a) = attributes else {
        return Err(BadCommand::new(
            Cause::BadCompleteWorkflowExecutionAttributes,
            "CompleteWorkflowExecutionCommandAttributes is not set on CompleteWorkflowExecutionCommand.",
        ));
    };
    // Temporal's server reports this error with an activity's cause, and so does this one
    // (docs/reference/behaviour.md#commands-that-fail-the-task).
    check_blob(
        step,
        Cause::BadScheduleActivityAttributes,
        size(a.result.as_ref()),
        "CompleteWorkflowExecutionCommandAttributes.Result",
    )?;
    let next = chain::next_cron(step);
    let new_execution_run_id = next.as_ref().map_or_else(String::new, |n| n.run_id.to_string());
    let result = a.result.clone();
    step.write_with(
        WorkflowExecutionCompletedEventAttributes {
            result: a.result,
            workflow_task_completed_event_id: context.completed_event_id,
            new_execution_run_id,
        },
        extras,
    );
    if let Some(next) = next {
        chain::open_next(step, next, None, result);
    }
    Ok(())
}
