//! Finds out what the rules must know about job queues, on any node. Each read has a bound, whatever a queue holds.
//!
//! - `facts`: about one queue. `flows`: the descendants that parents wait for.

/// Reads from the store, and takes the outcome out of this variant.
macro_rules! read {
    ($diagnosis:expr, $queue:expr, $kind:expr => $outcome:ident) => {
        match $diagnosis.read_jobs($queue, $kind).await? {
            Some(engine::jobs::api::outcome::Kind::$outcome(found)) => found,
            _ => Default::default(),
        }
    };
}

mod facts;
mod flows;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use engine::explain::job::{JobQueue, Suspicion, of_job, of_queue, problems, suspicion};
use engine::explain::{ExplainContext, NEGLECTED_AFTER};
use engine::jobs::api::operation::Kind;
use engine::jobs::api::{Get, Job, JobKey, Queue};
use engine::values::time::Timestamp;
use futures_util::future::try_join_all;
use proto::steadfast::api::v1::{Condition, Explanation, Level, Problem};

use self::facts::{Effort, failure_count};
use super::context::Diagnosis;
use crate::WireError;

/// How many jobs of one workflow are explained.
const JOBS_MAX: usize = 4;
/// How many queues are examined at a time.
const AT_A_TIME: usize = 8;
/// With more queues that may have a problem, the search drops those with the least telling signs.
const SUSPECTS_MAX: usize = 4000;
/// How many ids one `get` takes.
const IDS_MAX: usize = 1000;

/// The fields are those of `Problems`.
pub(crate) struct JobProblems {
    pub problems: Vec<Problem>,
    pub is_complete: bool,
    pub changes_at: Option<Timestamp>,
}

impl Diagnosis<'_> {
    /// Explains a job, or its queue if `key` has no id.
    ///
    /// # Errors
    /// NOT_FOUND if there is no such job or queue, and errors of the store.
    pub(crate) async fn job(
        self,
        key: &JobKey,
        server: &ExplainContext,
    ) -> Result<Explanation, WireError> {
        let JobKey { queue: name, id } = key;
        let described: Queue = read!(self, name, Kind::Describe(Default::default()) => Queue);
        if !described.exists {
            return Err(WireError::not_found(format!("there is no job queue {name}")));
        }
        if id.is_empty() {
            let (signs, _) = suspicion(&described, server);
            let signs = Suspicion { workers: true, schedulers: described.schedulers > 0, ..signs };
            let recurring = self.recurring_in(&described).await?;
            let why =
                of_queue(&self.job_queue(described, signs, Effort::FULL, server).await?, server);
            return Ok(recurring.iter().fold(why, |why, work| work.add_to(why)));
        }
        let get = Get { ids: vec![id.clone()], is_brief: false };
        let job: Option<Job> = read!(self, name, Kind::Get(get) => Jobs).jobs.pop();
        let job = job
            .ok_or_else(|| WireError::not_found(format!("the job queue {name} has no job {id}")))?;
        let chain = self.chain_of(name, &job, server).await?;
        Ok(of_job(&job, &self.queue_of_job(described, &job, server).await?, chain.as_ref(), server))
    }

    /// Explains the first of these jobs, by their ids. A job that is gone or cannot be read is missing.
    pub(crate) async fn jobs(
        self,
        keys: Vec<&JobKey>,
        server: &ExplainContext,
    ) -> BTreeMap<String, Explanation> {
        let mut explained = BTreeMap::new();
        for key in keys.into_iter().take(JOBS_MAX) {
            explained.extend(self.job(key, server).await.ok().map(|why| (key.id.clone(), why)));
        }
        explained
    }

    /// The ids of those jobs that are stuck or paused. Each comes with whether a worker has ever taken it. No flow is followed.
    ///
    /// # Errors
    /// Errors of the store.
    pub(crate) async fn stuck_jobs(
        self,
        queue: &str,
        jobs: &[(String, bool)],
        server: &ExplainContext,
    ) -> Result<Vec<String>, WireError> {
        let described: Queue = read!(self, queue, Kind::Describe(Default::default()) => Queue);
        let signs = Suspicion { workers: true, limits: true, ..Suspicion::default() };
        let facts = self.job_queue(described, signs, Effort::FULL, server).await?;
        let is_stuck =
            |why: Explanation| matches!(why.condition(), Condition::Stuck | Condition::Paused);
        let may_hold_any =
            is_stuck(of_queue(&facts, server)) || facts.groups.groups.iter().any(|it| it.paused);
        let mut ids = Vec::from_iter(
            jobs.iter()
                .filter(|(_, was_taken)| *was_taken || may_hold_any)
                .map(|(id, _)| id.clone()),
        );
        let mut stuck = Vec::new();
        while !ids.is_empty() {
            let get = Get { ids: ids.split_off(ids.len().saturating_sub(IDS_MAX)), is_brief: true };
            let found = read!(self, queue, Kind::Get(get) => Jobs);
            ids.extend(found.rest);
            let found =
                found.jobs.into_iter().filter(|job| is_stuck(of_job(job, &facts, None, server)));
            stuck.extend(found.map(|job| job.id));
        }
        Ok(stuck)
    }

    /// The problems of the `max` queues with the most telling signs, the worst first. The queues share the effort.
    ///
    /// # Errors
    /// Errors of the store.
    pub(crate) async fn job_problems(
        self,
        server: &ExplainContext,
        max: usize,
    ) -> Result<JobProblems, WireError> {
        let (mut suspects, mut changes_at) = (Vec::new(), None::<Timestamp>);
        let (shards, mut suspect_count) = (&self.frontend.node.shards, 0);
        let examine = |queue: Queue| {
            let (signs, at) = suspicion(&queue, server);
            // Workers come and go without a write.
            let again = signs.workers.then(|| server.now.after(NEGLECTED_AFTER));
            changes_at = [changes_at, at, again].into_iter().flatten().min();
            if signs != Suspicion::default() {
                suspect_count += 1;
                suspects.push((signs, queue));
            }
            if suspects.len() > SUSPECTS_MAX + max {
                suspects = most_telling(std::mem::take(&mut suspects), SUSPECTS_MAX / 2 + max);
            }
        };
        shards.visit_job_queues(self.namespace, server.now, examine).await?;
        let mut is_complete = suspect_count <= max;
        // One more lets the caller say that there are others.
        let suspects = most_telling(suspects, max + 1);
        let effort = Effort::shared(&suspects);
        let mut rows = Vec::new();
        for some in suspects.chunks(AT_A_TIME) {
            let mut reads = Vec::new();
            for (signs, queue) in some {
                reads.push(self.job_queue(queue.clone(), *signs, effort, server));
            }
            let queues: Vec<JobQueue> = try_join_all(reads).await?;
            for (queue, (signs, _)) in queues.iter().zip(some) {
                // Just after a start, no queue counts as one without a worker.
                is_complete &=
                    !signs.workers || queue.workers.is_some() && !server.has_just_started();
                rows.extend(problems(queue, server).into_iter().enumerate());
            }
        }
        // The queues take turns, so that many errors of one hide no other if the list is cut.
        rows.sort_by_key(|(turn, row)| (row.level() == Level::Info, *turn, Reverse(row.count)));
        Ok(JobProblems {
            problems: rows.into_iter().map(|(_, row)| row).collect(),
            is_complete,
            changes_at,
        })
    }
}

/// At most `max` queues. The kinds of signs take turns, so that many queues with failures hide none without a worker. Within a kind,
/// the most failures and the longest wait come first.
fn most_telling(mut suspects: Vec<(Suspicion, Queue)>, max: usize) -> Vec<(Suspicion, Queue)> {
    suspects.sort_by_key(|(_, queue)| {
        (Reverse(failure_count(queue)), queue.waiting_since.or(queue.due_at))
    });
    let mut turns = BTreeMap::<Suspicion, usize>::new();
    let mut with_turns = Vec::from_iter(suspects.into_iter().map(|(signs, queue)| {
        (*turns.entry(signs).and_modify(|turn| *turn += 1).or_default(), signs, queue)
    }));
    with_turns.sort_by_key(|(turn, signs, _)| (*turn, Reverse(*signs)));
    with_turns.into_iter().take(max).map(|(_, signs, queue)| (signs, queue)).collect()
}
