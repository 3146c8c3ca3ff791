//! What the pages of several features read and show of jobs and their queues.

use proto::steadfast::api::v1::Condition;
use proto::steadfast::jobs::v1::{Get, Job, JobState, ListPage, Queue, Queues};

use super::{Style, style};
use crate::kit::api::Failure;
use crate::kit::view::View;

/// A job that has failed this many attempts is stuck, as in its explanation.
const STUCK_AFTER: u32 = 5;

pub(crate) fn style_of(state: JobState) -> Style {
    let waiting = |word| Style { word, ..style(Condition::Waiting) };
    match state {
        JobState::Unspecified | JobState::Waiting => waiting("Waiting"),
        JobState::Prioritized => waiting("Prioritized"),
        JobState::Delayed => waiting("Delayed"),
        JobState::WaitingChildren => waiting("Waiting for children"),
        JobState::Active => Style { word: "Active", ..style(Condition::Running) },
        JobState::Completed => style(Condition::Completed),
        JobState::Failed => style(Condition::Failed),
    }
}

pub(crate) fn style_of_job(job: &Job) -> Style {
    match job.state() {
        state if job.error.is_none() || job.finished_at.is_some() => style_of(state),
        _ if job.attempts_made >= STUCK_AFTER => style(Condition::Stuck),
        JobState::Delayed => style(Condition::Retrying),
        state => style_of(state),
    }
}

/// Those of the jobs that exist, without their large parts.
pub(crate) async fn brief_jobs(
    view: &View,
    queue: &str,
    ids: Vec<String>,
) -> Result<Vec<Job>, Failure> {
    Ok(view.job_queue(queue).get(Get { ids, is_brief: true }).await?.jobs)
}

/// The first thousands of queues, by their names.
pub(crate) async fn all_queues(view: &View) -> Result<Vec<Queue>, Failure> {
    const QUEUES_MAX: usize = 3000;
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let Queues { queues, cursor } =
            view.job_queue("").queues(ListPage { cursor: after }).await?;
        all.extend(queues);
        after = cursor;
        if after.is_none() || all.len() >= QUEUES_MAX {
            return Ok(all);
        }
    }
}
