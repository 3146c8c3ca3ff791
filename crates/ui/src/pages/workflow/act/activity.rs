//! What people can do with one activity of a workflow.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, once, request_id, span_field};
use crate::kit::component::{condition, count, execution_failure};
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::{IDENTITY, View, encoded};
use crate::kit::words::{counted, span, time};
use axum::http::Uri;
use axum::response::Response;
use maud::{Html, html};
use prost::Message;
use proto::FieldMask;
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::activity::v1::ActivityOptions;
use proto::temporal::api::common::v1::RetryPolicy;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{ApplicationFailureInfo, Failure as ActivityFailure};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflow::v1::PendingActivityInfo;
use proto::temporal::api::workflowservice::v1::{
    RespondActivityTaskCompletedByIdRequest, RespondActivityTaskFailedByIdRequest,
    UpdateActivityExecutionOptionsRequest,
};

use super::{done, page};
use crate::pages::action::Action;
use crate::pages::workflow::load;
use crate::pages::workflow::steps;
use crate::pages::workflow::target::{ActivityId, Target};

const NAME_MAX: usize = 100;

/// Back to the step.
fn back(view: &View, target: &Target, id: &str) -> Response {
    done(view, target, &format!("#activity-{}", encoded(id)))
}

/// Retries, pauses or resumes the activity, as the address says.
pub(super) async fn act(
    view: View,
    target: Target,
    id: ActivityId,
    uri: Uri,
    mut typed: Typed,
) -> Result<Response, Failure> {
    let action = Action::of(&uri)?;
    let (reason, request_id) = (typed.get("reason"), request_id(&typed));
    match action.on_activity(&view, target.execution(), &id.0, reason, request_id).await {
        Ok(()) => Ok(back(&view, &target, &id.0)),
        Err(failure) if action == Action::Pause => {
            typed.refused(&failure);
            pause_form(view, target, id, typed).await
        }
        Err(failure) => Err(failure),
    }
}

/// The activity, if it has not ended.
async fn pending(
    view: &View,
    target: &Target,
    id: &ActivityId,
) -> Result<PendingActivityInfo, Failure> {
    let found = load::describe(view, target).await?.pending_activities;
    let ended = "this activity has ended, so nothing can be changed";
    let mut found = found.into_iter().filter(|activity| activity.activity_id == id.0);
    found.next().ok_or_else(|| Failure::new(Failure::NOT_FOUND, ended))
}

fn kind(activity: &PendingActivityInfo) -> String {
    text::cut(activity.activity_type.as_ref().map_or("activity", |kind| &kind.name), NAME_MAX)
}

/// How things stand with the activity now.
fn now(view: &View, activity: &PendingActivityInfo) -> Html {
    html! {
        p.row {
            (condition::shown(steps::condition(activity)))
            @if activity.attempt > 1 { span { (counted(i64::from(activity.attempt - 1), "failed attempt")) } }
            @if let Some(next) = time(activity.next_attempt_schedule_time.as_ref()).filter(|_| !activity.paused) {
                span { "the next " (count::until(view, next)) }
            }
            @if let Some(failure) = &activity.last_failure {
                span { "last error: " (execution_failure::title(sdk_failures::failure::origin(failure))) }
            }
        }
    }
}

pub(super) async fn pause_form(
    view: View,
    target: Target,
    id: ActivityId,
    typed: Typed,
) -> Result<Response, Failure> {
    let activity = pending(&view, &target, &id).await?;
    let effect = html! {
        p.note {
            b { "No new attempt begins until somebody resumes it." }
            " An attempt that runs now may finish. The other steps of the workflow continue."
        }
        (now(&view, &activity))
    };
    let form = html! {
        form.box.flow method="post" {
            (typed.text("reason", "Reason", ""))
            (buttons("", "Pause activity", &target.address(&view)))
            (once(&typed))
        }
    };
    let title = format!("Pause {}?", kind(&activity));
    Ok(page(&view, Some(&target), &title, &effect, &typed, &form).await)
}

/// The fields of the form: name, label, path in the API, and help.
const SPANS: [(&str, &str, &str, &str); 6] = [
    (
        "total",
        "Schedule-to-close timeout",
        "schedule_to_close_timeout",
        "The total time for all attempts. Empty for no limit.",
    ),
    ("attempt", "Start-to-close timeout", "start_to_close_timeout", ""),
    ("wait", "Schedule-to-start timeout", "schedule_to_start_timeout", "Empty for no limit."),
    ("heartbeat", "Heartbeat timeout", "heartbeat_timeout", "Empty if it sends none."),
    ("first", "Initial retry interval", "retry_policy.initial_interval", ""),
    ("most", "Maximum retry interval", "retry_policy.maximum_interval", ""),
];

fn spans(options: &ActivityOptions) -> [Option<&proto::Duration>; 6] {
    let policy = options.retry_policy.as_ref();
    [
        options.schedule_to_close_timeout.as_ref(),
        options.start_to_close_timeout.as_ref(),
        options.schedule_to_start_timeout.as_ref(),
        options.heartbeat_timeout.as_ref(),
        policy.and_then(|policy| policy.initial_interval.as_ref()),
        policy.and_then(|policy| policy.maximum_interval.as_ref()),
    ]
}

fn queue_of(options: &ActivityOptions) -> &str {
    options.task_queue.as_ref().map_or("", |queue| &queue.name)
}

/// The text of a field for a limit. Zero is none.
fn limit(wire: Option<&proto::Duration>) -> String {
    span_field(wire.filter(|wire| !span(Some(*wire)).is_zero()))
}

/// A link may only fill in the task queue, because the form can hide the other fields.
pub(super) async fn options_form(
    view: View,
    target: Target,
    id: ActivityId,
    typed: Typed,
) -> Result<Response, Failure> {
    let linked = typed.pairs().filter(|(name, _)| ["only", "queue"].contains(name));
    show_options(view, target, id, Values::of(linked).into()).await
}

async fn show_options(
    view: View,
    target: Target,
    id: ActivityId,
    mut typed: Typed,
) -> Result<Response, Failure> {
    let activity = pending(&view, &target, &id).await?;
    let options = activity.activity_options.clone().unwrap_or_default();
    for ((name, ..), now) in SPANS.iter().zip(spans(&options)) {
        typed.preset(name, limit(now));
    }
    typed.preset("queue", queue_of(&options).to_owned());
    typed.preset(SHOWN, to_hex(&options.encode_to_vec()));
    let policy = options.retry_policy.unwrap_or_default();
    let attempts = Some(policy.maximum_attempts).filter(|attempts| *attempts > 0);
    typed.preset("attempts", attempts.map_or_else(String::new, |attempts| attempts.to_string()));
    typed.preset("factor", policy.backoff_coefficient.to_string());
    let effect = html! {
        p.note { "The change applies to the next attempt, and only to this activity of this workflow." }
        (now(&view, &activity))
    };
    let only_queue = typed.get("only") == "queue";
    let queue = typed.text("queue", "Task queue", "Its workers get the next attempt.");
    let form = html! {
        form.box.flow method="post" {
            @if only_queue { (queue) }
            div hidden[only_queue] {
                div.cols {
                    div.flow { @for (name, label, _, help) in &SPANS[..4] { (typed.text(name, label, help)) } }
                    div.flow {
                        @for (name, label, _, help) in &SPANS[4..] { (typed.text(name, label, help)) }
                        (typed.text("factor", "Backoff coefficient", ""))
                        (typed.text("attempts", "Maximum number of attempts", "Empty for no limit."))
                        @if !only_queue { (queue) }
                    }
                }
            }
            (buttons("", "Change", &target.address(&view)))
            (typed.hidden(&[SHOWN, "only"]))
        }
    };
    let what = if only_queue { "the task queue" } else { "timeouts and retries" };
    let title = format!("Change {what} of {}", kind(&activity));
    Ok(page(&view, Some(&target), &title, &effect, &typed, &form).await)
}

/// The field with the options that the form showed at first.
const SHOWN: &str = "shown";

/// Only what the visitor has changed is sent, so an old form does not undo the changes of others.
fn read_options(typed: &mut Typed, shown: &ActivityOptions) -> (ActivityOptions, Vec<String>) {
    let mut paths = Vec::new();
    let mut read = Vec::new();
    for ((name, _, path, _), old) in SPANS.iter().zip(spans(shown)) {
        let new = typed.span(name);
        if span(new.as_ref()) != span(old) {
            paths.push((*path).to_owned());
        }
        read.push(new);
    }
    let old = shown.retry_policy.clone().unwrap_or_default();
    let factor = typed.number::<f64>("factor").unwrap_or_default();
    let attempts = typed.number::<i32>("attempts").unwrap_or_default();
    if factor != old.backoff_coefficient {
        paths.push("retry_policy.backoff_coefficient".to_owned());
    }
    if attempts != old.maximum_attempts {
        paths.push("retry_policy.maximum_attempts".to_owned());
    }
    let queue = typed.needed("queue", "Write the task queue that its workers poll.");
    if queue != queue_of(shown) {
        paths.push("task_queue.name".to_owned());
    }
    let mut read = read.into_iter();
    let mut next = || read.next().flatten();
    let options = ActivityOptions {
        schedule_to_close_timeout: next(),
        start_to_close_timeout: next(),
        schedule_to_start_timeout: next(),
        heartbeat_timeout: next(),
        retry_policy: Some(RetryPolicy {
            initial_interval: next(),
            maximum_interval: next(),
            backoff_coefficient: factor,
            maximum_attempts: attempts,
            ..old
        }),
        task_queue: Some(TaskQueue { name: queue, ..TaskQueue::default() }),
        ..ActivityOptions::default()
    };
    (options, paths)
}

fn change(
    view: &View,
    target: &Target,
    id: &ActivityId,
    options: ActivityOptions,
    paths: Vec<String>,
) -> UpdateActivityExecutionOptionsRequest {
    UpdateActivityExecutionOptionsRequest {
        namespace: view.namespace.clone(),
        workflow_id: target.id.clone(),
        run_id: target.run_id.clone(),
        activity_id: id.0.clone(),
        identity: view.identity(),
        activity_options: Some(options),
        update_mask: Some(FieldMask { paths }),
        ..UpdateActivityExecutionOptionsRequest::default()
    }
}

pub(super) async fn options(
    view: View,
    target: Target,
    id: ActivityId,
    mut typed: Typed,
) -> Result<Response, Failure> {
    let shown = match typed.get(SHOWN) {
        "" => pending(&view, &target, &id).await?.activity_options.unwrap_or_default(),
        shown => ActivityOptions::decode(from_hex(shown)).unwrap_or_default(),
    };
    let (options, paths) = read_options(&mut typed, &shown);
    let is_same = paths.is_empty() && typed.is_fine();
    let request = change(&view, &target, &id, options, paths);
    if is_same || typed.send(&view, request, Typed::refused).await.is_some() {
        return Ok(back(&view, &target, &id.0));
    }
    show_options(view, target, id, typed).await
}

pub(super) async fn complete_form(
    view: View,
    target: Target,
    id: ActivityId,
    typed: Typed,
) -> Result<Response, Failure> {
    let activity = pending(&view, &target, &id).await?;
    let running = steps::condition(&activity) == Condition::Running;
    let effect = html! {
        p.note.is-warn {
            b { "The workflow continues as if a worker had said this." }
            " Do what the activity should have done first. This cannot be undone."
            @if running { " An attempt runs now; its own result is then ignored." }
        }
        (now(&view, &activity))
    };
    let form = html! {
        div.cols {
            form.box.flow method="post" {
                h2 { "It succeeded" }
                (typed.area("input", "Result", 4, "JSON, sent exactly as written. Leave it empty for no result."))
                p.row {
                    button.btn.go name="outcome" value="completed" { "Complete activity" }
                    a.btn href=(target.address(&view)) { "Back" }
                }
            }
            form.box.flow method="post" {
                h2 { "It failed permanently" }
                @if running {
                    (typed.text("message", "Message", "The workflow's code sees it."))
                    (typed.text("kind", "Type of the error", "Empty for none."))
                    p.row { button.btn.kill name="outcome" value="failed" { "Fail activity" } }
                } @else {
                    p { "Between two attempts it cannot fail. But the next attempt can be the last one." }
                    p.row { button.btn.kill name="outcome" value="one-more" { "Allow one more attempt" } }
                }
            }
        }
    };
    let title = format!("Complete {} by hand", kind(&activity));
    Ok(page(&view, Some(&target), &title, &effect, &typed, &form).await)
}

/// The failure that somebody has typed.
fn failure(typed: &Typed) -> ActivityFailure {
    let info = ApplicationFailureInfo {
        r#type: typed.get("kind").to_owned(),
        non_retryable: true,
        ..Default::default()
    };
    ActivityFailure {
        message: typed.get("message").to_owned(),
        source: IDENTITY.to_owned(),
        failure_info: Some(FailureInfo::ApplicationFailureInfo(info)),
        ..ActivityFailure::default()
    }
}

pub(super) async fn complete(
    view: View,
    target: Target,
    id: ActivityId,
    mut typed: Typed,
) -> Result<Response, Failure> {
    let (namespace, identity) = (view.namespace.clone(), view.identity());
    let (workflow_id, run_id, activity_id) =
        (target.id.clone(), target.run_id.clone(), id.0.clone());
    let is_done = match typed.get("outcome") {
        "failed" => {
            let request = RespondActivityTaskFailedByIdRequest {
                namespace,
                workflow_id,
                run_id,
                activity_id,
                identity,
                failure: Some(failure(&typed)),
                ..Default::default()
            };
            typed.send(&view, request, Typed::refused).await.is_some()
        }
        "one-more" => {
            let maximum_attempts = pending(&view, &target, &id).await?.attempt;
            let policy = RetryPolicy { maximum_attempts, ..RetryPolicy::default() };
            let options =
                ActivityOptions { retry_policy: Some(policy), ..ActivityOptions::default() };
            let paths = vec!["retry_policy.maximum_attempts".to_owned()];
            let request = change(&view, &target, &id, options, paths);
            typed.send(&view, request, Typed::refused).await.is_some()
        }
        _ => {
            let request = RespondActivityTaskCompletedByIdRequest {
                namespace,
                workflow_id,
                run_id,
                activity_id,
                result: typed.payloads(&view, &[]).await,
                identity,
                ..Default::default()
            };
            typed.send(&view, request, Typed::refused).await.is_some()
        }
    };
    match is_done {
        true => Ok(back(&view, &target, &id.0)),
        false => complete_form(view, target, id, typed).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_options_are_sent() {
        let seconds = |seconds| Some(proto::Duration { seconds, nanos: 0 });
        let policy = RetryPolicy {
            initial_interval: seconds(1),
            backoff_coefficient: 2.0,
            ..RetryPolicy::default()
        };
        let now = ActivityOptions {
            schedule_to_close_timeout: seconds(5_400),
            retry_policy: Some(policy),
            task_queue: Some(TaskQueue { name: "payments".to_owned(), ..TaskQueue::default() }),
            ..Default::default()
        };
        let shown = SPANS.iter().zip(spans(&now)).map(|((name, ..), now)| (*name, limit(now)));
        let mut typed = Typed::new(shown);
        typed.add("factor", "2");
        typed.add("queue", "payments");
        assert_eq!(read_options(&mut typed, &now).1, Vec::<String>::new());
        let mut typed = Typed::from(typed.without(&["total"]));
        typed.add("total", "2 h");
        let (options, paths) = read_options(&mut typed, &now);
        assert_eq!(
            (paths, options.schedule_to_close_timeout),
            (vec!["schedule_to_close_timeout".to_owned()], seconds(7_200))
        );
    }
}
