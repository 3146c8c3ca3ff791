//! Where each task waits, so that it can be removed when it is no longer needed: its run has closed, its time is up, or
//! the caller of a query has disconnected.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Weak};

use base::sync::{Mutex, lock};
use engine::routing::deployment::Directive;
use engine::routing::matching::Ticket;
use uuid::Uuid;

use super::STRIPES;

/// The id of a task: its run and its scheduled event. A query or a Nexus task has its own id, and 0.
pub(super) type TaskId = (Uuid, i64);

/// Attempt, stamp, and the worker version needed. A task that is offered again with other values replaces the old one.
pub(super) type Generation = (i32, i32, Option<Arc<Directive>>);

/// The queue `Q` in which a task waits, and its entry there.
pub(super) struct Location<Q> {
    pub(super) generation: Generation,
    pub(super) queue: Weak<Q>,
    pub(super) ticket: Ticket,
}

impl<Q> Location<Q> {
    pub(super) fn is_in(&self, queue: &Arc<Q>) -> bool {
        std::ptr::eq(self.queue.as_ptr(), Arc::as_ptr(queue))
    }
}

/// All tasks that wait. Its locks are taken last: while one is held, no other lock is taken.
pub(super) struct WaitingTasks<Q> {
    stripes: [Mutex<BTreeMap<TaskId, Location<Q>>>; STRIPES],
    hasher: RandomState,
}

impl<Q> WaitingTasks<Q> {
    pub(super) fn new() -> Self {
        Self { stripes: std::array::from_fn(|_| Mutex::default()), hasher: RandomState::new() }
    }

    /// Whether a task waits. If so, whether it is this generation of it, in this queue.
    pub(super) fn find(&self, id: TaskId, generation: &Generation, queue: &Arc<Q>) -> Option<bool> {
        let tasks = lock(self.stripe(id.0));
        tasks.get(&id).map(|found| found.generation == *generation && found.is_in(queue))
    }

    pub(super) fn insert(&self, id: TaskId, location: Location<Q>) {
        lock(self.stripe(id.0)).insert(id, location);
    }

    /// Forgets a task that has left this queue.
    pub(super) fn left(&self, id: TaskId, queue: &Arc<Q>) {
        let mut tasks = lock(self.stripe(id.0));
        if tasks.get(&id).is_some_and(|found| found.is_in(queue)) {
            tasks.remove(&id);
        }
    }

    pub(super) fn take(&self, id: TaskId) -> Option<Location<Q>> {
        lock(self.stripe(id.0)).remove(&id)
    }

    pub(super) fn take_all(&self, run_id: Uuid) -> Vec<Location<Q>> {
        let mut tasks = lock(self.stripe(run_id));
        let of_run = tasks.range((run_id, i64::MIN)..=(run_id, i64::MAX));
        let ids: Vec<TaskId> = of_run.map(|(id, _)| *id).collect();
        ids.iter().filter_map(|id| tasks.remove(id)).collect()
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.stripes.iter().map(|stripe| lock(stripe).len()).sum()
    }

    fn stripe(&self, id: Uuid) -> &Mutex<BTreeMap<TaskId, Location<Q>>> {
        // The remainder is below the number of stripes.
        let index = (self.hasher.hash_one(id) % STRIPES as u64) as usize;
        &self.stripes[index]
    }
}
