//! A future that either the solo task or its own task polls.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::future::BoxFuture;
use futures_util::task::AtomicWaker;

use super::Shared;
use crate::sync::{Mutex, lock};

// The bits of a guest's state. Only a wake-up that finds none of them asks a task for a poll.
/// It was woken since its last poll has begun.
const WOKEN: u8 = 1;
/// A task polls it.
const RUNNING: u8 = 2;
/// It has returned or panicked.
const ENDED: u8 = 4;

pub(super) struct Guest {
    state: AtomicU8,
    work: Mutex<Work>,
    own_task: AtomicWaker,
    solo: Arc<Shared>,
}

enum Work {
    Pending(BoxFuture<'static, ()>),
    Panicked(Box<dyn Any + Send>),
    Gone,
}

impl Guest {
    /// Polls the work, unless it is not woken or another task has been faster.
    pub(super) fn poll(self: &Arc<Self>) {
        if self.state.compare_exchange(WOKEN, RUNNING, Ordering::AcqRel, Ordering::Relaxed).is_err()
        {
            return;
        }
        let (mut work, waker) = (lock(&self.work), Waker::from(Arc::clone(self)));
        let poll = AssertUnwindSafe(|| match &mut *work {
            Work::Pending(future) => future.as_mut().poll(&mut Context::from_waker(&waker)),
            Work::Panicked(_) | Work::Gone => Poll::Ready(()),
        });
        let has_ended = match catch_unwind(poll) {
            Ok(polled) => polled.is_ready(),
            Err(panic) => {
                *work = Work::Panicked(panic);
                true
            }
        };
        drop(work);
        if has_ended {
            self.state.store(ENDED, Ordering::Release);
            self.wake_own_task();
        } else if self.state.fetch_and(!RUNNING, Ordering::AcqRel) & WOKEN != 0 {
            self.ask_for_poll();
        }
    }

    pub(super) fn wake_own_task(&self) {
        self.own_task.wake();
    }

    fn ask_for_poll(self: &Arc<Self>) {
        if !self.solo.try_enqueue(self) {
            self.wake_own_task();
        }
    }
}

impl Wake for Guest {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.fetch_or(WOKEN, Ordering::AcqRel) == 0 {
            self.ask_for_poll();
        }
    }
}

/// The future of a guest's own task. Dropping it drops the work, even if wakers keep the guest alive.
pub(super) struct OwnTask(Arc<Guest>);

impl OwnTask {
    pub(super) fn new(work: BoxFuture<'static, ()>, solo: Arc<Shared>) -> Self {
        let (work, own_task) = (Mutex::new(Work::Pending(work)), AtomicWaker::new());
        Self(Arc::new(Guest { state: WOKEN.into(), work, own_task, solo }))
    }

    fn take_work(&self) -> Work {
        std::mem::replace(&mut lock(&self.0.work), Work::Gone)
    }
}

impl Future for OwnTask {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.0.own_task.register(context.waker());
        self.0.poll();
        if self.0.state.load(Ordering::Acquire) & ENDED == 0 {
            return Poll::Pending;
        }
        match self.take_work() {
            Work::Panicked(panic) => resume_unwind(panic),
            Work::Pending(_) | Work::Gone => Poll::Ready(()),
        }
    }
}

impl Drop for OwnTask {
    /// If the solo task is polling the work, this waits for the end of that poll.
    fn drop(&mut self) {
        drop(self.take_work());
    }
}
