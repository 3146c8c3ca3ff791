//! The job queues of a namespace, as the store has described them.

use engine::explain::jobs_wait_since;
use engine::jobs::api::{Counts, JobState, Queue};
use engine::values::time::Timestamp;

use super::exposition::{Exposition, Labels};
use super::names;
use super::table::{OTHER, ROWS_MAX};

/// The first queues by name have series of their own. `now` is the time of the description.
pub fn expose_job_queues(
    queues: &[Queue],
    now: Timestamp,
    namespace: &Labels,
    out: &mut Exposition,
) {
    for (index, queue) in queues.iter().enumerate() {
        let labels = namespace.with("queue", if index < ROWS_MAX { &queue.name } else { OTHER });
        let of = |state: JobState| labels.with("state", &state.word());
        let Counts { waiting, prioritized, delayed, waiting_children, active, completed, failed } =
            queue.counts.unwrap_or_default();
        for (state, count) in [
            (JobState::Waiting, waiting),
            (JobState::Prioritized, prioritized),
            (JobState::Delayed, delayed),
            (JobState::WaitingChildren, waiting_children),
            (JobState::Active, active),
            (JobState::Completed, completed),
            (JobState::Failed, failed),
        ] {
            out.count(&names::JOBS, &of(state), count);
        }
        out.count(&names::JOBS_ENDED, &of(JobState::Completed), queue.completed_total);
        out.count(&names::JOBS_ENDED, &of(JobState::Failed), queue.failed_total);
        let waited = jobs_wait_since(queue).filter(|_| !queue.paused).map(|since| now.since(since));
        out.at_least(&names::JOBS_WAITING, &labels, waited.unwrap_or_default().as_secs_f64());
    }
}
