//! StartBatchOperation.

use bytes::Bytes;
use uuid::Uuid;

use super::job::{Job, Progress};
use super::record::{ChangeKind, Created};
use super::state::State;
use crate::Env;
use crate::machine::{ExecutionState, StartOutcome};
use crate::values::ids::Now;
use crate::values::rejection::Rejection;

/// Starts a job. A job that an older version has stored already has a run id.
///
/// # Errors
/// The id was used before.
pub(crate) fn start(
    current: Option<&mut State>,
    (mut job, mut progress): (Job, Progress),
    now: &mut Now,
    env: Env<'_>,
) -> Result<StartOutcome<State>, Rejection> {
    if let Some(current) = current {
        return Err(current.already_started());
    }
    let run_id = Uuid::parse_str(&job.run_id).unwrap_or_else(|_| {
        job.start_time = now.time.0;
        now.run_id()
    });
    job.run_id = run_id.to_string();
    progress.total = progress.total.or(job.bulk.as_ref().and_then(|bulk| bulk.snapshot.total));
    let namespace_id = Bytes::copy_from_slice(env.namespace.id.as_bytes());
    let created = Created { namespace_id, job, progress, seq: 0 };
    let state = State::of(created.job.id().into(), run_id, created.clone());
    let created = ChangeKind::Created(Box::new(created));
    Ok(StartOutcome::opened(state, created, now.time, |state| state.ready(now.time)))
}
