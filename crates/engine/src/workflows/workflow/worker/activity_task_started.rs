//! A worker claims an activity task. The attempt is recorded before the worker gets it, so that no attempt is given out
//! twice (docs/internals/architecture.md#invariants).

use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::workflowservice::v1::PollActivityTaskQueueResponse;

use crate::machine::{Reply, StartActivityTask};
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::workflow::activity_token::task_token;
use crate::workflows::workflow::record::{ActivityStarted, ChangeKind};
use crate::workflows::workflow::state::State;
use crate::workflows::workflow::step::Step;
use crate::workflows::workflow::{priority, versioning};

pub(crate) fn start(step: &mut Step<'_>, claim: &StartActivityTask) -> Result<Reply, Rejection> {
    let id = claim.scheduled_event_id;
    let open = step.state.is_open();
    let Some(activity) = step.state.activities.get(&id).filter(|a| open && !a.closing) else {
        return Err(Rejection::TaskGone);
    };
    let stale = activity.attempt != claim.attempt || activity.stamp != claim.stamp;
    if stale || activity.scheduled_time > step.time() {
        return Err(Rejection::TaskGone);
    }
    if let Some(started) = &activity.started {
        // A claim that is delivered twice gets the same answer.
        if *started.request_id != claim.request_id {
            return Err(Rejection::TaskGone);
        }
    } else if activity.may_start() && !step.state.runs_as_job(id) {
        let offered = claim.directive.as_ref();
        match versioning::activity_task_for(step, claim.version.as_ref(), offered)? {
            versioning::Start::Now => {}
            versioning::Start::AfterTransition => return step.refuse(Rejection::TaskGone),
        }
        record(step, id, &claim.identity, &claim.request_id, &claim.control_queue);
    } else {
        return Err(Rejection::TaskGone);
    }
    let task = task(step.state, id).ok_or(Rejection::TaskGone)?;
    Ok(Reply::ActivityTask(Box::new(task)))
}

/// Starts an activity for the worker whose completion scheduled it.
pub(crate) fn eager(
    step: &mut Step<'_>,
    id: EventId,
    identity: &str,
    control_queue: &str,
) -> Option<PollActivityTaskQueueResponse> {
    // The same completion may have cancelled the activity.
    step.state.activities.get(&id).filter(|a| a.may_start())?;
    let request_id = step.now.uuid().to_string();
    record(step, id, identity, &request_id, control_queue);
    task(step.state, id)
}

pub(crate) fn record(
    step: &mut Step<'_>,
    id: EventId,
    identity: &str,
    request_id: &str,
    control_queue: &str,
) {
    let limits = step.env.limits;
    let takes_commands =
        limits.cancel_commands_enabled && control_queue.len() <= limits.id_length_max;
    step.change(ChangeKind::ActivityStarted(ActivityStarted {
        scheduled_event_id: id,
        time: step.time().0,
        identity: identity.to_owned(),
        request_id: request_id.to_owned(),
        control_queue: if takes_commands { control_queue.to_owned() } else { String::new() },
    }));
}

/// What the worker gets (docs/reference/behaviour.md#activity-events).
fn task(state: &State, id: EventId) -> Option<PollActivityTaskQueueResponse> {
    let activity = state.activities.get(&id)?;
    let started = activity.started.as_ref()?;
    let scheduled = &activity.scheduled;
    Some(PollActivityTaskQueueResponse {
        task_token: task_token(state, id)?,
        workflow_namespace: (*state.core.start.namespace).to_owned(),
        workflow_type: state.core.start.attributes.workflow_type.clone(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: (*state.workflow_id).to_owned(),
            run_id: state.run_id.to_string(),
        }),
        activity_type: scheduled.activity_type.clone(),
        activity_id: scheduled.activity_id.clone(),
        header: scheduled.header.clone(),
        input: scheduled.input.clone(),
        heartbeat_details: activity.heartbeat_details.as_deref().cloned(),
        scheduled_time: Some(activity.first_scheduled_time.to_proto()),
        current_attempt_scheduled_time: Some(Timestamp::to_proto(activity.scheduled_time)),
        started_time: Some(started.time.to_proto()),
        attempt: activity.attempt,
        schedule_to_close_timeout: scheduled.schedule_to_close_timeout,
        start_to_close_timeout: scheduled.start_to_close_timeout,
        heartbeat_timeout: scheduled.heartbeat_timeout,
        retry_policy: scheduled.retry_policy.clone(),
        priority: priority::in_effect(scheduled.priority.as_ref(), state),
        ..PollActivityTaskQueueResponse::default()
    })
}
