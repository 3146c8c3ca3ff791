//! UnpauseActivity and UnpauseActivityExecution (docs/reference/behaviour.md#activity-operator-commands): waiting attempts are
//! offered, at once or within a jitter. An activity that is not paused stays as it is.

use proto::temporal::api::workflowservice::v1::UnpauseActivityRequest;
use proto::temporal::api::workflowservice::v1::unpause_activity_request::Activity;

use super::activity_selection::{Selection, go_on_at, offer_if_ready, select};
use crate::machine::Reply;
use crate::values::rejection::Rejection;
use crate::values::time::duration;
use crate::workflows::workflow::record::{ActivityUnpaused, ChangeKind};
use crate::workflows::workflow::step::Step;

pub(crate) fn unpause(
    step: &mut Step<'_>,
    request: UnpauseActivityRequest,
) -> Result<Reply, Rejection> {
    let selection = match &request.activity {
        Some(Activity::Type(name)) => Selection::Type(name),
        Some(Activity::Id(id)) => Selection::Id(id),
        Some(Activity::UnpauseAll(_)) => Selection::All,
        None => Selection::Id(""),
    };
    let ids = select(step.state, &selection)?;
    let jitter = duration(request.jitter.as_ref());
    for id in ids {
        let activity = step.state.activities.get(&id);
        if activity.is_none_or(|activity| activity.pause.is_none()) {
            continue;
        }
        let at = go_on_at(step, jitter);
        step.change(ChangeKind::ActivityUnpaused(ActivityUnpaused {
            scheduled_event_id: id,
            scheduled_time: at.0,
            reset_attempts: request.reset_attempts,
            reset_heartbeat: request.reset_heartbeat,
        }));
        offer_if_ready(step, id);
    }
    Ok(Reply::Done)
}
