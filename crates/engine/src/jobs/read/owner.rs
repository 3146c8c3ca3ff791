//! A job as the owner of streams.

use bytes::Bytes;
use proto::steadfast::jobs::v1::JobState;
use uuid::Uuid;

use super::{Read, Reader, Stop};
use crate::jobs::keys::Keys;
use crate::owned_rows::{FoundRows, RowQuery};
use crate::values::formats::queue_set::StoredJob;
use crate::values::formats::streams::Owner;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// What the streams of a job must know of it. `None` if there is no such job. `found` has the results of its queries so far.
///
/// # Errors
/// The outer one is the next query: the caller adds its result to `found`, and calls again. The inner one is a damaged row.
pub fn owner(
    (queue, id): (&str, &str),
    found: &[FoundRows],
) -> Result<Result<Option<Owner>, Rejection>, RowQuery> {
    match (Reader { found: found.iter(), now: 0 }).owner(queue, id) {
        Ok(owner) => Ok(Ok(owner)),
        Err(Stop::Refused(_)) => Ok(Err(Rejection::Quarantined)),
        Err(Stop::Missing(query)) => Err(query),
    }
}

impl Reader<'_> {
    fn owner(&mut self, queue: &str, id: &str) -> Read<Option<Owner>> {
        let keys = Keys(self.head(queue)?.number);
        let number = self.numbers(keys, &[id.to_owned()])?.pop().unwrap_or_default();
        let stored = self.row::<StoredJob>(keys.job(number))?;
        let Some(StoredJob { job, .. }) = stored.filter(|stored| stored.job.id == id) else {
            return Ok(None);
        };
        let (has_ended, removes_itself) = match job.state() {
            JobState::Completed => (true, job.keep_completed.is_some()),
            JobState::Failed => (true, job.keep_failed.is_some()),
            _ => (false, job.keep_completed.is_some() || job.keep_failed.is_some()),
        };
        // The numbers of queues and jobs are never used again.
        let incarnation = Uuid::from_u64_pair(keys.0.into(), number);
        let end_time = Timestamp::from_millis(job.finished_at.unwrap_or(job.added_at));
        Ok(Some(Owner {
            incarnation: Bytes::copy_from_slice(incarnation.as_bytes()),
            end_time: has_ended.then_some(end_time.0),
            removes_itself,
            ..Owner::default()
        }))
    }
}
