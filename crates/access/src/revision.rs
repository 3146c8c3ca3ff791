//! Counts the changes that can take a role away: a changed account, or a key that a provider has withdrawn. Wakes the calls
//! that wait for one.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

/// A state of the accounts. The default is earlier than any that a caller can see.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Revision(u64);

#[derive(Default)]
pub(crate) struct Revisions {
    changes: AtomicU64,
    changed: Notify,
}

impl Revisions {
    /// Read it before the accounts, so that it is never newer than they are.
    pub(crate) fn current(&self) -> Revision {
        Revision(self.changes.load(Ordering::Acquire) + 1)
    }

    /// Call it when a change is visible.
    pub(crate) fn advance(&self) {
        self.changes.fetch_add(1, Ordering::Release);
        self.changed.notify_waiters();
    }

    /// Returns the current revision, once that is not the one that the caller has seen.
    pub(crate) async fn after(&self, seen: Revision) -> Revision {
        loop {
            // Before the comparison, so that no change falls between the two.
            let changed = self.changed.notified();
            let current = self.current();
            if current != seen {
                return current;
            }
            changed.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_change_ends_a_wait() {
        let revisions = Revisions::default();
        let mut next = Box::pin(revisions.after(revisions.current()));
        assert!(next.as_mut().now_or_never().is_none());
        revisions.advance();
        assert_eq!(next.now_or_never(), Some(revisions.current()));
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
