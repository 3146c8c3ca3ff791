//! RespondActivityTaskCompleted and its by-id form (docs/reference/behaviour.md#activity-events).

use prost::Message;
use proto::temporal::api::history::v1::ActivityTaskCompletedEventAttributes;

use super::{activity_task, activity_task_failed};
use crate::machine::failure::server_failure;
use crate::machine::{ActivityFailed, ActivityTarget, AttemptEnd, Reply};
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::input::ActivityCompleted;
use crate::workflows::workflow::record::{ActivityStarted, ChangeKind};
use crate::workflows::workflow::step::Step;

pub(crate) fn complete(
    step: &mut Step<'_>,
    target: &ActivityTarget,
    completed: ActivityCompleted,
) -> Result<Reply, Rejection> {
    let ActivityCompleted { result, identity, worker_version } = completed;
    let id = activity_task::resolve(step.state, target)?;
    if result.as_ref().map_or(0, Message::encoded_len) > step.env.limits.blob_size_error {
        ensure_started(step, id, &identity);
        let failed = ActivityFailed {
            failure: Some(server_failure("Complete result exceeds size limit.", true)),
            last_heartbeat_details: None,
            identity,
            worker_version,
        };
        activity_task_failed::record(step, id, failed);
        return Ok(Reply::Done);
    }
    step.observe_last_attempt(id, AttemptEnd::Completed);
    step.observe_worker(id, &identity, true);
    ensure_started(step, id, &identity);
    let started_event_id = activity_task::record_started(step, id, worker_version);
    activity_task::record_close(
        step,
        ActivityTaskCompletedEventAttributes {
            result,
            scheduled_event_id: id,
            started_event_id,
            identity,
            worker_version: None,
        },
    );
    Ok(Reply::Done)
}

/// A caller can complete an activity by id before a worker has it. The SDKs refuse a history in which it ends without a start.
fn ensure_started(step: &mut Step<'_>, id: EventId, identity: &str) {
    if step.state.activities.get(&id).is_some_and(|activity| activity.started.is_none()) {
        let started = ActivityStarted {
            scheduled_event_id: id,
            time: step.time().0,
            identity: identity.to_owned(),
            ..ActivityStarted::default()
        };
        step.change(ChangeKind::ActivityStarted(started));
    }
}
