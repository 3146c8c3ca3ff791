//! CANCEL_TIMER.

use proto::temporal::api::command::v1::CancelTimerCommandAttributes;
use proto::temporal::api::enums::v1::WorkflowTaskFailedCause as Cause;
use proto::temporal::api::history::v1::TimerCanceledEventAttributes;

use super::{BadCommand, Context};
use crate::workflows::workflow::record::ChangeKind;
use crate::workflows::workflow::step::{Extras, Step};

pub(super) fn carry_out(
    step: &mut Step<'_>,
    context: &Context,
    attributes: Option<CancelTimerCommandAttributes>,
    extras: Extras,
) -> Result<(), BadCommand> {
    let bad = |message: String| BadCommand::new(Cause::BadCancelTimerAttributes, message);
    let Some(a) = attributes else {
        return Err(bad("CancelTimerCommandAttributes is not set on CancelTimerCommand.".into()));
    };
    if a.timer_id.is_empty() {
        return Err(bad("TimerId is not set on CancelTimerCommand.".into()));
    }
    let Some(timer) = step.state.timers.get(a.timer_id.as_str()).copied() else {
        return Err(bad(format!(
            "invalid history builder state for action: add-timer-canceled-event, TimerID: {}",
            a.timer_id
        )));
    };
    if timer.fires_at.is_none() {
        // The timer fired while the worker decided to cancel it. The firing is taken back (docs/reference/behaviour.md#commands).
        step.change(ChangeKind::BufferedTimerDropped(a.timer_id.clone()));
    }
    step.write_with(
        TimerCanceledEventAttributes {
            timer_id: a.timer_id,
            started_event_id: timer.started_event_id,
            workflow_task_completed_event_id: context.completed_event_id,
            identity: context.identity.clone(),
        },
        extras,
    );
    Ok(())
}
