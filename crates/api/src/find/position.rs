//! How far a search has got. It is the content of a page token, so it must stay small enough for an address.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use proto::steadfast::api::v1::FoundWork;

pub(super) use crate::schemas::find::{InIndex, InQueue, InQueues, Position};

/// This many results are remembered. Further ones may come twice.
const GIVEN_MAX: usize = 100;

impl Position {
    pub(super) fn is_at_end(&self) -> bool {
        self.executions.is_empty()
            && self.jobs.is_none()
            && self.schedulers.is_none()
            && self.events_before.is_none()
    }

    /// Whether the caller does not have this result yet. `may_recur`: a source may find it again.
    pub(super) fn is_new(&mut self, work: &FoundWork, may_recur: bool) -> bool {
        let mut hasher = DefaultHasher::new();
        (work.kind, &work.job_queue, &work.id, &work.run_id).hash(&mut hasher);
        let hash = hasher.finish();
        let is_new = !self.given.contains(&hash);
        if is_new && may_recur && self.given.len() < GIVEN_MAX {
            self.given.push(hash);
        }
        is_new
    }
}
