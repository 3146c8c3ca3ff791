//! The workers whose caches have no lost events of a run.

use std::sync::Arc;

use crate::values::time::Timestamp;

/// A worker that the run has forgotten only has one more completion refused.
const WORKERS_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SoundCaches {
    /// The loss of commits for which this holds.
    pub(crate) after: Timestamp,
    /// The sticky queues of the workers, the newest last.
    pub(crate) queues: Vec<Arc<str>>,
}

impl SoundCaches {
    pub(crate) fn has(&self, queue: &str, lost_at: Timestamp) -> bool {
        self.after >= lost_at && self.queues.iter().any(|known| **known == *queue)
    }

    pub(super) fn add(&mut self, queue: &str, lost_at: Timestamp) {
        if self.after != lost_at {
            *self = Self { after: lost_at, queues: Vec::new() };
        } else if self.queues.len() >= WORKERS_MAX {
            self.queues.remove(0);
        }
        self.queues.push(queue.into());
    }
}
