//! RespondActivityTaskCanceled and its by-id form (docs/reference/behaviour.md#activity-cancellation).

use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::history::v1::ActivityTaskCanceledEventAttributes;

use super::activity_task;
use crate::machine::{ActivityTarget, AttemptEnd, Reply};
use crate::values::rejection::Rejection;
use crate::workflows::workflow::step::Step;

pub(crate) fn cancel(
    step: &mut Step<'_>,
    target: &ActivityTarget,
    details: Option<Payloads>,
    identity: String,
) -> Result<Reply, Rejection> {
    let id = activity_task::resolve_started(step.state, target)?;
    let requested = step.state.activities.get(&id).map_or(0, |a| a.cancel_requested_event_id);
    if requested == 0 {
        return Err(Rejection::invalid(
            "unable to mark activity as canceled without activity being request canceled first",
        ));
    }
    step.observe_last_attempt(id, AttemptEnd::Canceled);
    let started_event_id = activity_task::record_started(step, id, None);
    activity_task::record_close(
        step,
        ActivityTaskCanceledEventAttributes {
            details,
            latest_cancel_requested_event_id: requested,
            scheduled_event_id: id,
            started_event_id,
            identity,
            worker_version: None,
        },
    );
    Ok(Reply::Done)
}
