//! The runs that are reset. A list may contain several runs of one workflow id, but each reset ends the run that the
//! reset before it has started. So only the latest run of an id is reset, and the others are skipped. If a run
//! continues as new while the job runs, the reset follows it.

use uuid::Uuid;

use super::operation::{Outcome, Target};
use crate::values::time::Timestamp;

/// The result for a run that a query found, if its workflow id has a later run. `reset_run_id` is the run that its last
/// reset started, if there was one. `None` means that the run was open when the job started, and may have continued as
/// new. The next run began too late for the list, so it is reset instead of this one.
pub fn replaced(
    reset_run_id: &str,
    close_time: Timestamp,
    job_start: Timestamp,
) -> Option<Outcome> {
    // The job had already reset this run before it was interrupted.
    let since_start = began_at(reset_run_id).is_some_and(|at| at.0 > job_start.0);
    if since_start {
        Some(Outcome::Done)
    } else {
        (close_time <= job_start).then_some(Outcome::PassedOver)
    }
}

/// Whether the list also has a later run of the same workflow id. A target without a run id means the current run.
pub fn names_later_run(named: &[Target], target: &Target) -> bool {
    // Run ids are ordered by start time.
    let run_id = |target: &Target| Uuid::try_parse(&target.run_id).unwrap_or(Uuid::max());
    let mut of_id = named.iter().filter(|other| other.id == target.id);
    of_id.any(|other| run_id(other) > run_id(target))
}

/// The start time of a run, which its id contains in milliseconds.
fn began_at(run_id: &str) -> Option<Timestamp> {
    let (seconds, nanos) = Uuid::try_parse(run_id).ok()?.get_timestamp()?.to_unix();
    let seconds = i64::try_from(seconds).ok()?;
    Some(Timestamp(seconds.checked_mul(1_000_000_000)? + i64::from(nanos)))
}
