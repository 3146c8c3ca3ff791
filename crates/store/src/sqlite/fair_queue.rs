//! Decides whose job is next. Owners take turns, so that one with many slow jobs does not delay the others.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use uuid::Uuid;

/// Jobs that wait for a thread.
pub(super) struct FairQueue<T> {
    state: Mutex<State<T>>,
    changed: Condvar,
    /// How many threads one owner may use at the same time. If it is one less than there are threads, other owners
    /// never wait for the end of its jobs.
    owner_max: usize,
}

struct State<T> {
    /// Owners with waiting jobs. The first is next.
    waiting: VecDeque<(Uuid, VecDeque<T>)>,
    /// The owner of each running job.
    under_way: Vec<Uuid>,
    /// Set while no job may start.
    paused: bool,
    closed: bool,
}

/// A running job. When it ends, also by a panic, the owner's next job may start.
pub(super) struct Permit<'a, T> {
    queue: &'a FairQueue<T>,
    owner: Uuid,
}

impl<T> FairQueue<T> {
    pub(super) fn new(owner_max: usize) -> Self {
        let state =
            State { waiting: VecDeque::new(), under_way: Vec::new(), paused: false, closed: false };
        Self { state: Mutex::new(state), changed: Condvar::new(), owner_max }
    }

    /// Adds a job. After the close, the job is dropped.
    pub(super) fn push(&self, owner: Uuid, job: T) {
        let mut state = self.state();
        if state.closed {
            return;
        }
        match state.waiting.iter_mut().find(|(other, _)| *other == owner) {
            Some((_, jobs)) => jobs.push_back(job),
            None => state.waiting.push_back((owner, VecDeque::from([job]))),
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Waits for the next job. `None` when all are done and no more will come.
    pub(super) fn next(&self) -> Option<(T, Permit<'_, T>)> {
        let mut state = self.state();
        loop {
            if let Some((owner, job)) = state.take(self.owner_max) {
                return Some((job, Permit { queue: self, owner }));
            }
            if state.closed && state.waiting.is_empty() {
                return None;
            }
            state = self.wait(state);
        }
    }

    /// Stops new jobs from starting, and returns when no job is running. After the close, it does not wait.
    pub(super) fn pause(&self) {
        let mut state = self.state();
        state.paused = true;
        while !state.closed && !state.under_way.is_empty() {
            state = self.wait(state);
        }
    }

    pub(super) fn resume(&self) {
        let mut state = self.state();
        if std::mem::take(&mut state.paused) {
            drop(state);
            self.changed.notify_all();
        }
    }

    /// Takes no more jobs.
    pub(super) fn close(&self) {
        self.state().closed = true;
        self.changed.notify_all();
    }

    fn state(&self) -> MutexGuard<'_, State<T>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait<'a>(&self, state: MutexGuard<'a, State<T>>) -> MutexGuard<'a, State<T>> {
        let changed = self.changed.wait(state);
        changed.unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> State<T> {
    /// The oldest job of the owner whose turn it is.
    fn take(&mut self, owner_max: usize) -> Option<(Uuid, T)> {
        if self.paused && !self.closed {
            return None;
        }
        let under_way = &self.under_way;
        let has_room =
            |owner: &Uuid| under_way.iter().filter(|other| *other == owner).count() < owner_max;
        let next = self.waiting.iter().position(|(owner, _)| has_room(owner))?;
        let (owner, mut jobs) = self.waiting.remove(next)?;
        let job = jobs.pop_front()?;
        if !jobs.is_empty() {
            self.waiting.push_back((owner, jobs));
        }
        self.under_way.push(owner);
        Some((owner, job))
    }
}

impl<T> Drop for Permit<'_, T> {
    fn drop(&mut self) {
        let mut state = self.queue.state();
        let ended = state.under_way.iter().position(|owner| *owner == self.owner);
        if let Some(ended) = ended {
            state.under_way.swap_remove(ended);
        }
        drop(state);
        // One thread may wait for a job of this owner, another for the end of the pause.
        self.queue.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Uuid = Uuid::from_u128(1);
    const B: Uuid = Uuid::from_u128(2);

    #[test]
    fn owners_take_turns() {
        let queue = FairQueue::new(1);
        for job in ["a1", "a2", "a3"] {
            queue.push(A, job);
        }
        queue.push(B, "b1");
        queue.push(B, "b2");
        queue.close();
        queue.push(B, "too late");
        let order = std::iter::from_fn(|| queue.next().map(|(job, _)| job));
        assert_eq!(order.collect::<Vec<_>>(), ["a1", "b1", "a2", "b2", "a3"]);
    }

    #[test]
    fn an_owner_leaves_room_for_the_others() {
        let queue = FairQueue::new(2);
        for job in ["a1", "a2", "a3"] {
            queue.push(A, job);
        }
        let mut under_way = vec![queue.next().unwrap(), queue.next().unwrap()];
        queue.push(B, "b1");
        under_way.push(queue.next().unwrap());
        let jobs: Vec<_> = under_way.iter().map(|(job, _)| *job).collect();
        assert_eq!(jobs, ["a1", "a2", "b1"]);
        under_way.remove(0);
        assert_eq!(queue.next().unwrap().0, "a3");
    }

    #[test]
    fn a_pause_begins_when_nothing_is_under_way() {
        let queue = FairQueue::new(1);
        queue.push(A, "a1");
        queue.push(B, "b1");
        let (_, under_way) = queue.next().unwrap();
        std::thread::scope(|scope| {
            let pause = scope.spawn(|| queue.pause());
            while !queue.state().paused {
                std::thread::yield_now();
            }
            assert!(!pause.is_finished());
            drop(under_way);
        });
        let next = std::thread::scope(|scope| {
            let next = scope.spawn(|| queue.next().map(|(job, _)| job));
            queue.resume();
            next.join().unwrap()
        });
        assert_eq!(next, Some("b1"));
        // Closing also ends a pause.
        queue.push(A, "a2");
        queue.pause();
        queue.close();
        assert_eq!(queue.next().unwrap().0, "a2");
    }
}
