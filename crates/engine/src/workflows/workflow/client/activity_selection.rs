//! Selects the pending activities that an operator's request is about, and decides when waiting ones continue.

use std::time::Duration;

use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::workflow::state::State;
use crate::workflows::workflow::step::Step;

/// How the operator names the activities.
pub(super) enum Selection<'a> {
    /// The activity with this id.
    Id(&'a str),
    /// All activities of this type.
    Type(&'a str),
    All,
}

/// The selected activities.
pub(super) fn select(state: &State, selection: &Selection<'_>) -> Result<Vec<EventId>, Rejection> {
    if !state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    let pending = state.activities.iter().filter(|(_, a)| !a.closing);
    let meant = pending.filter(|(_, activity)| match selection {
        Selection::Id(id) => activity.scheduled.activity_id == *id,
        Selection::Type(name) => activity.type_name() == *name,
        Selection::All => true,
    });
    let ids: Vec<EventId> = meant.map(|(id, _)| *id).collect();
    if ids.is_empty() {
        return Err(Rejection::NotFound(
            "Can't find pending activity with such ID. Invalid activityID or activity already completed"
                .to_owned(),
        ));
    }
    Ok(ids)
}

/// Now, or a random time within the jitter, so that many activities do not continue at the same moment.
pub(super) fn go_on_at(step: &mut Step<'_>, jitter: Duration) -> Timestamp {
    if jitter.is_zero() {
        return step.time();
    }
    let offset = jitter.mul_f64(step.now.fraction());
    step.time().after(offset)
}

/// Offers an activity to workers if it is ready.
pub(super) fn offer_if_ready(step: &mut Step<'_>, id: EventId) {
    let now = step.time();
    let activity = step.state.activities.get(&id);
    if activity.is_some_and(|a| a.may_start() && !a.offered && a.scheduled_time <= now) {
        step.offer_activity(id);
    }
}
