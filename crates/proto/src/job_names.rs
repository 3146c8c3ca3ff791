//! The names of job queues and their states in the API, which the engine and the web UI must spell alike.

use crate::steadfast::jobs::v1::JobState;

const PREFIX: &str = "jobs://";

/// The job queue that a task queue stands for, if any (docs/guides/jobs-and-workflows.md).
pub fn job_queue(task_queue: &str) -> Option<&str> {
    task_queue.strip_prefix(PREFIX)
}

/// The task queue that stands for a job queue.
pub fn task_queue_of(job_queue: &str) -> String {
    format!("{PREFIX}{job_queue}")
}

impl JobState {
    /// Its name in JSON, such as `waiting-children`.
    pub fn word(self) -> String {
        self.as_str_name().trim_start_matches("JOB_STATE_").to_lowercase().replace('_', "-")
    }
}
