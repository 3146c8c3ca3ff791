//! Finds out what the rules must know about job queues, on any node.

use std::collections::BTreeMap;

use engine::explain::{self, JobQueue, NEGLECTED_AFTER, Surroundings, jobs_wait_since, problem};
use engine::jobs::api::operation::Kind;
use engine::jobs::api::{
    Batch, Counts, Get, JobKey, JobState, List, ListGroups, Nothing, Operation, Queue, outcome,
};
use engine::jobs::{set_of, validate};
use engine::values::time::Timestamp;
use prost::Message as _;
use proto::Request as _;
use proto::steadfast::api::v1::{Explanation, JobsResponse, Problem, ReadJobsRequest};

use super::surroundings::Around;
use crate::WireError;

/// How many jobs of one workflow are explained.
const JOBS_MAX: usize = 4;

/// Reads from the store, and takes the outcome out of this variant.
macro_rules! read {
    ($around:expr, $queue:expr, $kind:expr => $outcome:ident) => {
        match $around.read_jobs($queue, $kind).await? {
            Some(outcome::Kind::$outcome(found)) => found,
            _ => Default::default(),
        }
    };
}

/// The fields are those of `Problems`.
pub(crate) struct JobProblems {
    pub problems: Vec<Problem>,
    pub is_complete: bool,
    pub changes_at: Option<Timestamp>,
}

fn operation(queue: &str, kind: Kind) -> Operation {
    Operation { queue: queue.to_owned(), kind: Some(kind), ..Operation::default() }
}

impl Around<'_> {
    /// Explains a job, or its queue if `key` has no id.
    ///
    /// # Errors
    /// NOT_FOUND if there is no such job or queue, and errors of the store.
    pub(crate) async fn job(
        self,
        key: &JobKey,
        server: &Surroundings,
    ) -> Result<Explanation, WireError> {
        let JobKey { queue: name, id } = key;
        let described: Queue = read!(self, name, Kind::Describe(Nothing {}) => Queue);
        if !described.exists {
            return Err(WireError::not_found(format!("there is no job queue {name}")));
        }
        let queue = self.with_workers(described, server.now).await?;
        if id.is_empty() {
            return Ok(explain::job_queue(&queue, server));
        }
        let job = read!(self, name, Kind::Get(Get { ids: vec![id.clone()] }) => Jobs).jobs.pop();
        let job = job
            .ok_or_else(|| WireError::not_found(format!("the job queue {name} has no job {id}")))?;
        let mut group = None;
        if job.group.is_some() {
            let list = ListGroups { id: job.group.clone(), cursor: None };
            group = read!(self, name, Kind::Groups(list) => Groups).groups.pop();
        }
        Ok(explain::job(&job, &queue, group.as_ref(), server))
    }

    /// Explains the first of these jobs, by their ids. A job that is gone or cannot be read is missing.
    pub(crate) async fn jobs(
        self,
        keys: Vec<&JobKey>,
        server: &Surroundings,
    ) -> BTreeMap<String, Explanation> {
        let mut explained = BTreeMap::new();
        for key in keys.into_iter().take(JOBS_MAX) {
            explained.extend(self.job(key, server).await.ok().map(|why| (key.id.clone(), why)));
        }
        explained
    }

    /// The queues without a worker, among the `max` in which jobs have waited longest.
    ///
    /// # Errors
    /// Errors of the store.
    pub(crate) async fn job_problems(
        self,
        server: &Surroundings,
        max: usize,
    ) -> Result<JobProblems, WireError> {
        let queues = self.frontend.node.shards.all_job_queues(self.namespace, server.now).await?;
        let neglected_at =
            |queue: Queue| Some((jobs_wait_since(&queue)?.after(NEGLECTED_AFTER), queue));
        let mut waiting = Vec::from_iter(
            queues.into_iter().filter(|queue| !queue.paused).filter_map(neglected_at),
        );
        waiting.sort_by_key(|(at, _)| *at);
        let later = waiting.split_off(waiting.partition_point(|(at, _)| *at <= server.now));
        // Workers come and go without a write.
        let again = (!waiting.is_empty()).then(|| server.now.after(NEGLECTED_AFTER));
        let mut found = JobProblems {
            problems: Vec::new(),
            // Just after a start, no queue counts as one without a worker.
            is_complete: waiting.is_empty() || waiting.len() <= max && !server.has_just_started(),
            changes_at: again.into_iter().chain(later.first().map(|(at, _)| *at)).min(),
        };
        for (_, queue) in waiting.into_iter().take(max) {
            let queue = self.with_workers(queue, server.now).await?;
            found.is_complete &= queue.workers.is_some();
            found
                .problems
                .extend(problem::job_queue(&queue.described, &explain::job_queue(&queue, server)));
        }
        Ok(found)
    }

    async fn with_workers(self, described: Queue, now: Timestamp) -> Result<JobQueue, WireError> {
        let (name, counts) = (&described.name, described.counts.unwrap_or_default());
        // To ask would create the queue's set.
        let mut workers =
            if counts == Counts::default() { None } else { self.connected_workers(name).await };
        if workers == Some(0) && counts.active > 0 {
            // A script that works on a job shows itself only by its lock. The last job has the latest number.
            let last =
                List { state: JobState::Active.into(), reverse: true, limit: 1, ..List::default() };
            let jobs = read!(self, name, Kind::List(last) => Jobs).jobs;
            workers = Some(
                jobs.iter().filter(|job| Timestamp::from_millis(job.locked_until()) > now).count(),
            );
        }
        Ok(JobQueue { described, workers })
    }

    /// Only the node of the queue knows them, and a call of the API finds that node.
    async fn connected_workers(self, queue: &str) -> Option<usize> {
        let batch = Batch {
            operations: vec![operation(queue, Kind::Clients(Nothing {}))],
            ..Batch::default()
        };
        let request =
            ReadJobsRequest { namespace: self.namespace.name.to_string(), batch: Some(batch) };
        let reply =
            self.frontend.invoke_own(ReadJobsRequest::METHOD, request.encode_to_vec().into()).await;
        let outcome::Kind::Clients(found) =
            JobsResponse::decode(reply.ok()?).ok()?.outcomes.pop()?.kind?
        else {
            return None;
        };
        let attending = found.clients.iter().filter(|client| client.is_worker).count();
        Some(attending.max(usize::from(found.waiting_takes > 0)))
    }

    async fn read_jobs(self, queue: &str, kind: Kind) -> Result<Option<outcome::Kind>, WireError> {
        let (node, set, operation) = (&self.frontend.node, set_of(queue), operation(queue, kind));
        validate(&operation, set, &self.frontend.limits)
            .map_err(|refusal| WireError::invalid(refusal.to_string()))?;
        match node.shards.read_jobs(self.namespace, set, &operation, node.clock.now()).await?.kind {
            Some(outcome::Kind::Refusal(refusal)) => Err(WireError::internal(refusal.message)),
            outcome => Ok(outcome),
        }
    }
}
