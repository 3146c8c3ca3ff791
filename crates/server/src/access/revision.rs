//! Counts the changes that can take a role away: a changed account, or a key that a provider has withdrawn. Wakes the calls
//! that wait for one.
//!
//! Each long poll waits here. Tokio's `watch` needs twice as much CPU for that, because its waiters form a linked list.

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

use slab::Slab;

use crate::sync::{Mutex, lock};

/// A state of the accounts. The default is earlier than any that a caller can see.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Revision(u64);

#[derive(Default)]
pub(super) struct Revisions {
    changes: AtomicU64,
    waiters: Mutex<Slab<Waker>>,
}

impl Revisions {
    /// Read it before the accounts, so that it is never newer than they are.
    pub(super) fn current(&self) -> Revision {
        Revision(self.changes.load(Ordering::Acquire) + 1)
    }

    /// Call it when a change is visible.
    pub(super) fn advance(&self) {
        self.changes.fetch_add(1, Ordering::Release);
        lock(&self.waiters).iter().for_each(|(_, waker)| waker.wake_by_ref());
    }

    pub(super) fn after(&self, seen: Revision) -> NextRevision<'_> {
        NextRevision { revisions: self, seen, registered: None }
    }
}

/// Ends with the current revision, once that is not the one that the caller has seen.
pub(crate) struct NextRevision<'r> {
    revisions: &'r Revisions,
    seen: Revision,
    /// Its key among the waiters, and a copy of the waker there.
    registered: Option<(usize, Waker)>,
}

impl NextRevision<'_> {
    fn unregister(&mut self) {
        if let Some((key, _)) = self.registered.take() {
            lock(&self.revisions.waiters).remove(key);
        }
    }
}

impl Future for NextRevision<'_> {
    type Output = Revision;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Revision> {
        let waker = context.waker();
        if !self.registered.as_ref().is_some_and(|(_, known)| known.will_wake(waker)) {
            self.unregister();
            let key = lock(&self.revisions.waiters).insert(waker.clone());
            self.registered = Some((key, waker.clone()));
        }
        // After the registration, so that no change falls between the two.
        let current = self.revisions.current();
        if current == self.seen { Poll::Pending } else { Poll::Ready(current) }
    }
}

impl Drop for NextRevision<'_> {
    fn drop(&mut self) {
        self.unregister();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::AtomicBool;
    use std::task::Wake;

    use futures_util::FutureExt;

    use super::*;

    #[derive(Default)]
    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    #[test]
    fn a_change_wakes_the_task_that_has_polled_last() {
        let (revisions, tasks) = (Revisions::default(), [(); 2].map(|()| Arc::<Woken>::default()));
        let mut next = revisions.after(revisions.current());
        for task in &tasks {
            let waker = Waker::from(Arc::clone(task));
            assert!(next.poll_unpin(&mut Context::from_waker(&waker)).is_pending());
        }
        revisions.advance();
        assert_eq!(tasks.map(|task| task.0.load(Ordering::Relaxed)), [false, true]);
        assert_eq!(next.now_or_never(), Some(revisions.current()));
        assert!(lock(&revisions.waiters).is_empty());
    }

    #[test]
    fn a_change_before_the_wait_counts() {
        let revisions = Revisions::default();
        assert!(revisions.after(Revision::default()).now_or_never().is_some());
        let seen = revisions.current();
        revisions.advance();
        assert!(revisions.after(seen).now_or_never().is_some());
    }
}
