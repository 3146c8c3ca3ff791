//! The state of a job in words, and why it does not run.

use std::time::Duration;

use jiff::Timestamp;
use maud::{Markup, html};
use proto::steadfast::api::v1::Condition;
use proto::steadfast::jobs::v1::{Counts, Job, JobState, Queue};

use crate::component::count::{ago, since, until};
use crate::component::{Look, look, name};
use crate::view::View;
use crate::words::{counted, number, span_text};

pub(super) const STATES: [JobState; 7] = [
    JobState::Waiting,
    JobState::Prioritized,
    JobState::Active,
    JobState::Delayed,
    JobState::WaitingChildren,
    JobState::Failed,
    JobState::Completed,
];

/// A queue in which jobs wait for so long, while no worker takes one, needs attention.
const NEGLECTED: Duration = Duration::from_secs(60);

pub(super) fn look_of(state: JobState) -> Look {
    let waiting = |word| Look { word, ..look(Condition::Waiting) };
    match state {
        JobState::Unspecified | JobState::Waiting => waiting("Waiting"),
        JobState::Prioritized => waiting("Prioritized"),
        JobState::Delayed => waiting("Delayed"),
        JobState::WaitingChildren => waiting("Waiting for children"),
        JobState::Active => Look { word: "Active", ..look(Condition::Running) },
        JobState::Completed => look(Condition::Completed),
        JobState::Failed => look(Condition::Failed),
    }
}

pub(super) fn look_of_job(job: &Job) -> Look {
    if job.state() == JobState::Delayed && job.error.is_some() {
        look(Condition::Retrying)
    } else {
        look_of(job.state())
    }
}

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

/// Since when jobs wait in vain, if that is long.
pub(super) fn neglected_since(view: &View, queue: &Queue) -> Option<Timestamp> {
    queue
        .waiting_since
        .map(moment)
        .filter(|since| view.now.duration_since(*since).unsigned_abs() > NEGLECTED)
}

/// "attempt 2 of 5"
fn attempt(job: &Job, number: u32) -> String {
    format!("attempt {number} of {}", job.attempts.max(number).max(1))
}

/// What to know about a job in a list.
pub(super) fn detail(job: &Job) -> Markup {
    html! {
        @match (job.state(), &job.error, &job.progress) {
            (JobState::Completed, ..) => {}
            (JobState::WaitingChildren, ..) => { "for " (counted(signed(job.children.unwrap_or_default().pending), "job")) }
            (JobState::Active, _, Some(progress)) => code { (name::cut(&progress.text, 80)) },
            (_, Some(error), _) => {
                span.c.(look_of_job(job).class) { (name::shown(error, 300)) }
                span.soft { ", " (attempt(job, job.attempts_made)) }
            }
            _ => @if let Some(group) = &job.group { span.soft { "group " (name::shown(group, 100)) } },
        }
    }
}

pub(super) fn when(view: &View, job: &Job) -> Markup {
    match job.state() {
        JobState::Delayed => until(view, moment(job.due_at())),
        JobState::Active => html! { "for " (since(view, moment(job.started_at()))) },
        _ => ago(view, moment(job.finished_at.unwrap_or(job.added_at))),
    }
}

/// What keeps workers from all jobs of a queue, if anything. `workers` counts those that say that they are there.
pub(super) fn hindrance(view: &View, queue: &Queue, workers: usize) -> Option<Markup> {
    let settings = queue.settings.clone().unwrap_or_default();
    let active = count_of(queue, JobState::Active);
    Some(if queue.paused {
        html! { "The queue is paused. No job begins until somebody resumes it." }
    } else if queue.window_ms > 0
        && queue.window_count >= settings.rate_limit.map_or(u64::MAX, |limit| limit.max)
    {
        html! { "A rate limit holds the queue back for another " (span_text(Duration::from_millis(queue.window_ms))) "." }
    } else if let Some(max) = settings.concurrency.map(signed).filter(|max| active >= *max) {
        html! { "The queue allows " (counted(max, "active job")) ", and has " (number(active)) "." }
    } else if workers == 0 && active == 0 && queue.waiting_since.is_some() {
        html! { "No worker is connected. Start one, and check that it has the same queue, prefix and namespace." }
    } else {
        let neglected = neglected_since(view, queue)?;
        html! { "No worker has taken a job for " (since(view, neglected)) ". The workers are busy or paused, or their limits hold the jobs back." }
    })
}

/// Why a job does not run, or how it has ended.
pub(super) fn why(view: &View, job: &Job, queue: &Queue, workers: usize) -> Markup {
    let error = html! { code { (name::shown(job.error(), 2000)) } };
    let for_worker = || match hindrance(view, queue, workers) {
        Some(hindrance) => hindrance,
        None if job.group.is_some() => {
            html! { "It waits for a turn of its group, within the group's limits." }
        }
        None => {
            let waiting =
                count_of(queue, JobState::Waiting) + count_of(queue, JobState::Prioritized);
            html! { "It waits for a free worker. The queue has " (counted(waiting, "waiting job")) "." }
        }
    };
    html! {
        @match job.state() {
            JobState::Completed => { "It completed " (when(view, job)) "." }
            JobState::Failed => { "It failed after " (counted(job.attempts_made.into(), "attempt")) ": " (error) }
            JobState::Active if moment(job.locked_until()) < view.now => {
                "Its worker has not extended its lock, and may have died. Another worker gets the job. " @if workers == 0 { "None is connected." }
            }
            JobState::Active => {
                "A worker " @if let Some(worker) = &job.worker { "(" (name::shown(worker, 100)) ") " }
                "has had it " (when(view, job)) ", in " (attempt(job, job.attempts_made.saturating_add(1))) "."
            }
            JobState::WaitingChildren => { "It waits " (detail(job)) " below. A child that has failed counts until somebody retries or removes it." }
            JobState::Delayed if moment(job.due_at()) > view.now => {
                @if job.error.is_some() { "Its " (attempt(job, job.attempts_made)) " failed: " (error) ". " }
                "It is due " (when(view, job)) "."
            }
            _ => (for_worker()),
        }
    }
}
