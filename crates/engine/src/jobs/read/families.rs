//! Jobs together with the children that they wait for. A diagnosis follows many flows at a time with this, level by level.

use proto::steadfast::jobs::v1::{Child, ChildState, Job, JobKey, JobState};

use super::{Read, Reader, Stop};
use crate::jobs::keys::Keys;
use crate::jobs::transaction::decode;
use crate::owned_rows::{FoundRows, RowQuery};

#[derive(Clone, Debug)]
pub struct Family {
    /// As `is_brief` has it.
    pub job: Job,
    /// The first of its pending children, if it waits for them.
    pub pending: Vec<JobKey>,
}

/// The jobs with these ids that exist. Together, they have about `children_max` children at most. `found` is as for [`super::read`].
///
/// # Errors
/// The next query.
pub fn families(
    queue: &str,
    ids: &[String],
    children_max: usize,
    found: &[FoundRows],
) -> Result<Vec<Family>, RowQuery> {
    match (Reader { found: found.iter(), now: 0 }).families(queue, ids, children_max) {
        Ok(families) => Ok(families),
        // A damaged row must not hide the other problems.
        Err(Stop::Refused(_)) => Ok(Vec::new()),
        Err(Stop::Missing(query)) => Err(query),
    }
}

impl Reader<'_> {
    fn families(&mut self, queue: &str, ids: &[String], children_max: usize) -> Read<Vec<Family>> {
        let keys = Keys(self.head(queue)?.number);
        let numbers = self.numbers(keys, ids)?;
        let (jobs, _) = self.brief_jobs(keys, &numbers)?;
        let waits = |job: &Job| job.state() == JobState::WaitingChildren;
        let parents = jobs.iter().filter(|(_, job)| waits(job));
        let ranges =
            parents.map(|(number, _)| keys.children_in(*number, ChildState::Pending).range());
        let ranges = Vec::from_iter(ranges);
        let mut found = match children_max.checked_div(ranges.len()) {
            Some(each) => self.query(RowQuery::of(ranges, each.max(2)))?.iter(),
            None => [].iter(),
        };
        let family = |(_, job): (u64, Job)| {
            let mut pending = Vec::new();
            for (_, row) in waits(&job).then(|| found.next()).flatten().into_iter().flatten() {
                let Child { queue, id, .. } = decode(row.clone())?;
                pending.push(JobKey { queue, id });
            }
            Ok(Family { job, pending })
        };
        jobs.into_iter().map(family).collect()
    }
}
