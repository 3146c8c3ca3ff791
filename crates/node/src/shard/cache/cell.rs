//! One cached execution: its state and what the shard keeps beside it.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::memory_budget::{MemoryBudget, Share, Use};
use bytes::Bytes;
use chunks::Packer;
use engine::execution::{Execution, Record, RowAnswer};
use engine::owned_rows::{RowOwner, Ticket};
use engine::values::ids::EventId;
use engine::values::time::Timestamp;
use engine::workflows::workflow::held_task;
use proto::temporal::api::query::v1::WorkflowQuery;
use store::{ExecutionKey, FoundRows, NewRecord, StoreFuture};
use telemetry::audit::PendingEntry;
use telemetry::call_context::CallContext;
use tokio::sync::mpsc;

use crate::shard::CallError;
use crate::shard::answer::{Answer, AnswerTo, News, QueryAnswer};
use crate::shard::history::encoded;
use crate::shard::history::pages::InMemory;
use crate::shard::history::tail::Tail;

/// The sequence number of a shard's commit. Commits begin at 1, so 0 always counts as durable.
pub(crate) type CommitId = u64;

/// A snapshot is due after this many records.
const SNAPSHOT_RECORDS: u32 = 256;
/// A snapshot is also due after this many bytes of records, if they have more bytes than the last snapshot.
const SNAPSHOT_BYTES: usize = 64 << 10;
/// A state of more bytes gets no snapshot, and is loaded from its whole journal. The store refuses
/// a value of a gigabyte, which would fail the group commit of all shards.
const SNAPSHOT_WEIGHT_MAX: usize = 256 << 20;

pub(crate) struct Cell {
    /// The run's state: the fold of its journal, plus volatile state that is never stored.
    pub(crate) state: Execution,
    pub(crate) key: ExecutionKey,
    pub(crate) tail: Tail,
    /// The chunks that an open workflow with envelopes has stored, for deduplication. A failed
    /// commit drops the whole cell, so the packer never refers to a chunk that the store lacks.
    pub(crate) packer: Option<Box<Packer>>,
    /// Whether the run is the current run of its workflow id.
    pub(crate) current: bool,
    /// Whether the run was open after its last step.
    pub(crate) was_open: bool,
    /// The wake time in the store's index, in ns since the epoch.
    pub(crate) stored_wake: Option<i64>,
    /// The last commit that wrote the run. Answers about the run wait until this commit is durable.
    pub(crate) last_commit: CommitId,
    /// The time of the run's earliest entry in the shard's heap of deadlines.
    pub(crate) armed: Option<Timestamp>,
    /// Whether the wall clock was set back after the run's deadline was computed. The run then gets
    /// a deadline step even if nothing is due, so that it can recompute the deadline.
    pub(crate) clock_was_set_back: bool,
    /// The reference bit of the CLOCK eviction: whether a call has used the run since the last
    /// sweep.
    pub(crate) touched: bool,
    /// The run's estimated size in bytes, as last counted by the cache.
    pub(crate) weight: usize,
    /// The budget's share for the signals and updates that wait in memory for a worker.
    waiting_share: Option<Share>,
    /// The memory reserved for the run's load, held until the work that caused the load is done.
    pub(crate) load_share: Option<Share>,
    /// Records since the last snapshot.
    pub(crate) records_since: u32,
    /// The bytes of the records since the last snapshot.
    pub(crate) bytes_since: usize,
    pub(crate) snapshot_bytes: usize,
    /// The callers that wait for the run to change. Boxed, because few cells have any.
    pub(crate) waiting: Option<Box<Waiting>>,
    /// Whether the run was loaded between two epochs, when a failed commit could still take effect.
    /// Such a cell is dropped when the next epoch opens.
    pub(crate) may_be_stale: bool,
    /// The pending callers and read of a row owner. `None` for other kinds.
    pub(crate) row_work: Option<Box<RowWork>>,
    /// The audit entries of updates that are not accepted yet, by the ids of the updates.
    pub(crate) update_entries: Vec<(Arc<str>, Arc<PendingEntry>)>,
    /// A copy of all records while the journal is short, which [`Cell::check_step`] replays.
    #[cfg(debug_assertions)]
    pub(crate) journal: Option<Vec<Bytes>>,
}

/// The pending callers and read of a row owner. They are dropped with the owner's cell, so an old
/// read cannot deliver its rows to a reloaded owner.
#[derive(Default)]
pub(crate) struct RowWork {
    pub(crate) callers: BTreeMap<Ticket, RowCaller>,
    pub(crate) read: Option<StoreFuture<Vec<FoundRows>>>,
    /// Whether the owner is in the shard's `busy_owners` queue.
    pub(crate) is_listed: bool,
}

pub(crate) struct RowCaller {
    pub(crate) answer: AnswerTo<RowAnswer>,
    pub(crate) context: CallContext,
}

#[derive(Default)]
pub(crate) struct Waiting {
    pub(crate) readers: Vec<(When, Box<dyn StateRead>)>,
    /// The query that waits for a workflow task.
    pub(crate) query: Option<BufferedQuery>,
    pub(crate) updates: Vec<UpdateWaiter>,
    /// The number of callers at which disconnected ones are next swept out. The threshold doubles
    /// with the live callers, so the amortized cost of adding a caller is constant.
    tidy_at: usize,
}

impl Waiting {
    /// Fails the waiting query and updates with `ShardNotHere`. Readers are just dropped: their
    /// long polls end empty, and clients poll again.
    pub(crate) fn shard_closes(self, shard: u32) {
        // The callers may have disconnected.
        if let Some(query) = self.query {
            let _ = query.answer.send(Err(CallError::ShardNotHere(shard)));
        }
        for update in self.updates {
            let _ = update.news.send(Err(CallError::ShardNotHere(shard)));
        }
    }

    fn is_empty(&self) -> bool {
        self.readers.is_empty() && self.query.is_none() && self.updates.is_empty()
    }

    /// Whether a connected caller prevents the run's eviction: a reader that exists to pin it, an
    /// update that is not accepted yet, or a buffered query.
    fn pins(&self) -> bool {
        self.readers.iter().any(|(when, read)| *when == When::Never && !read.is_abandoned())
            || self.updates.iter().any(|waiter| !waiter.is_accepted && !waiter.news.is_closed())
            || self.query.as_ref().is_some_and(|query| !query.answer.is_closed())
    }

    /// Whether a caller is still connected.
    pub(super) fn has_waiter(&self) -> bool {
        self.readers.iter().any(|(_, read)| !read.is_abandoned())
            || self.updates.iter().any(|waiter| !waiter.news.is_closed())
            || self.query.as_ref().is_some_and(|query| !query.answer.is_closed())
    }

    /// Forgets callers that have disconnected.
    fn make_room(&mut self) {
        if self.query.as_ref().is_some_and(|query| query.answer.is_closed()) {
            self.query = None;
        }
        if self.readers.len() + self.updates.len() >= self.tidy_at {
            self.readers.retain(|(_, read)| !read.is_abandoned());
            self.updates.retain(|waiter| !waiter.news.is_closed());
            self.tidy_at = 2 * (self.readers.len() + self.updates.len()) + 8;
        }
    }
}

/// What a reader waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// The history has an event with a greater id, or the run is closed. Events that are not stored yet count.
    EventsAfter(EventId),
    /// The journal has more records than this many.
    RecordsAfter(u64),
    Closed,
    /// New events are buffered behind the workflow task with this started event, or that task has
    /// ended.
    TaskInterrupted(EventId),
    /// The event bus has answered all requests of a function run.
    BusAnswered,
    /// Never satisfied. The reader only pins the run in memory until its caller disconnects.
    Never,
}

/// A request to read one run's state.
pub(crate) trait StateRead: Answer {
    /// Reads the cell and keeps the result for the answer. The shard calls this at most once.
    fn read(&mut self, cell: &Cell);
    /// Whether the caller has disconnected.
    fn is_abandoned(&self) -> bool;
}

pub(crate) struct UpdateWaiter {
    pub(crate) update_id: Arc<str>,
    /// Whether the workflow has accepted the update. Until then, the update exists only in memory.
    pub(crate) is_accepted: bool,
    pub(crate) news: mpsc::UnboundedSender<News>,
}

pub(crate) struct BufferedQuery {
    pub(crate) id: String,
    pub(crate) query: WorkflowQuery,
    pub(crate) answer: AnswerTo<QueryAnswer>,
}

impl Cell {
    pub(crate) fn new(state: Execution, key: ExecutionKey) -> Self {
        Self {
            was_open: state.is_open(),
            state,
            key,
            tail: Tail::default(),
            packer: None,
            current: false,
            stored_wake: None,
            last_commit: 0,
            armed: None,
            clock_was_set_back: false,
            touched: true,
            weight: 0,
            waiting_share: None,
            load_share: None,
            update_entries: Vec::new(),
            records_since: 0,
            bytes_since: 0,
            snapshot_bytes: 0,
            waiting: None,
            may_be_stale: false,
            row_work: None,
            #[cfg(debug_assertions)]
            journal: Some(Vec::new()),
        }
    }

    pub(crate) fn history(&self) -> InMemory<'_> {
        InMemory { key: &self.key, state: &self.state, tail: &self.tail }
    }

    pub(crate) fn satisfies(&self, when: When) -> bool {
        let state = &self.state;
        match when {
            When::EventsAfter(event_id) => {
                !state.is_open() || state.last_visible_event_id() > event_id
            }
            When::RecordsAfter(seq) => state.seq() > seq,
            When::Closed => !state.is_open(),
            When::TaskInterrupted(started) => {
                state.workflow().and_then(|it| held_task::has_buffered_events(it, started))
                    != Some(false)
            }
            When::BusAnswered => !state.function_run().is_some_and(|run| run.awaits_bus()),
            When::Never => false,
        }
    }

    /// Whether the records since the last snapshot outweigh it.
    pub(crate) fn snapshot_due(&self) -> bool {
        self.state.is_open()
            && (self.records_since >= SNAPSHOT_RECORDS || self.bytes_since >= SNAPSHOT_BYTES)
            && self.bytes_since >= self.snapshot_bytes
            && self.state.weight() <= SNAPSHOT_WEIGHT_MAX
    }

    /// Appends a record without an envelope to the journal. Returns it as the store keeps it.
    pub(crate) fn append(
        &mut self,
        seq: u64,
        first_event_id: EventId,
        record: &Record,
    ) -> NewRecord {
        self.append_encoded(seq, first_event_id, record, record.encode())
    }

    pub(crate) fn append_encoded(
        &mut self,
        seq: u64,
        first_event_id: EventId,
        record: &Record,
        bytes: Bytes,
    ) -> NewRecord {
        self.count_record(bytes.len());
        self.tail.push(seq, first_event_id, encoded::of_record(&bytes, record.history()));
        #[cfg(debug_assertions)]
        if let Some(journal) = &mut self.journal {
            journal.push(bytes.clone());
        }
        NewRecord { seq, bytes }
    }

    pub(crate) fn count_record(&mut self, bytes: usize) {
        self.records_since = self.records_since.saturating_add(1);
        self.bytes_since = self.bytes_since.saturating_add(bytes);
    }

    /// The state as a row owner. Panics unless the execution is a queue set or an event bus.
    pub(crate) fn owner_mut(&mut self) -> &mut dyn RowOwner {
        let Some(owner) = self.state.row_owner_mut() else {
            unreachable!("{} owns no rows", self.key.id);
        };
        owner
    }

    pub(crate) fn snapshotted(&mut self, bytes: usize) {
        self.records_since = 0;
        self.bytes_since = 0;
        self.snapshot_bytes = bytes;
    }

    /// Whether the run must not be evicted: it has state that is not in its journal, a pending
    /// deletion, a caller that pins it, unanswered messages, or a deadline that is due.
    pub(crate) fn is_pinned(&mut self, now: Timestamp) -> bool {
        if self.waiting.as_deref().is_some_and(|waiting| !waiting.has_waiter()) {
            self.waiting = None;
        }
        self.state.is_volatile()
            || self.state.is_deleting()
            || self.waiting.as_deref().is_some_and(Waiting::pins)
            || self.state.has_messages()
            || self.armed.is_some_and(|at| at <= now)
    }

    /// A rough estimate of its bytes in memory.
    pub(crate) fn estimate(&self) -> usize {
        let packer = self.packer.as_deref().map_or(0, Packer::weight);
        self.state.weight() + self.tail.bytes() + packer
    }

    /// Counts the signals and updates that wait in memory for a worker.
    pub(crate) fn count_waiting(&mut self, budget: &Arc<MemoryBudget>) {
        let bytes = self.state.size_waiting();
        if bytes != self.waiting_share.as_ref().map_or(0, Share::bytes) {
            let count = || budget.count(Use::Messages, Some(self.key.namespace), bytes);
            self.waiting_share = (bytes > 0).then(count);
        }
    }

    /// Refuses the requests that a row owner has not answered.
    pub(crate) fn refuse_row_callers(&mut self, error: &CallError) {
        let (Some(work), Some(owner)) = (self.row_work.take(), self.state.row_owner()) else {
            return;
        };
        let begun = owner.begun();
        for (ticket, caller) in work.callers {
            let error = match error {
                // On `ShardNotHere`, the frontend forwards the whole request to the next owner. A
                // request that has begun may be partly applied, so it must not be repeated that
                // way.
                CallError::ShardNotHere(_) if begun.contains(&ticket) => CallError::Unavailable(
                    "the shard has moved to another node during the request".to_owned(),
                ),
                error => error.clone(),
            };
            // The caller may have disconnected.
            let _ = caller.answer.send(Err(error));
        }
    }

    /// The run's waiting callers, ready for one to be added. Sweeps out disconnected callers.
    pub(crate) fn waiting_mut(&mut self) -> &mut Waiting {
        let waiting = self.waiting.get_or_insert_default();
        waiting.make_room();
        waiting
    }

    /// Removes the readers whose condition now holds, lets each read the state, and returns them.
    pub(crate) fn take_satisfied(&mut self) -> Vec<Box<dyn StateRead>> {
        let Some(mut waiting) = self.waiting.take() else {
            return Vec::new();
        };
        let satisfied = waiting.readers.extract_if(.., |(when, _)| self.satisfies(*when));
        let satisfied = satisfied.map(|(_, mut read)| {
            read.read(self);
            read
        });
        let satisfied = satisfied.collect();
        if !waiting.is_empty() {
            self.waiting = Some(waiting);
        }
        satisfied
    }
}

pub(crate) fn key_of(slot: u16, state: &Execution) -> ExecutionKey {
    ExecutionKey {
        slot,
        namespace: state.namespace_id(),
        kind: state.kind().number(),
        id: Arc::clone(state.id()),
        run_id: state.run_id(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::shard::CallError;

    struct Connected(Arc<AtomicUsize>);

    impl StateRead for Connected {
        fn read(&mut self, _: &Cell) {}
        fn is_abandoned(&self) -> bool {
            self.0.fetch_add(1, Ordering::SeqCst);
            false
        }
    }

    impl Answer for Connected {
        fn send(self: Box<Self>, _: Result<(), CallError>) {}
    }

    #[test]
    fn a_reader_costs_the_same_however_many_wait() {
        const MANY: usize = 1000;
        let asked = Arc::<AtomicUsize>::default();
        let mut waiting = Waiting::default();
        for _ in 0..MANY {
            waiting.make_room();
            waiting.readers.push((When::Closed, Box::new(Connected(Arc::clone(&asked)))));
        }
        assert!(waiting.has_waiter());
        let asked = asked.load(Ordering::SeqCst);
        assert!(asked < 3 * MANY, "{asked}");
    }
}
