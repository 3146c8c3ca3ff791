//! The commit pipeline: the store gets writes in batches, in order. Answers and effects are held back until their batch is
//! durable.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use base::memory_budget::{MemoryBudget, Share, Size, Use};
use bytes::Bytes;
use clock::Clock;
use store::{AuditEntry, Batch, Store, StoreError, StoreFuture, Write};
use telemetry::audit::PendingEntry;
use telemetry::call_context::CallContext;
use telemetry::traces::SpanContext;
use tokio::time::{Instant, Sleep, sleep};
use uuid::Uuid;

use super::release::Release;
use super::trace::CommitSpans;
use crate::shard::cache::cell::CommitId;
use crate::shard::counters::Counters;
use crate::shard::hash_slot::shard_of;

/// Backpressure: the shard takes new requests only while fewer writes than this are not durable,
/// because a new write would wait behind all of them.
const WRITES_MAX: usize = 32;
/// As `WRITES_MAX`, for the bytes of the writes that are not durable.
const BYTES_MAX: usize = 64 << 10;
/// The shard fires deadlines only while fewer of their writes than this are not durable. The limit
/// is separate, so that deadlines and requests do not starve each other.
const DUE_MAX: usize = 8;
/// After this many consecutive failed commits, deadlines and workflow tasks pause for `REST`. On a full disk, their
/// writes would otherwise fail each new epoch before expiry could use it to free space.
const FAILURES_MAX: u32 = 3;
/// The length of the pause after repeated failures. This is longer than a round of expiry.
const REST: Duration = Duration::from_secs(3);

pub(crate) struct Pipeline {
    shard: u32,
    epoch: u64,
    /// The number of the next batch, which the store does not have yet.
    next: CommitId,
    /// The writes in the next batch.
    writes: Vec<Write>,
    /// The audit entries that are committed with the next batch.
    audit: Vec<AuditEntry>,
    /// Pending writes of store notes, such as a raised format level, that must be durable before
    /// the next batch is submitted.
    notes: Vec<StoreFuture<()>>,
    /// The context of the call that the shard carries out now. The next writes belong to that call.
    pub(crate) context: CallContext,
    spans: CommitSpans,
    /// The answers and effects that are held until the next batch is durable.
    releases: Vec<Release>,
    /// The totals of all writes that are not durable yet.
    pending: Totals,
    /// The budget's share for the pending writes and for the store's copy of them.
    share: Share,
    /// The totals of the writes in the next batch.
    gathered: Totals,
    /// Whether the shard is firing deadlines, so that new writes count against `DUE_MAX`.
    firing_deadlines: bool,
    /// Batches that the store has, oldest first. Their numbers have no gaps and end before `next`.
    flying: VecDeque<Flight>,
    /// How often the store was unavailable since the last durable commit.
    failures: u32,
    /// The timer of the pause after repeated failed commits.
    rest: Option<Pin<Box<Sleep>>>,
    counters: Arc<Counters>,
}

struct Flight {
    commit: StoreFuture<()>,
    since: Instant,
    namespaces: Vec<Uuid>,
    releases: Vec<Release>,
    totals: Totals,
}

/// Totals over some writes.
#[derive(Default, Clone, Copy)]
struct Totals {
    writes: usize,
    bytes: usize,
    /// How many of the writes were caused by deadlines.
    due: usize,
}

impl Totals {
    fn of(write: &Write, is_due: bool) -> Self {
        let record = write.record.as_ref().map_or(0, |record| record.bytes.len());
        let snapshot = write.snapshot.as_ref().map_or(0, |snapshot| snapshot.bytes.len());
        Self {
            writes: 1,
            bytes: record
                + snapshot
                + write
                    .owned_rows
                    .iter()
                    .flat_map(|(_, value)| value)
                    .map(Bytes::len)
                    .sum::<usize>(),
            due: is_due.into(),
        }
    }

    fn add(&mut self, other: Self) {
        self.writes += other.writes;
        self.bytes += other.bytes;
        self.due += other.due;
    }

    fn take_away(&mut self, other: Self) {
        self.writes -= other.writes;
        self.bytes -= other.bytes;
        self.due -= other.due;
    }
}

impl Pipeline {
    pub(crate) fn new(shard: u32, counters: Arc<Counters>, budget: &Arc<MemoryBudget>) -> Self {
        Self {
            shard,
            epoch: 0,
            next: 1,
            writes: Vec::new(),
            audit: Vec::new(),
            notes: Vec::new(),
            context: CallContext::default(),
            spans: CommitSpans::default(),
            releases: Vec::new(),
            pending: Totals::default(),
            share: budget.share(Use::Commits, Size::Large, None),
            gathered: Totals::default(),
            firing_deadlines: false,
            flying: VecDeque::new(),
            failures: 0,
            rest: None,
            counters,
        }
    }

    pub(crate) fn set_epoch(&mut self, epoch: u64) {
        self.epoch = epoch;
    }

    /// The epoch in which the shard writes, or 0 before its first epoch.
    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    pub(crate) fn durable(&self) -> CommitId {
        // The cast is safe: far fewer than 2^64 batches are in flight.
        self.next - 1 - self.flying.len() as u64
    }

    /// The commit that gets the next write.
    pub(crate) fn next(&self) -> CommitId {
        self.next
    }

    /// Whether the shard should take more requests. If not, it asks again when a commit is durable or a load has ended.
    pub(crate) fn has_room(&self, expected_writes: usize) -> bool {
        self.pending.writes + expected_writes < WRITES_MAX && self.pending.bytes < BYTES_MAX
    }

    /// Whether the shard should take more reports of workers.
    pub(crate) fn has_room_for_reports(&self) -> bool {
        self.pending.writes < 4 * WRITES_MAX && self.pending.bytes < 4 * BYTES_MAX
    }

    /// Whether the shard should fire more deadlines.
    pub(crate) fn has_room_for_due(&self) -> bool {
        self.pending.due < DUE_MAX && !self.is_resting()
    }

    /// Whether the shard pauses after repeated failed commits. A durable commit ends the pause early.
    pub(crate) fn is_resting(&self) -> bool {
        self.rest.is_some()
    }

    /// Says whether the next writes are for deadlines.
    pub(crate) fn set_firing_deadlines(&mut self, firing: bool) {
        self.firing_deadlines = firing;
    }

    /// Whether everything is durable.
    pub(crate) fn is_idle(&self) -> bool {
        self.writes.is_empty() && self.flying.is_empty()
    }

    /// Puts a write into the next batch, with the audit entry of the present call. Returns the number of its commit.
    pub(crate) fn write(&mut self, write: Write) -> CommitId {
        assert_eq!(shard_of(write.key.slot), self.shard, "a write is for another shard");
        assert!(self.epoch > 0, "shard {} writes before its first epoch", self.shard);
        let totals = Totals::of(&write, self.firing_deadlines);
        self.pending.add(totals);
        self.recount();
        self.gathered.add(totals);
        self.writes.push(write);
        if let Some(call) = &self.context.trace {
            self.spans.add(call);
        }
        if let Some(entry) = self.context.audit.take() {
            self.audit(&entry);
        }
        self.next
    }

    /// Charges the budget for twice the pending bytes, because the store has a copy. Rounds down to
    /// 16 KiB, so that small writes do not touch the counters that all shards share.
    fn recount(&mut self) {
        const STEP: usize = 16 << 10;
        self.share.resize(2 * self.pending.bytes / STEP * STEP);
    }

    /// Keeps the next batch from the store until the note is durable. If the note fails, so does the batch.
    pub(crate) fn await_note(&mut self, note: StoreFuture<()>) {
        self.notes.push(note);
    }

    /// Attaches the trace and the audit entry of an earlier call to the next batch, which has that
    /// call's write.
    pub(crate) fn add_context(&mut self, context: CallContext) {
        context.trace.inspect(|call| self.spans.add(call));
        context.audit.inspect(|entry| self.audit(entry));
    }

    /// The span of the present call, for the tasks that it makes ready.
    pub(crate) fn span(&self) -> Option<Arc<SpanContext>> {
        self.context.trace.as_ref().map(|call| Arc::clone(call.context()))
    }

    /// Puts an audit entry into the next batch, which has the write that the entry is about.
    pub(crate) fn audit(&mut self, entry: &PendingEntry) {
        entry.move_to(&mut self.audit);
    }

    /// Holds something back until a commit is durable, or returns it if the commit is durable.
    pub(crate) fn hold(&mut self, until: CommitId, release: Release) -> Option<Release> {
        let durable = self.durable();
        if until <= durable {
            return Some(release);
        }
        if until >= self.next {
            // An empty batch is never submitted, so a release that waited for it could hang for
            // ever.
            assert!(until == self.next && !self.writes.is_empty(), "commit {until} has no write");
            self.releases.push(release);
            return None;
        }
        // The numbers between the durable and the next one are all in flight.
        self.flying[(until - durable - 1) as usize].releases.push(release);
        None
    }

    /// Gives the next batch to the store, unless it is empty or waits for a note.
    pub(crate) fn flush(&mut self, store: &dyn Store, clock: &dyn Clock) {
        if !self.notes.is_empty() {
            return;
        }
        if self.writes.is_empty() {
            debug_assert!(
                self.audit.is_empty(),
                "an audit entry waits for a commit without a write"
            );
            return;
        }
        clock.commits(store);
        let namespaces = self.writes.iter().map(|write| write.key.namespace);
        let mut namespaces: Vec<_> = namespaces.collect();
        namespaces.dedup();
        let batch = Batch {
            shard: self.shard,
            epoch: self.epoch,
            writes: std::mem::take(&mut self.writes),
            audit: std::mem::take(&mut self.audit),
        };
        self.flying.push_back(Flight {
            commit: self.spans.commit(store, batch),
            since: Instant::now(),
            namespaces,
            releases: std::mem::take(&mut self.releases),
            totals: std::mem::take(&mut self.gathered),
        });
        self.next += 1;
    }

    /// Polls the oldest batch in flight, and returns the releases that waited for it. Also becomes
    /// ready, with no releases, when a note is durable or the pause after failed commits ends.
    pub(crate) fn poll_durable(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<Vec<Release>, StoreError>> {
        if self.rest.take_if(|rest| rest.as_mut().poll(context).is_ready()).is_some() {
            return Poll::Ready(Ok(Vec::new()));
        }
        let Some(oldest) = self.flying.front_mut() else {
            return self.poll_note(context).map_ok(|()| Vec::new());
        };
        let outcome = ready!(oldest.commit.as_mut().poll(context));
        let is_unavailable = matches!(outcome, Err(StoreError::Unavailable { .. }));
        self.failures = if is_unavailable { self.failures.saturating_add(1) } else { 0 };
        self.rest = (self.failures >= FAILURES_MAX).then(|| Box::pin(sleep(REST)));
        outcome?;
        let releases = std::mem::take(&mut oldest.releases);
        self.pending.take_away(oldest.totals);
        self.counters.committed(oldest.since.elapsed());
        self.counters.wrote(&oldest.namespaces);
        self.flying.pop_front();
        self.recount();
        Poll::Ready(Ok(releases))
    }

    fn poll_note(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StoreError>> {
        // Returning `Pending` without a waker is fine: the shard polls again after each flush.
        let Some(note) = self.notes.last_mut() else { return Poll::Pending };
        let outcome = ready!(note.as_mut().poll(context));
        self.notes.pop();
        Poll::Ready(outcome)
    }

    /// Drops everything that is not durable. Returns what waited for it. The store refuses all batches in flight, so the shard
    /// must open a new epoch.
    pub(crate) fn abort(&mut self) -> Vec<Release> {
        self.writes.clear();
        self.audit.clear();
        self.notes.clear();
        self.spans = CommitSpans::default();
        self.pending = Totals::default();
        self.recount();
        self.gathered = Totals::default();
        let mut broken = Vec::new();
        for flight in self.flying.drain(..) {
            // A failed commit may still have been applied, so mark its namespaces as changed.
            self.counters.wrote(&flight.namespaces);
            broken.extend(flight.releases);
        }
        broken.append(&mut self.releases);
        self.next += 1;
        broken
    }
}
