//! Shards: each is the single writer of the executions in a range of hash slots.
//!
//! A call goes into a shard's inbox. Its answer comes back once everything that it rests on is durable. There are no locks
//! around the state of executions: a shard is one task that owns them. It loads, commits, and answers callers; the engine
//! decides everything else.
//!
//! - [`shards`]: how others reach the shards. [`shard`], [`sleep`]: the loop of a shard. [`inbox`]: what it does with a call.
//! - [`step`], [`start`], [`update`], [`query`], [`reset`], [`outbox`]: what is done to an execution.
//!   [`remote_messages`]: messages to executions on other nodes.
//! - [`jobs`], [`event_bus`]: how others reach job queues and events. [`row_owners`]: how a shard runs these.
//!   [`owned_rows`]: their reads.
//! - [`cell`], [`cache`], [`tail`]: executions in memory. [`load`]: how they get there. [`deadlines`], [`fire`]: when they have work.
//!   [`wake_at`], [`wake_ups`], [`wake_times`]: when executions that are not in memory have work.
//! - [`expiry`], [`expiry_lanes`], [`expiry_news`], [`expiry_group`], [`expiry_count`]: deleting closed runs after their retention.
//! - [`streams`]: how others reach streams. [`stream_owners`], [`stream_checks`], [`stream_checker`]: how streams end with their owners.
//! - [`deletion`]: deletions that callers ask for.
//! - [`cold`]: calls that need more of a run than its stub. [`envelopes`]: workflows with large records.
//! - [`pipeline`], [`release`]: writes, and what waits until they are durable.
//! - [`history`], [`events`]: reading history. [`attempts`]: the attempts of activities.
//!   [`hash_slot`]: the shard of an execution. [`check`]: whether shards can write.
//!
//! May use `matching`, `peers`, `registry`, `statistics`, `visibility` and the store.

mod answer;
mod attempts;
mod audit;
mod cache;
mod call;
mod cell;
mod check;
mod cold;
mod counters;
mod deadlines;
mod deletion;
mod envelopes;
mod event_bus;
mod events;
mod eviction;
mod expiry;
mod expiry_count;
mod expiry_group;
mod expiry_lanes;
mod expiry_news;
mod fire;
mod hash_slot;
mod history;
mod inbox;
mod inboxes;
mod jobs;
mod load;
mod lookup;
mod outbox;
mod owned_rows;
mod permits;
mod pipeline;
mod quarantine;
mod query;
mod reader;
mod release;
mod remote_messages;
mod reset;
mod row;
mod row_owners;
mod running_attempts;
#[expect(clippy::module_inception, reason = "it has the type of that name")]
mod shard;
mod shards;
mod short_journal;
mod sleep;
mod start;
mod step;
mod steps;
mod stream_checker;
mod stream_checks;
mod stream_owners;
mod streams;
mod tail;
mod trace;
mod update;
mod wake_at;
mod wake_times;
mod wake_ups;

pub use base::error::CallError;
use bytes::Bytes;
use engine::execution::Reply;
use engine::values::ids::EventId;
use engine::workflows::workflow::StartReply;
use proto::temporal::api::query::v1::WorkflowQuery;
use tokio::time::Instant;
use uuid::Uuid;

pub(crate) use self::answer::QueryAnswer;
pub use self::attempts::AttemptsRequest;
pub(crate) use self::check::Check;
pub use self::check::ShardFault;
pub use self::hash_slot::{SHARD_COUNT, shard_of};
pub use self::hash_slot::{slot_of, slot_of_kind};
pub use self::history::closed_history;
pub use self::row::{attribute_value, row};
pub(crate) use self::running_attempts::RunningAttempts;
pub(crate) use self::shards::{ShardOptions, Shards};
pub use self::steps::Steps;
pub(crate) use self::update::FollowedUpdate;
use crate::registry::namespaces::{NamespaceById, NamespaceLookup};

#[derive(Debug)]
pub struct Started {
    pub reply: StartReply,
    /// The history of the eager workflow task in the reply.
    pub history: Option<TaskHistory>,
    pub update: Option<FollowedUpdate>,
}

#[derive(Debug)]
pub struct Stepped {
    pub run_id: Uuid,
    pub reply: Reply,
    /// The history of the workflow task in the reply.
    pub history: Option<TaskHistory>,
    pub queries: Vec<(String, WorkflowQuery)>,
}

/// The events that go out with a workflow task.
#[derive(Debug, Clone, Default)]
pub struct TaskHistory {
    /// Encoded `History` fragments; concatenated they are one valid encoded `History`.
    pub fragments: Vec<Bytes>,
    /// Where the next page begins: the `next_page_token` of the poll response. The last page has the events that are not
    /// stored yet.
    pub next: Option<HistoryCursor>,
    /// The events are lean, and so are those of the next pages.
    pub lean: bool,
}

/// A position between two events of a run's history. Page tokens have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistoryCursor {
    pub run_id: Uuid,
    /// Forward: the first record to read. Reverse: the last one.
    pub seq: u64,
    /// Forward: the first event to give. Reverse: the last one.
    pub event_id: EventId,
}

#[derive(Debug, Clone, Default)]
pub struct HistoryRequest {
    /// The run; `None` is the current one. Ignored with a cursor.
    pub run_id: Option<Uuid>,
    /// Where to begin; `None` is the beginning (or the end, in reverse).
    pub from: Option<HistoryCursor>,
    /// The most batches on a page: records that have events. 0 means 256, which is the maximum.
    pub page_size: usize,
    /// Newest first.
    pub reverse: bool,
    /// Append the events of a transient workflow task to the last page: true for all clients but the
    /// `temporal` command line and the pages (docs/reference/behaviour.md#reading-history).
    pub transient: bool,
    /// How long to wait for the next event, if the run is open and has none at the cursor.
    pub wait_until: Option<Instant>,
    /// Leave out the large inputs of activities.
    pub lean: bool,
    /// In reverse, and without a cursor: begin with this event.
    pub at: Option<EventId>,
}

#[derive(Debug, Clone)]
pub struct HistoryPage {
    /// As in [`TaskHistory`]. Empty when a wait has ended without a new event.
    pub fragments: Vec<Bytes>,
    /// Where the next page begins, or later events will.
    pub next: HistoryCursor,
    pub more: bool,
    /// The run is open, so there can be later events.
    pub open: bool,
}

impl HistoryPage {
    fn nothing_new(cursor: HistoryCursor) -> Self {
        Self { fragments: Vec::new(), next: cursor, more: false, open: true }
    }
}

/// What a reader waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// The history has an event with a greater id, or the run is closed. Events that are not stored yet count.
    EventsAfter(EventId),
    /// The journal has more records than so many.
    RecordsAfter(u64),
    Closed,
}
