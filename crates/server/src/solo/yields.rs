//! The server's two ways to let other tasks run. Use them in place of Tokio's `yield_now`.

use std::cell::Cell;
use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;

thread_local! {
    /// Whether the solo task is polling a guest on this thread.
    pub(super) static IS_IN_SOLO: Cell<bool> = const { Cell::new(false) };
}

/// The tasks in [`yield_to_network`].
static YIELDING: AtomicUsize = AtomicUsize::new(0);

/// Lets the tasks run that are ready. In the solo task, this saves the wake-up of a second thread.
pub(crate) async fn yield_to_ready() {
    if !IS_IN_SOLO.get() {
        return yield_to_network().await;
    }
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Also lets the thread read the network, and run the tasks that this wakes.
pub(crate) async fn yield_to_network() {
    struct Yielding;

    impl Drop for Yielding {
        fn drop(&mut self) {
            YIELDING.fetch_sub(1, Ordering::Relaxed);
        }
    }

    YIELDING.fetch_add(1, Ordering::Relaxed);
    let _yielding = Yielding;
    tokio::task::yield_now().await;
}

/// Whether this thread may wait for the disk. No other thread can resume a task that has yielded on it, and such a task may hold a turn that
/// all connections need.
pub(super) fn may_block() -> bool {
    YIELDING.load(Ordering::Relaxed) == 0
}
