//! What a queue remembers of failures, so that a diagnosis need not read all its jobs: the failed attempts of each job, which jobs
//! are retried, and the errors of those that are removed as soon as they fail.

use std::time::Duration;

use proto::steadfast::jobs::v1::{ErrorGroup, Errors, FailedAttempt};

use super::job::OpenJob;
use super::transaction::{Decided, Transaction, until};
use crate::values::formats::queue_set::{JobNumber, StoredJob};

/// How long failures of removed jobs count after the last of them. Nobody can clear them by a retry.
pub(crate) const REMOVED_FAILURES_FOR: Duration = Duration::from_secs(60 * 60);
const REMOVED_FORMS_MAX: usize = 10;
const ATTEMPTS_MAX: usize = 10;
/// How much of an error is kept beside the job, and how long a form can be. Links have forms.
const CHARS_MAX: usize = 300;

/// What errors share that differ only in ids and addresses, in one line.
pub(super) fn form_of(error: &str) -> String {
    let form = text::fingerprint(&error[..error.floor_char_boundary(8 * CHARS_MAX)]);
    text::cut(&Vec::from_iter(form.split_whitespace()).join(" "), CHARS_MAX)
}

pub(super) fn beginning_of(error: &str) -> String {
    text::cut(error, CHARS_MAX)
}

/// `ErrorGroup.is_recurring` for a job.
pub(super) fn recurrence(stored: &StoredJob) -> Option<bool> {
    let job = &stored.job;
    let is_scheduled = job.requester.as_ref().is_some_and(|it| it.schedule_id.is_some());
    let stands_alone = stored.is_orphan || stored.action.as_ref().is_some_and(|it| it.is_backfill);
    ((is_scheduled || job.scheduler_id.is_some()) && !stands_alone).then_some(true)
}

impl OpenJob {
    /// Notes that the attempt of an active job has failed, or without an error, that it has stalled.
    pub(super) fn note_failure(&mut self, error: Option<&str>, ended_at: i64) {
        let attempt = FailedAttempt {
            number: self.attempts_started,
            started_at: self.started_at(),
            ended_at,
            worker: self.worker.clone(),
            error: error.map(beginning_of),
        };
        let attempts = &mut self.failures.get_or_insert_default().attempts;
        if attempts.len() >= ATTEMPTS_MAX {
            attempts.remove(0);
        }
        attempts.push(attempt);
    }
}

/// None of these saves the job.
impl Transaction<'_> {
    pub(super) fn add_retrying(&mut self, job: &mut OpenJob) {
        if !std::mem::replace(&mut job.stored.is_retrying, true) {
            let key = self.keys(job.queue).retrying().number(job.number).done();
            self.put(key, &JobNumber { number: job.number });
            self[job.queue].retrying += 1;
        }
    }

    /// A caller that keeps the job must clear its `is_retrying`.
    pub(super) fn remove_retrying(&mut self, job: &OpenJob) {
        if job.stored.is_retrying {
            self.remove(self.keys(job.queue).retrying().number(job.number).done());
            self[job.queue].retrying = self[job.queue].retrying.saturating_sub(1);
        }
    }

    /// A job has failed for good, and is not kept.
    pub(super) fn count_removed_failure(&mut self, job: &OpenJob) -> Decided<()> {
        // Its workflow shows the failure, and may retry it.
        if job.requester.as_ref().is_some_and(|requester| requester.schedule_id.is_none()) {
            return Ok(());
        }
        let (key, at) = (self.keys(job.queue).removed_failures(), self.time.of_jobs);
        let mut removed = self.get::<Errors>(&key)?.unwrap_or_default().removed;
        removed.retain(|it| Duration::from_millis(until(at, it.last_at)) < REMOVED_FAILURES_FOR);
        let (form, is_recurring) = (form_of(job.error()), recurrence(&job.stored));
        let before =
            removed.iter().position(|it| it.form == form && it.is_recurring == is_recurring);
        let before = before.map(|at| removed.remove(at));
        let (count, first_at) = before.map_or((0, at), |before| (before.count, before.first_at));
        let latest = ErrorGroup {
            form,
            count: count + 1,
            first_at,
            last_at: at,
            job_id: job.id.clone(),
            error: beginning_of(job.error()),
            attempts_made: job.attempts_made,
            is_recurring,
        };
        removed.insert(0, latest);
        removed.truncate(REMOVED_FORMS_MAX);
        self.put(key, &Errors { removed, ..Errors::default() });
        self[job.queue].removed_failure_at = Some(at);
        Ok(())
    }
}
