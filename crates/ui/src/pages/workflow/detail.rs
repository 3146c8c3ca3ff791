//! What an open step shows: its attempts, its data, and what people can do with it.

use std::time::Duration;

use crate::kit::component::payload::{self, figures};
use crate::kit::component::{count, execution_failure, style, workflow_address};
use crate::kit::words::{span, span_text, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{ActivityAttempt, Condition};
use proto::temporal::api::common::v1::{Payload, RetryPolicy};

use super::attempts;
use super::steps::{Kind, Step};
use super::timeline::{NAME_MAX, Timeline, span_of};

/// What a step shows of its data once the page has much already.
const SHORT_BYTES: usize = 200;
/// This many values of a heartbeat are shown.
const DETAILS_MAX: usize = 4;

pub(super) fn show(timeline: &Timeline<'_>, step: &Step<'_>, tries: &[ActivityAttempt]) -> Html {
    let troubled = step.failure.is_some() || step.attempt > 1 || step.pending.is_some();
    if step.kind == Kind::Activity && troubled || !tries.is_empty() {
        return html! {
            div.cols.main {
                div {
                    (attempts::table(timeline.view, tries, step.next_attempt().map(|next| (step.attempt, next))))
                    @if timeline.close.is_none() && step.pending.is_some() { (actions(timeline, step)) }
                }
                div.flow {
                    (input(timeline, step)) (result(timeline, step)) (heartbeat(timeline, step)) (settings(step))
                }
            }
        };
    }
    html! {
        p { (sentence(timeline, step)) }
        @if let Some(failure) = step.failure { ul.tree { (execution_failure::causes(failure, 0)) } }
        @if !step.input.is_empty() { details { summary.soft { "Input" } (input(timeline, step)) } }
        @if step.kind == Kind::SdkStep && step.result.iter().any(|result| result.data.len() > SHORT_BYTES) {
            details { summary.soft { "Result" } (result(timeline, step)) }
        }
    }
}

/// The lines that the code of a step or an activity has logged.
pub(super) fn log(timeline: &Timeline<'_>, step: &Step<'_>) -> Html {
    let id = match (&step.recorded, step.kind) {
        (Some(recorded), _) => recorded.call.to_string(),
        (None, Kind::Activity | Kind::LocalActivity) => step.id.to_owned(),
        _ => return html! {},
    };
    timeline.log.of_step(timeline.view, &step.name, &id)
}

fn sentence(timeline: &Timeline<'_>, step: &Step<'_>) -> Html {
    let view = timeline.view;
    let by = |word: &str| {
        html! {
            @if !step.identity.is_empty() { " " (word) " " code { (text::cut(step.identity, NAME_MAX)) } }
        }
    };
    let word = style(step.condition).word;
    let result = step.result.first();
    html! {
        @match (step.kind, step.condition) {
            (Kind::Signal, _) => { "Sent" (by("by")) " at " (view.when(step.start)) "." },
            (Kind::SentSignal, condition) => {
                @if condition == Condition::Failed { "Not delivered to " } @else { "Sent to " }
                a.id href=(workflow_address(view, step.id, step.run_id)) { (text::cut(step.id, NAME_MAX)) }
                " at " (view.when(step.start)) "."
                @if condition == Condition::Failed { " Event " (step.result_event_id) " says why." }
            },
            (Kind::Update, _) => {
                "Sent" (by("by")) " at " (view.when(step.start)) ", "
                @if step.is_pending() { "accepted, not completed yet." } @else {
                    "accepted and " (word.to_lowercase()) "."
                }
            },
            (Kind::Timer, Condition::Waiting) if timeline.close.is_none() => {
                @if let Some(at) = step.expires { "Fires at " (view.when(at)) ", " (count::until(view, at)) "." }
            },
            (Kind::Timer, Condition::Completed) => @if let Some(at) = step.end { "Fired at " (view.when(at)) "." },
            (Kind::Child, _) => {
                "The child workflow "
                a.id href=(workflow_address(view, step.id, step.run_id)) { (text::cut(step.id, NAME_MAX)) }
                @if step.is_pending() { " runs since " (view.when(step.start)) } @else { ": " (word.to_lowercase()) }
            },
            (Kind::SdkStep, Condition::Waiting) => {
                "It was running" (by("on")) ". It begins again when a worker takes the workflow."
            },
            _ if step.is_pending() => { (word) (by("on")) ", began " (count::ago(view, step.start)) },
            _ => { (word) (by("by")) " at " @if let Some(end) = step.end { (view.when(end)) } },
        }
        @if let Some(result) = result { " with " (payload::inline(result, timeline.room.take(SHORT_BYTES, result))) }
    }
}

fn data(
    timeline: &Timeline<'_>,
    title: &str,
    payloads: &[Payload],
    event_id: i64,
    field: &str,
) -> Html {
    let address = timeline.target.data(timeline.view, event_id, field);
    figures(title, payloads, &address, &timeline.room)
}

fn input(timeline: &Timeline<'_>, step: &Step<'_>) -> Html {
    let field = match step.kind {
        Kind::Update => "acceptedRequest.input.args",
        _ => "input",
    };
    data(timeline, "Input", step.input, step.event_id, field)
}

fn result(timeline: &Timeline<'_>, step: &Step<'_>) -> Html {
    let field = if step.kind == Kind::SdkStep { "details.result" } else { "result" };
    data(timeline, "Result", step.result, step.result_event_id, field)
}

/// What the activity said last, for example how far it has got.
fn heartbeat(timeline: &Timeline<'_>, step: &Step<'_>) -> Html {
    let Some(pending) = step.pending else { return html! {} };
    let details = pending.heartbeat_details.iter().flat_map(|details| &details.payloads);
    html! {
        @if let Some(at) = time(pending.last_heartbeat_time.as_ref()) {
            p {
                "Last heartbeat " (count::ago(timeline.view, at))
                @for payload in details.take(DETAILS_MAX) {
                    " " (payload::inline(payload, timeline.room.take(SHORT_BYTES, payload)))
                }
            }
        }
    }
}

/// Buttons for an activity that has not ended.
fn actions(timeline: &Timeline<'_>, step: &Step<'_>) -> Html {
    let page = |action: &str| timeline.target.page(timeline.view, ["activities", step.id, action]);
    html! {
        div.row.pad {
            @if step.condition == Condition::Paused {
                form method="post" action=(page("unpause")) { button.btn { "Resume activity" } }
            } @else {
                form method="post" action=(page("retry")) {
                    button.btn title="Attempts count from 1 again" { "Retry now" }
                }
                a.btn href=(page("pause")) { "Pause activity…" }
            }
            a.btn href=(page("options")) { "Change timeouts and retries…" }
            a.btn href=(page("complete")) { "Complete by hand…" }
        }
    }
}

/// "after 1 s, doubling up to 5 min, at most 5 attempts"
pub(crate) fn retries(policy: &RetryPolicy) -> String {
    if policy.maximum_attempts == 1 {
        return "none".to_owned();
    }
    let first = span_text(span(policy.initial_interval.as_ref()));
    let most = span(policy.maximum_interval.as_ref());
    let grows = match policy.backoff_coefficient {
        factor if factor <= 1.0 => String::new(),
        2.0 => ", doubling".to_owned(),
        factor => format!(", {factor} times longer each time"),
    };
    let most = if grows.is_empty() || most.is_zero() {
        String::new()
    } else {
        format!(" up to {}", span_text(most))
    };
    let attempts = match policy.maximum_attempts {
        0 => String::new(),
        count => format!(", at most {count} attempts"),
    };
    format!("after {first}{grows}{most}{attempts}")
}

fn settings(step: &Step<'_>) -> Html {
    if let Some(recorded) = &step.recorded {
        return html! {
            dl.list {
                dt { "Attempts" }
                dd { @if let Some(max) = recorded.attempts_max { "at most " (max) } @else { "no limit" } }
                @if !step.identity.is_empty() { dt { "Last worker" } dd { (text::cut(step.identity, NAME_MAX)) } }
                @if let Some(took) = span_of(step) { dt { "Took" } dd { (span_text(took)) " with all attempts" } }
            }
        };
    }
    let changed = step.pending.and_then(|pending| pending.activity_options.as_ref());
    let scheduled = step.scheduled;
    let policy = changed.and_then(|options| options.retry_policy.as_ref());
    let policy = policy.or_else(|| scheduled.and_then(|scheduled| scheduled.retry_policy.as_ref()));
    let limits = match (changed, scheduled) {
        (Some(options), _) => [
            &options.schedule_to_close_timeout,
            &options.start_to_close_timeout,
            &options.heartbeat_timeout,
        ],
        (None, Some(event)) => [
            &event.schedule_to_close_timeout,
            &event.start_to_close_timeout,
            &event.heartbeat_timeout,
        ],
        (None, None) => return html! {},
    };
    let names = ["in total", "for each attempt", "between heartbeats"];
    let limits = limits.into_iter().map(|limit| span(limit.as_ref())).zip(names);
    let limits: Vec<_> = limits
        .filter(|(limit, _)| *limit > Duration::ZERO)
        .map(|(limit, name)| format!("{} {name}", span_text(limit)))
        .collect();
    html! {
        dl.list {
            @if let Some(policy) = policy { dt { "Retries" } dd { (retries(policy)) } }
            @if !limits.is_empty() { dt { "Timeouts" } dd { (limits.join(", ")) } }
            @if let Some(took) = span_of(step) { dt { "Took" } dd { (span_text(took)) " with all attempts" } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_are_said_in_words() {
        let seconds = |seconds| Some(proto::Duration { seconds, nanos: 0 });
        let policy = RetryPolicy {
            initial_interval: seconds(1),
            backoff_coefficient: 2.0,
            maximum_interval: seconds(300),
            maximum_attempts: 5,
            ..RetryPolicy::default()
        };
        assert_eq!(retries(&policy), "after 1 s, doubling up to 5 min, at most 5 attempts");
        assert_eq!(
            retries(&RetryPolicy { backoff_coefficient: 1.0, maximum_attempts: 0, ..policy }),
            "after 1 s"
        );
    }
}
