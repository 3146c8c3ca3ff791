//! Follows flows across queues, from parents to the descendants that they wait for or that have failed them.

use std::collections::{BTreeMap, BTreeSet};

use engine::explain::ExplainContext;
use engine::explain::job::{Chain, JobQueue, Member, of_job};
use engine::jobs::api::operation::Kind;
use engine::jobs::api::{ChildState, Get, Job, JobKey, JobState, List, ListChildren, Queue};
use engine::jobs::read::{Family, families};
use engine::jobs::set_of;

use super::facts::Effort;
use crate::WireError;
use crate::diagnosis::context::Diagnosis;

/// How many descendants are read for each parent of a queue, and in each generation of all parents, as a share of the effort.
const PARENTS_SHARE: usize = 5;
const GENERATION_SHARE: usize = 3;
/// What a read of one more queue or generation costs, in descendants.
const READ_COST: usize = 4;
/// How many descendants that have not failed are explained. They differ in their queues, groups or states.
const EXPLAINED_MAX: usize = 5;
/// How many generations a failure is traced back.
const CAUSES_MAX: usize = 20;

/// The jobs of one generation: by queue and id, the index of the parent at which the walk has begun.
type Generation = BTreeMap<String, BTreeMap<String, usize>>;

/// A parent, and those of its descendants that wait for no child.
#[derive(Default)]
struct Walked {
    parent: Job,
    ends: Vec<Member>,
}

impl Diagnosis<'_> {
    /// The descendant that a job waits for, or that has failed it.
    pub(super) async fn chain_of(
        self,
        queue: &str,
        job: &Job,
        server: &ExplainContext,
    ) -> Result<Option<Chain>, WireError> {
        if job.state() != JobState::WaitingChildren {
            return Ok(self.cause_of(queue, job).await?.map(|end| failed(end, server)));
        }
        let walked = self.walk(queue, vec![job.id.clone()], Effort::FULL).await?;
        Ok(self.chains(walked, Effort::FULL, server).await?.pop().map(|(_, chain)| chain))
    }

    /// The oldest parents of a queue, because those that cannot go on gather there.
    pub(super) async fn flows_of(
        self,
        queue: &str,
        effort: Effort,
        server: &ExplainContext,
    ) -> Result<Vec<(Job, Chain)>, WireError> {
        let limit = (effort.descendants / PARENTS_SHARE).max(1).try_into().unwrap_or(u32::MAX);
        let list = List {
            state: JobState::WaitingChildren.into(),
            limit,
            ids_only: true,
            ..List::default()
        };
        let parents = read!(self, queue, Kind::List(list) => Jobs).jobs;
        let walked =
            self.walk(queue, parents.into_iter().map(|job| job.id).collect(), effort).await?;
        self.chains(walked, effort, server).await
    }

    /// Reads generation after generation, with one read for each queue.
    async fn walk(
        self,
        queue: &str,
        ids: Vec<String>,
        effort: Effort,
    ) -> Result<Vec<Walked>, WireError> {
        let mut walked = Vec::from_iter(ids.iter().map(|_| Walked::default()));
        let mut next = Generation::from([(queue.to_owned(), ids.into_iter().zip(0..).collect())]);
        // A job can become the child of its own descendant.
        let mut seen = BTreeSet::new();
        let (mut room, mut depth) = (2 * effort.descendants, 0);
        while !next.is_empty() && room > 0 {
            let generation = std::mem::take(&mut next);
            let children_max = effort.descendants / GENERATION_SHARE / generation.len();
            for (queue, parents) in generation {
                let ids = Vec::from_iter(parents.keys().take(room).cloned());
                if ids.is_empty() {
                    break;
                }
                room = room.saturating_sub(ids.len() + READ_COST);
                for Family { job, pending } in self.families(&queue, ids, children_max).await? {
                    let Some(&index) = parents.get(&job.id) else { continue };
                    for JobKey { queue, id } in pending {
                        if seen.insert((index, queue.clone(), id.clone())) {
                            next.entry(queue).or_default().entry(id).or_insert(index);
                        }
                    }
                    if depth == 0 {
                        walked[index].parent = job;
                    } else if ![JobState::WaitingChildren, JobState::Completed]
                        .contains(&job.state())
                    {
                        walked[index].ends.push(Member { queue: queue.clone(), job, depth });
                    }
                }
            }
            depth += 1;
        }
        Ok(walked)
    }

    async fn families(
        self,
        queue: &str,
        ids: Vec<String>,
        children_max: usize,
    ) -> Result<Vec<Family>, WireError> {
        let shards = &self.frontend.node.shards;
        Ok(shards
            .read_set(self.namespace, set_of(queue), |found| {
                families(queue, &ids, children_max, found)
            })
            .await?)
    }

    /// For each parent, the descendant that matters most. Parents without a known one are left out.
    async fn chains(
        self,
        walked: Vec<Walked>,
        effort: Effort,
        server: &ExplainContext,
    ) -> Result<Vec<(Job, Chain)>, WireError> {
        let (mut chains, mut explained) = (Vec::new(), BTreeSet::new());
        let mut is_traced = false;
        for Walked { parent, mut ends } in walked {
            if let Some(at) = ends.iter().position(|end| end.job.state() == JobState::Failed) {
                let mut end = ends.swap_remove(at);
                // Only the first dead flow that begins in the queue, or the only one, is shown.
                if !is_traced && let Some(cause) = self.cause_of(&end.queue, &end.job).await? {
                    end = Member { depth: end.depth + cause.depth, ..cause };
                }
                is_traced |= parent.parent.is_none();
                chains.push((parent, failed(end, server)));
                continue;
            }
            let mut found = Vec::new();
            ends.sort_by_key(|end| std::cmp::Reverse(end.job.attempts_made));
            for end in ends {
                let kind = (end.queue.clone(), end.job.group.clone(), end.job.state);
                if effort.explains_descendants
                    && explained.len() < EXPLAINED_MAX
                    && explained.insert(kind)
                {
                    let described: Queue =
                        read!(self, &end.queue, Kind::Describe(Default::default()) => Queue);
                    let queue = self.queue_of_job(described, &end.job, server).await?;
                    found.push(Chain { why: of_job(&end.job, &queue, None, server), end });
                }
            }
            chains.extend(found.into_iter().min_by_key(Chain::rank).map(|chain| (parent, chain)));
        }
        Ok(chains)
    }

    /// The descendant whose failure has failed a job, or will.
    async fn cause_of(self, queue: &str, job: &Job) -> Result<Option<Member>, WireError> {
        let mut last = Member { queue: queue.to_owned(), job: job.clone(), depth: 0 };
        while last.depth < CAUSES_MAX
            && last.job.children.is_some_and(|children| children.failed > 0)
        {
            let state = ChildState::Failed.into();
            let list = ListChildren {
                id: last.job.id.clone(),
                state,
                limit: 1,
                ..ListChildren::default()
            };
            let Some(child) =
                read!(self, &last.queue, Kind::Children(list) => Children).children.pop()
            else {
                break;
            };
            let get = Get { ids: vec![child.id.clone()], is_brief: true };
            let found: Option<Job> = read!(self, &child.queue, Kind::Get(get) => Jobs).jobs.pop();
            let Some(job) = found.filter(|job| job.state() == JobState::Failed) else { break };
            last = Member { queue: child.queue, job, depth: last.depth + 1 };
        }
        Ok((last.depth > 0).then_some(last))
    }
}

/// The explanation of a failed job needs nothing of its queue but the name.
fn failed(end: Member, server: &ExplainContext) -> Chain {
    let queue = JobQueue {
        described: Queue { name: end.queue.clone(), ..Queue::default() },
        ..JobQueue::default()
    };
    Chain { why: of_job(&Job { parent: None, ..end.job.clone() }, &queue, None, server), end }
}
