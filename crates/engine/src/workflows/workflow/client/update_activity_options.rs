//! UpdateActivityOptions and UpdateActivityExecutionOptions (docs/reference/behaviour.md#activity-operator-commands): changes the
//! queue, timeouts, retry policy and priority of pending activities, by field, or restores all of them.

use proto::temporal::api::activity::v1::ActivityOptions;
use proto::temporal::api::workflowservice::v1::UpdateActivityOptionsRequest;
use proto::temporal::api::workflowservice::v1::update_activity_options_request::Activity as Meant;

use super::activity_selection::{Selection, offer_if_ready, select};
use crate::machine::Reply;
use crate::machine::activity_options::merged;
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::values::{retry, spelling};
use crate::workflows::workflow::record::{ActivityOptionsUpdated, ChangeKind};
use crate::workflows::workflow::state::activity::Activity;
use crate::workflows::workflow::step::Step;

pub(crate) fn update(
    step: &mut Step<'_>,
    request: UpdateActivityOptionsRequest,
) -> Result<Reply, Rejection> {
    carry_out(step, &request).map(|options| Reply::ActivityOptions(Box::new(options)))
}

fn carry_out(
    step: &mut Step<'_>,
    request: &UpdateActivityOptionsRequest,
) -> Result<ActivityOptions, Rejection> {
    let paths = request.update_mask.as_ref().map(|mask| &mask.paths);
    if request.restore_original && paths.is_some_and(|paths| !paths.is_empty()) {
        return Err(Rejection::invalid("Both UpdateMask and RestoreOriginal are provided"));
    }
    let selection = match &request.activity {
        Some(Meant::Type(name)) => Selection::Type(name),
        Some(Meant::Id(id)) => Selection::Id(id),
        Some(Meant::MatchAll(_)) => Selection::All,
        None => Selection::Id(""),
    };
    if !step.state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    let given = request.activity_options.as_ref();
    if given.is_none() && !request.restore_original {
        return Err(Rejection::invalid("ActivityOptions are not provided"));
    }
    let ids = select(step.state, &selection)?;
    if paths.is_none() && !request.restore_original {
        return Err(Rejection::invalid("UpdateMask is not provided"));
    }
    let mut last = ActivityOptions::default();
    for id in ids {
        let Some(activity) = step.state.activities.get(&id) else {
            continue;
        };
        last = match (given, paths) {
            (Some(given), Some(paths)) if !request.restore_original => {
                changed(activity, given, paths)?
            }
            _ => original(activity),
        };
        put(step, id, &last);
    }
    Ok(last)
}

/// The options that an activity was scheduled with.
fn original(activity: &Activity) -> ActivityOptions {
    let original = activity.original_options.as_deref();
    original.map_or_else(|| activity.options(), ActivityOptions::clone)
}

fn put(step: &mut Step<'_>, id: EventId, options: &ActivityOptions) {
    let Some(activity) = step.state.activities.get(&id) else {
        return;
    };
    let at = next_time(activity, options);
    step.change(ChangeKind::ActivityOptionsUpdated(ActivityOptionsUpdated {
        scheduled_event_id: id,
        options: Some(options.clone()),
        scheduled_time: at.0,
    }));
    offer_if_ready(step, id);
}

/// When a waiting retry is ready under the new policy, counted from the end of the last attempt.
fn next_time(activity: &Activity, options: &ActivityOptions) -> Timestamp {
    match (&options.retry_policy, activity.last_ended_time) {
        (Some(policy), Some(ended)) if activity.attempt > 1 => {
            ended.after(retry::next_interval(policy, activity.attempt - 1, None))
        }
        _ => activity.scheduled_time,
    }
}

/// An activity's options, with the fields that the mask names taken from `given`.
fn changed(
    activity: &Activity,
    given: &ActivityOptions,
    paths: &[String],
) -> Result<ActivityOptions, Rejection> {
    let paths: Vec<String> = paths.iter().map(|path| spelling::snake(path)).collect();
    let names = (&*activity.scheduled.activity_id, activity.type_name());
    merged(activity.options(), given, &paths, names)
}
