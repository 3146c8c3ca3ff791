//! The batches that a set has, and those among them that wait for a job or an event.

use std::collections::{BTreeMap, BTreeSet};

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Batch, Outcome, RateLimit};

use crate::owned_rows::Ticket;

/// A worker only passes its turn on among this many of those that have waited longest. This bounds the work of one change.
const PASSED_AMONG: usize = 200;

/// A batch that has not been answered.
#[derive(Clone, Debug, Default)]
pub(super) struct Task {
    pub(super) ticket: Ticket,
    pub(super) batch: Batch,
    /// Of the operations that are done.
    pub(super) outcomes: Vec<Outcome>,
    /// Their encoded size.
    pub(super) outcome_bytes: usize,
    /// Until when it may wait, in milliseconds since the epoch.
    pub(super) until: i64,
    /// After this time, its `take` locks no job.
    pub(super) locks_until: Option<i64>,
    /// It goes on when this many reads have ended. 0 unless its present operation has missed a row.
    pub(super) needs_reads: u64,
    pub(super) has_waited: bool,
    /// The set has given it to itself.
    pub(super) is_chore: bool,
}

impl Task {
    /// The queue and the kind of its first operation. One that waits has no other.
    pub(super) fn first(&self) -> (&str, Option<&Kind>) {
        self.batch
            .operations
            .first()
            .map_or(("", None), |operation| (&operation.queue, operation.kind.as_ref()))
    }

    pub(super) fn takes_with(&self, token: &str) -> bool {
        matches!(self.first(), (_, Some(Kind::Take(take))) if take.token == token)
    }

    /// The options by which its `take` may leave a job that another one would get.
    fn own_limits(&self) -> Option<(u32, u64, Option<RateLimit>)> {
        let (_, Some(Kind::Take(take))) = self.first() else { return None };
        (take.count_min > 1 || take.rate_limit.is_some()).then_some((
            take.count_min,
            take.gather_ms,
            take.rate_limit,
        ))
    }

    fn awaited(&self) -> Awaited {
        if matches!(self.first(), (_, Some(Kind::Take(_)))) { Awaited::Job } else { Awaited::Event }
    }
}

#[derive(Clone, Copy)]
pub(super) enum Awaited {
    Job,
    Event,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Waits {
    /// Each with the time at which it tries again.
    tasks: BTreeMap<Ticket, (i64, Task)>,
    times: BTreeSet<(i64, Ticket)>,
    /// For each [`Awaited`].
    by_queue: BTreeMap<String, [BTreeSet<Ticket>; 2]>,
}

impl Waits {
    pub(super) fn len(&self) -> usize {
        self.tasks.len()
    }

    pub(super) fn add(&mut self, task: Task, again_at: i64) {
        let of_queue = self.by_queue.entry(task.first().0.to_owned()).or_default();
        of_queue[task.awaited() as usize].insert(task.ticket);
        self.times.insert((again_at, task.ticket));
        self.tasks.insert(task.ticket, (again_at, task));
    }

    pub(super) fn remove(&mut self, ticket: Ticket) -> Option<Task> {
        let (again_at, task) = self.tasks.remove(&ticket)?;
        self.times.remove(&(again_at, ticket));
        let of_queue = self.by_queue.get_mut(task.first().0)?;
        of_queue[task.awaited() as usize].remove(&ticket);
        if of_queue.iter().all(BTreeSet::is_empty) {
            self.by_queue.remove(task.first().0);
        }
        Some(task)
    }

    /// Takes out the task that has waited longest for something in a queue.
    pub(super) fn pop(&mut self, queue: &str, awaited: Awaited) -> Option<Task> {
        self.remove(*self.by_queue.get(queue)?[awaited as usize].first()?)
    }

    pub(super) fn pop_taker(&mut self, queue: &str, token: &str) -> Option<Task> {
        let mut takers = self.by_queue.get(queue)?[Awaited::Job as usize].iter();
        self.remove(*takers.find(|ticket| {
            self.tasks.get(ticket).is_some_and(|(_, task)| task.takes_with(token))
        })?)
    }

    /// Takes out the next worker that may get a job which `task` has left because of its own limits.
    pub(super) fn pop_with_other_limits(&mut self, task: &Task) -> Option<Task> {
        let limits = task.own_limits()?;
        let takers = &self.by_queue.get(task.first().0)?[Awaited::Job as usize];
        let mut later = takers.iter().take(PASSED_AMONG).filter(|ticket| **ticket > task.ticket);
        self.remove(*later.find(|ticket| {
            self.tasks.get(ticket).is_some_and(|(_, other)| other.own_limits() != Some(limits))
        })?)
    }

    pub(super) fn count_takers(&self, queue: &str) -> usize {
        self.by_queue.get(queue).map_or(0, |of_queue| of_queue[Awaited::Job as usize].len())
    }

    pub(super) fn first_time(&self) -> Option<i64> {
        self.times.first().map(|(at, _)| *at)
    }

    pub(super) fn pop_due(&mut self, now: i64) -> Option<Task> {
        self.remove(self.times.first().filter(|(at, _)| *at <= now)?.1)
    }
}
