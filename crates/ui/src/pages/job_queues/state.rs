//! The state of a job in words.

use std::time::Duration;

use crate::kit::component::count::{ago, since, until};
use crate::kit::component::job::style_of_job;
use crate::kit::component::name;
use crate::kit::view::View;
use crate::kit::words::{counted, number, span_text};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::jobs::v1::{Counts, Job, JobState, Queue, RateLimit};

pub(super) const STATES: [JobState; 7] = [
    JobState::Waiting,
    JobState::Prioritized,
    JobState::Active,
    JobState::Delayed,
    JobState::WaitingChildren,
    JobState::Failed,
    JobState::Completed,
];

pub(super) fn count_of(queue: &Queue, state: JobState) -> i64 {
    let Counts { waiting, prioritized, delayed, waiting_children, active, completed, failed } =
        queue.counts.unwrap_or_default();
    signed(match state {
        JobState::Unspecified | JobState::Waiting => waiting,
        JobState::Prioritized => prioritized,
        JobState::Delayed => delayed,
        JobState::WaitingChildren => waiting_children,
        JobState::Active => active,
        JobState::Completed => completed,
        JobState::Failed => failed,
    })
}

pub(super) fn signed(count: u64) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}

pub(super) fn moment(millis: i64) -> Timestamp {
    Timestamp::from_millisecond(millis).unwrap_or(Timestamp::MAX)
}

/// "10 in 1 min"
pub(super) fn rate(limit: RateLimit) -> String {
    format!(
        "{} in {}",
        number(signed(limit.max)),
        span_text(Duration::from_millis(limit.duration_ms))
    )
}

/// "attempt 2 of 5"
fn attempt(job: &Job, number: u32) -> String {
    format!("attempt {number} of {}", job.attempts.max(number).max(1))
}

/// What to know about a job in a list.
pub(super) fn detail(job: &Job) -> Html {
    html! {
        @match (job.state(), &job.error, &job.progress) {
            (JobState::Completed, ..) => {}
            (JobState::WaitingChildren, ..) => { "for " (counted(signed(job.children.unwrap_or_default().pending), "job")) }
            (JobState::Active, _, Some(progress)) => {
                @if let Some(bar) = super::progress::bar(job) { (bar) } @else { code { (text::cut(&progress.text, 80)) } }
            }
            (_, Some(error), _) => {
                span.c.(style_of_job(job).class) { (name::shown(error, 300)) }
                span.soft { ", " (attempt(job, job.attempts_made)) }
            }
            _ => @if let Some(group) = &job.group { span.soft { "group " (name::shown(group, 100)) } },
        }
        @if let Some(data) = job.data.as_ref().filter(|data| data.text != "{}") { " " code.soft.from { (text::cut(&data.text, 80)) } }
    }
}

pub(super) fn when(view: &View, job: &Job) -> Html {
    match job.state() {
        JobState::Delayed => until(view, moment(job.due_at())),
        JobState::Active => html! { "for " (since(view, moment(job.started_at()))) },
        _ => ago(view, moment(job.finished_at.unwrap_or(job.added_at))),
    }
}
