//! The state of a job in words.

use jiff::{SignedDuration, Timestamp};
use maud::{Markup, html};
use proto::steadfast::api::v1::Condition;
use proto::steadfast::jobs::v1::{Counts, Job, JobState, Queue};

use crate::component::count::{ago, since, until};
use crate::component::{Look, look, name};
use crate::view::View;
use crate::words::counted;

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
const NEGLECTED: SignedDuration = SignedDuration::from_secs(60);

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
    let since = queue.waiting_since.or(queue.due_at).map(moment);
    since.filter(|since| view.now.duration_since(*since) > NEGLECTED)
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
            (JobState::Active, _, Some(progress)) => code { (prose::cut(&progress.text, 80)) },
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
