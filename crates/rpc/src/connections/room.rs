//! The room of one connection for one kind of messages.

use std::sync::Arc;

use base::memory_limit::scaled;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{LARGE_ROOM, SMALL_ROOM, WAITING_MAX, small_max};

/// It counts bytes.
pub(super) struct Room {
    small: Arc<Semaphore>,
    large: Arc<Semaphore>,
    /// Limits how many requests wait.
    pub(super) waiting: Semaphore,
}

impl Room {
    pub(super) fn new() -> Self {
        Self {
            small: Arc::new(Semaphore::new(scaled(SMALL_ROOM))),
            large: Arc::new(Semaphore::new(scaled(LARGE_ROOM))),
            waiting: Semaphore::new(WAITING_MAX as usize),
        }
    }

    /// The semaphore for a message of this size, and how many permits the message takes: at most all of them.
    fn of(&self, bytes: usize) -> (Arc<Semaphore>, u32) {
        let (room, max) = match bytes <= small_max() {
            true => (&self.small, scaled(SMALL_ROOM)),
            false => (&self.large, scaled(LARGE_ROOM)),
        };
        let taken = u32::try_from(bytes.min(max)).unwrap_or(u32::MAX);
        (room.clone(), taken)
    }

    pub(super) fn try_take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let (room, taken) = self.of(bytes);
        room.try_acquire_many_owned(taken).ok()
    }

    pub(super) async fn take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let (room, taken) = self.of(bytes);
        // The semaphore is never closed, so there is always a permit.
        room.acquire_many_owned(taken).await.ok()
    }
}
