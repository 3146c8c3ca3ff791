//! How far a search has got. It is the content of a page token, so it must stay small enough for an address.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use prost::Message;
use proto::steadfast::api::v1::FoundWork;

/// This many results are remembered. Further ones may come twice.
const GIVEN_MAX: usize = 100;

/// A source without a position has been read to its end.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Position {
    /// How many executions, jobs and schedulers there were to look at when the search began.
    #[prost(int64, tag = "1")]
    pub(super) total: i64,
    /// The hashes of results that a source may find again.
    #[prost(fixed64, repeated, tag = "2")]
    pub(super) given: Vec<u64>,
    #[prost(message, repeated, tag = "3")]
    pub(super) executions: Vec<InIndex>,
    #[prost(message, optional, tag = "4")]
    pub(super) jobs: Option<InQueues>,
    #[prost(message, optional, tag = "5")]
    pub(super) schedulers: Option<InQueues>,
    #[prost(int64, optional, tag = "6")]
    pub(super) events_before: Option<i64>,
    #[prost(bool, tag = "7")]
    pub(super) has_seen_events: bool,
}

/// Among the executions of one kind.
#[derive(Clone, PartialEq, Message)]
pub(super) struct InIndex {
    /// A `WorkKind`.
    #[prost(int32, tag = "1")]
    pub(super) kind: i32,
    #[prost(bytes = "vec", optional, tag = "2")]
    pub(super) after: Option<Vec<u8>>,
    #[prost(bool, tag = "3")]
    pub(super) is_at_end: bool,
}

/// Among the job queues, which are begun in the order of their names.
#[derive(Clone, PartialEq, Message)]
pub(super) struct InQueues {
    /// The last one that was begun.
    #[prost(string, tag = "1")]
    pub(super) last: String,
    /// Those that were begun and have more. They take turns.
    #[prost(message, repeated, tag = "2")]
    pub(super) open: Vec<InQueue>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct InQueue {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, optional, tag = "2")]
    pub(super) cursor: Option<String>,
}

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
