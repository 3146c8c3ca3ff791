//! Finds out whether anybody is there to do the jobs of recurring work. A call that fails means that nothing is known.

use proto::steadfast::api::v1::{RecurringKey, RecurringKind, RecurringRun};
use proto::steadfast::jobs::v1::JobState;

use super::find::crontab_of;
use crate::cli::context::Context;
use crate::cli::job::state_of_job;

/// Says who is missing, if the job of an open run waits for them.
pub(super) async fn awaited(
    context: &Context<'_>,
    key: &RecurringKey,
    run: &RecurringRun,
) -> Option<String> {
    let state = state_of_job(context, &run.job_queue, &run.id).await.ok()??;
    let waits = matches!(state, JobState::Waiting | JobState::Prioritized);
    if !waits || context.job_queue(&run.job_queue).clients().await.ok()?.worker_count() > 0 {
        return None;
    }
    let crontab = match key.kind() {
        RecurringKind::Schedule => crontab_of(context, &key.id).await.ok()?,
        _ => None,
    };
    Some(match crontab {
        Some(name) => format!(
            "Waiting for a runner of the crontab {name}: start one with steadfast cron FILE."
        ),
        None => format!("Waiting for a worker of the queue {}: none is connected.", run.job_queue),
    })
}
