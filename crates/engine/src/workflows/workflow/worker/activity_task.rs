//! What the reports on an activity share: they find the activity and close it (docs/reference/behaviour.md#activity-events).

use prost::Message;
use proto::temporal::api::common::v1::{Payloads, WorkerVersionStamp};
use proto::temporal::api::history::v1::ActivityTaskStartedEventAttributes;
use proto::temporal::api::history::v1::history_event::Attributes;

use crate::machine::ActivityTarget;
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::state::State;
use crate::workflows::workflow::step::{Extras, Step};

/// The pending activity that a report is about. A report by id also finds an activity that no worker has yet.
pub(crate) fn resolve(state: &State, target: &ActivityTarget) -> Result<EventId, Rejection> {
    if !state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    match target {
        ActivityTarget::Token(token) => {
            let held = state.activities.get(&token.scheduled_event_id).is_some_and(|activity| {
                !activity.closing
                    && activity.attempt == token.attempt
                    && activity.started.as_ref().is_some_and(|s| s.time.0 == token.started_time)
            });
            if held { Ok(token.scheduled_event_id) } else { Err(Rejection::ActivityTaskNotFound) }
        }
        ActivityTarget::Id(activity_id) => state
            .activity_ids
            .get(activity_id.as_str())
            .map(|found| found.0)
            .filter(|id| state.activities.get(id).is_some_and(|activity| !activity.closing))
            .ok_or_else(|| Rejection::ActivityNotFound { activity_id: activity_id.clone() }),
    }
}

/// As [`resolve`], for reports that need an attempt that a worker has.
pub(crate) fn resolve_started(
    state: &State,
    target: &ActivityTarget,
) -> Result<EventId, Rejection> {
    let id = resolve(state, target)?;
    let started = state.activities.get(&id).is_some_and(|activity| activity.started.is_some());
    if started { Ok(id) } else { Err(Rejection::ActivityTaskNotFound) }
}

/// Whether the run has room for an activity's new progress, which replaces the old.
pub(crate) fn has_room_for(step: &Step<'_>, id: EventId, details: &Payloads) -> bool {
    let activity = step.state.activities.get(&id);
    let before = activity.and_then(|activity| activity.heartbeat_details.as_deref());
    let (size, before) = (details.encoded_len(), before.map_or(0, Message::encoded_len));
    size <= before || step.has_room_for(size - before)
}

/// Records the start of the last attempt, which history shows only now, together with the close. An activity that no
/// worker had has no start. Returns the event's id, or 0 when there is none or while it is buffered.
///
/// Like Temporal's server, it shows the build of the worker that ends the attempt.
pub(crate) fn record_started(
    step: &mut Step<'_>,
    id: EventId,
    worker_version: Option<WorkerVersionStamp>,
) -> EventId {
    let Some(activity) = step.state.activities.get(&id) else {
        return 0;
    };
    let Some(started) = activity.started.clone() else {
        return 0;
    };
    let attributes = ActivityTaskStartedEventAttributes {
        scheduled_event_id: id,
        identity: (*started.identity).to_owned(),
        request_id: (*started.request_id).to_owned(),
        attempt: activity.attempt,
        last_failure: activity.last_failure.as_deref().cloned(),
        worker_version,
        ..ActivityTaskStartedEventAttributes::default()
    };
    step.external_at(
        Attributes::ActivityTaskStartedEventAttributes(attributes),
        Extras::default(),
        started.time,
    )
}

/// Records the close. A workflow task follows.
pub(crate) fn record_close(step: &mut Step<'_>, attributes: impl Into<Attributes>) {
    step.external(attributes, Extras::default());
    step.enforce_buffer_limits();
    step.ensure_workflow_task();
}
