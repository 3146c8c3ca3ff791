//! The attempts of a job, with their times, workers, errors and stack traces.

use crate::kit::component::count::since;
use crate::kit::component::{name, st, style};
use crate::kit::view::View;
use crate::kit::words::span_between;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::steadfast::jobs::v1::{FailedAttempt, Job, JobState};

use super::state::moment;

const TRACE_CHARS: usize = 4000;
/// How many stack traces of attempts are shown about which nothing else is known.
const EARLIER_MAX: usize = 5;

/// The failed attempts. A job that was copied, or has failed under an earlier release, only knows its last one.
fn failures_of(job: &Job) -> Vec<FailedAttempt> {
    let last = || FailedAttempt {
        number: job.attempts_started,
        started_at: job.started_at(),
        ended_at: job.finished_at(),
        worker: job.worker.clone(),
        error: job.error.clone(),
    };
    match &job.failures {
        Some(failures) => failures.attempts.clone(),
        None => {
            Vec::from_iter((job.state() == JobState::Failed && job.started_at.is_some()).then(last))
        }
    }
}

/// The latest attempt comes first.
pub(super) fn attempts(view: &View, job: &Job) -> Html {
    let present =
        job.started_at.filter(|_| matches!(job.state(), JobState::Active | JobState::Completed));
    // The worker sends a stack trace for each attempt that has failed, and none for one that has stalled.
    let mut traces = job.stack_traces.iter().rev().map(String::as_str);
    let mut rows = Vec::new();
    for (index, failure) in failures_of(job).iter().rev().enumerate() {
        let whole =
            job.error.as_deref().filter(|error| index == 0 && error.len() > failure.error().len());
        let trace = failure.error.as_ref().and_then(|_| traces.next().or(whole));
        rows.push(failed(view, failure, trace, index == 0));
    }
    let is_only = rows.is_empty();
    rows.extend(traces.take(EARLIER_MAX).enumerate().map(|(index, trace)| html! {
        li { p { (st(&style(Condition::Failed), "An earlier attempt")) } (stack_trace(trace, is_only && index == 0)) }
    }));
    html! {
        @if present.is_some() || !rows.is_empty() {
            section aria-labelledby="attempts" {
                div.head { h2 id="attempts" { "Attempts" } }
                ol.attempts {
                    @if let Some(started) = present { li { (latest(view, job, started)) } }
                    @for row in rows { (row) }
                }
            }
        }
    }
}

fn line(
    view: &View,
    (number, state): (u32, Html),
    started: i64,
    took: Html,
    worker: Option<&String>,
) -> Html {
    html! {
        p.row {
            b { "Attempt " (number.max(1)) } (state)
            span.soft { (view.when(moment(started))) ", " (took) @if let Some(worker) = worker { ", on " (name::shown(worker, 100)) } }
        }
    }
}

fn latest(view: &View, job: &Job, started: i64) -> Html {
    let (state, took) = match job.finished_at {
        Some(end) => (
            st(&style(Condition::Completed), "Completed"),
            html! { (span_between(moment(started), moment(end))) },
        ),
        None => (
            st(&style(Condition::Running), "Active"),
            html! { "for " (since(view, moment(started))) },
        ),
    };
    line(view, (job.attempts_started, state), started, took, job.worker.as_ref())
}

fn failed(view: &View, failure: &FailedAttempt, trace: Option<&str>, is_last: bool) -> Html {
    let state = match failure.error {
        Some(_) => st(&style(Condition::Failed), "Failed"),
        None => st(&style(Condition::Stuck), "Stalled"),
    };
    let took = html! { (span_between(moment(failure.started_at), moment(failure.ended_at))) };
    html! {
        li {
            (line(view, (failure.number, state), failure.started_at, took, failure.worker.as_ref()))
            p { (name::shown(failure.error.as_deref().unwrap_or("The worker did not extend the lock."), 300)) }
            @if let Some(trace) = trace { (stack_trace(trace, is_last)) }
        }
    }
}

/// The frames of libraries and of the runtime are faint, so that those of the user's code stand out.
fn stack_trace(trace: &str, is_open: bool) -> Html {
    let is_foreign = |line: &str| {
        ["node_modules", "node:internal", "site-packages"].iter().any(|sign| line.contains(sign))
    };
    html! {
        details open[is_open] {
            summary.soft { "Stack trace" }
            pre tabindex="0" {
                @for line in text::cut(trace, TRACE_CHARS).split_inclusive('\n') { @if is_foreign(line) { i { (line) } } @else { (line) } }
            }
        }
    }
}
