//! The way of a request to the writer, and a short cut for a batch that comes alone.
//!
//! To wake the writer's thread, and to be woken by it, costs more CPU than a commit to the redo log. So while that thread sleeps, it
//! lends its [`Writer`], and a caller may commit on its own thread.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SendError, Sender};
use std::sync::{Arc, Mutex, MutexGuard};

use super::queue::Request;
use super::writer::{Lent, Writer};
use crate::item::{Counters, Item};
use crate::sync::lock;

pub(super) struct Inbox {
    requests: Sender<Request>,
    writer: Arc<Lent>,
    counters: Arc<Counters>,
    /// Changes only under the lock of `held`. If it is false, `held` is empty, and a sender needs no lock.
    is_holding: AtomicBool,
    held: Mutex<Option<Item>>,
}

impl Inbox {
    pub(super) fn new(
        requests: Sender<Request>,
        writer: Arc<Lent>,
        counters: Arc<Counters>,
    ) -> Self {
        Self { requests, writer, counters, is_holding: false.into(), held: Mutex::default() }
    }

    /// Writes keep their order. If the writer is gone, the request is dropped and with it the reply.
    pub(super) fn send(&self, request: Request) {
        if self.is_holding.load(Ordering::Acquire) {
            let mut held = lock(&self.held);
            // A held item counts as queued, too.
            let may_hold = self.is_holding.load(Ordering::Relaxed) && self.counters.queued() == 1;
            if may_hold && let Request::Write(item @ Item::Commit { .. }) = request {
                *held = Some(item);
                return;
            }
            let unsent = self.pass_on(&mut held);
            drop((held, unsent));
        }
        drop(self.requests.send(request));
    }

    /// Release the lock before you drop the result: dropping it wakes the item's caller, whose waker may use the inbox.
    #[must_use]
    fn pass_on(&self, held: &mut Option<Item>) -> Option<SendError<Request>> {
        self.requests.send(Request::Write(held.take()?)).err()
    }
}

/// Lets a caller commit on its own thread. The commit is as durable as any other, and keeps its place in their order.
#[derive(Clone)]
pub struct InlineCommits(pub(super) Arc<Inbox>);

impl InlineCommits {
    /// From now on, the store holds back a batch that comes while nothing else is queued. The batch waits for [`Self::commit_held`],
    /// for [`Self::release`], or for the next request to the writer.
    pub fn hold(&self) {
        let _held = lock(&self.0.held);
        self.0.is_holding.store(true, Ordering::Relaxed);
    }

    /// Commits the held batch, and returns whether it has done so. **It blocks while the disk syncs.** If the store expects a slow
    /// commit, the writer's thread gets the batch instead. But a batch that the redo log refuses needs a whole transaction, on this thread.
    pub fn commit_held(&self) -> bool {
        let mut held = lock(&self.0.held);
        let Some(item) = held.as_ref() else { return false };
        let is_ready = |lent: &MutexGuard<'_, Option<Box<Writer>>>| {
            lent.as_ref().is_some_and(|writer| writer.commits_quickly(item))
        };
        let Some(mut lent) = self.0.writer.try_lock().ok().filter(is_ready) else {
            let unsent = self.0.pass_on(&mut held);
            drop((held, unsent));
            return false;
        };
        let (items, writer) = (Vec::from_iter(held.take()), lent.take());
        // Later requests cannot overtake the batch, because the thread waits for `lent`.
        drop(held);
        let commit = AssertUnwindSafe(move || {
            let mut writer = writer?;
            writer.commit(items);
            Some(writer)
        });
        // A panic ends the writer, as it does on the writer's thread.
        *lent = catch_unwind(commit).ok().flatten();
        true
    }

    /// Ends [`Self::hold`]. The writer's thread gets the held batch.
    pub fn release(&self) {
        let mut held = lock(&self.0.held);
        let unsent = self.0.pass_on(&mut held);
        self.0.is_holding.store(false, Ordering::Release);
        drop((held, unsent));
    }
}
