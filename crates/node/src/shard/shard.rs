//! A shard: the single writer of its executions. A plain loop over its inbox.
//!
//! Each round carries out what has become durable, takes a bounded number of calls, does what is due, loads a few runs that
//! have work, and gives the store everything that it has written as one batch. While the store has enough to write, requests
//! and deadlines wait, and namespaces take turns.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use base::clock::Clock;
use base::hash::HashMap;
use base::memory_budget::MemoryBudget;
use base::turns::Turns;
use engine::execution::Execution;
use engine::execution::permits::Permits;
use engine::values::downtime::Downtime;
use engine::values::limits::Limits;
use engine::values::time::Timestamp;
use store::{ExecutionKey, Store, StoreError, StoreFuture};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, Sleep, sleep_until};
use uuid::Uuid;

use super::answer::{AnswerTo, Decided};
use super::cache::Cache;
use super::call::{Call, InboxEntry, Target, WakeUp, WakeUpPermit};
use super::cell::{CommitId, Waiting};
use super::counters::Counters;
use super::deadlines::Deadlines;
use super::expiry_news::{Expiry, Group};
use super::load::Loads;
use super::pipeline::Pipeline;
use super::quarantine::{Broken, Failure};
use super::release::{Outside, Release};
use super::running_attempts::RunningAttempts;
use super::steps::Steps;
use super::wake_ups::Note;
use super::{CallError, NamespaceLookup};
use crate::formats::Formats;
use crate::lost_commits::LostCommits;

/// Requests taken in one round, and so at most in one batch.
pub(super) const REQUESTS_MAX: usize = 64;
/// Calls received in one round. Requests that do not fit into the round wait, and namespaces take turns.
const RECEIVED_MAX: usize = 1024;
/// Runs with work that are loaded in one round.
const WAKE_MAX: usize = 4;
/// The longest sleep while the shard has a deadline. The wall clock may jump, and a sleep does not notice that.
pub(super) const SLEEP_MAX: Duration = Duration::from_secs(30);
/// How long the shard waits after the store has failed: the first time, and at most.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(500));

/// What all shards are made of.
#[derive(Clone)]
pub(super) struct Parts {
    pub(super) store: Arc<dyn Store>,
    pub(super) outside: Outside,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) seed: u64,
    pub(super) limits: Arc<Limits>,
    pub(super) formats: Formats,
    /// For all shards together.
    pub(super) cache_bytes_max: usize,
    pub(super) waiting: Arc<MemoryBudget>,
    pub(super) pinned: Arc<MemoryBudget>,
    pub(super) attempts: RunningAttempts,
    pub(super) counters: Arc<Counters>,
    pub(super) expiry: Expiry,
    pub(super) lost_commits: LostCommits,
}

pub(super) struct Shard {
    pub(super) id: u32,
    pub(super) store: Arc<dyn Store>,
    pub(super) outside: Outside,
    pub(super) clock: Arc<dyn Clock>,
    seed: u64,
    pub(super) limits: Arc<Limits>,
    pub(super) formats: Formats,
    pub(super) counters: Arc<Counters>,
    pub(super) expiry: Expiry,

    pub(super) cache: Cache,
    pub(super) pipeline: Pipeline,
    pub(super) loads: Loads,
    /// Requests that wait until there is room in the pipeline.
    pub(super) requests: Turns<Uuid, (Target, Call)>,
    pub(super) deadlines: Deadlines,
    /// Deadlines that have come, and their runs.
    pub(super) due: Turns<Uuid, (Timestamp, Uuid)>,
    /// Open runs to load.
    pub(super) waking: VecDeque<WakeUp>,
    /// Runs to delete, because their retention is over.
    pub(super) expiring: Option<Box<Group>>,
    /// The namespace and the close time of closed runs whose writes are not durable yet.
    pub(super) closing: VecDeque<(CommitId, Uuid, Timestamp)>,
    recovering: Option<mpsc::Sender<()>>,
    pub(super) steps: Steps,
    /// Messages of runs in this shard to send again, and when.
    pub(super) resend: VecDeque<(Timestamp, ExecutionKey, u64)>,
    /// Runs that left memory while matching held their tasks, and when they left. Tasks from before that time are not
    /// offered again when the run is loaded.
    pub(super) offered_until: HashMap<Uuid, Timestamp>,
    /// For each run that holds a slot of a limit rule, or waits for one.
    pub(super) permits: HashMap<Uuid, Permits>,
    /// Runs whose steps or writes failed, or that cannot be read.
    pub(super) broken: HashMap<Uuid, Broken>,
    /// The time before this shard began to serve, or in which the process was frozen.
    pub(super) downtime: Downtime,
    /// When it last opened an epoch after a failure of the store.
    pub(super) store_back: Timestamp,
    pub(super) lost_commits: LostCommits,
    /// The queue sets that have tasks or wait for rows, in the order of their turns.
    pub(super) busy_owners: VecDeque<Uuid>,
    /// This round has offered tasks that are not durable yet.
    pub(super) expects_claims: bool,
    /// When the shard last looked at deadlines.
    pub(super) fired_at: Timestamp,
    /// How far the server's time was ahead of the wall clock then.
    pub(super) ahead: Duration,
    phase: Phase,
    /// The last wait between two tries to open an epoch.
    backoff: Duration,
    /// Why the shard may not write now.
    refused: Option<StoreError>,
    pub(super) kept: Vec<(Target, Call)>,
    /// The shard is about to move to another node.
    pub(super) is_draining: bool,
    /// Dropped when no worker has a workflow task any more.
    drained: Option<oneshot::Sender<()>>,
    /// Dropped when the shard has ended.
    stopping: Option<oneshot::Sender<()>>,
}

/// Whether the shard may write.
enum Phase {
    /// It has asked for an epoch.
    Opening(StoreFuture<u64>),
    Open,
    /// The store is unavailable. The shard asks again when this ends.
    Away(Pin<Box<Sleep>>),
    /// Another server has taken the shard. This one never takes it back by itself.
    Lost,
}

impl Shard {
    /// The shard drops `recovering` when it has offered every task that was ready.
    pub(super) fn new(
        id: u32,
        parts: Parts,
        downtime: Downtime,
        recovering: Option<mpsc::Sender<()>>,
    ) -> Self {
        let seed = parts.seed.wrapping_add(u64::from(id).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let opening = parts.store.open_epoch(id, None);
        Self {
            id,
            cache: Cache::new(
                parts.cache_bytes_max,
                parts.waiting,
                parts.pinned,
                parts.attempts.of_shard(id),
            ),
            pipeline: Pipeline::new(id, Arc::clone(&parts.counters)),
            loads: Loads::new(Arc::clone(&parts.store)),
            requests: Turns::default(),
            deadlines: Deadlines::default(),
            due: Turns::default(),
            waking: VecDeque::new(),
            expiring: None,
            closing: VecDeque::new(),
            recovering,
            steps: Steps::new(seed, 0),
            resend: VecDeque::new(),
            offered_until: HashMap::default(),
            permits: HashMap::default(),
            broken: HashMap::default(),
            downtime,
            store_back: Timestamp::MIN,
            lost_commits: parts.lost_commits,
            busy_owners: VecDeque::new(),
            expects_claims: false,
            fired_at: Timestamp::MIN,
            ahead: Duration::ZERO,
            phase: Phase::Opening(opening),
            backoff: Duration::ZERO,
            refused: None,
            kept: Vec::new(),
            is_draining: false,
            drained: None,
            stopping: None,
            store: parts.store,
            outside: parts.outside,
            clock: parts.clock,
            seed,
            limits: parts.limits,
            formats: parts.formats,
            counters: parts.counters,
            expiry: parts.expiry,
        }
    }

    /// Runs until it is told to stop, another server takes the shard, or all senders of its inbox are gone.
    pub(super) async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<InboxEntry>) {
        let mut entries = Vec::new();
        // Far away until something is armed.
        let mut alarm = Box::pin(sleep_until(Instant::now() + SLEEP_MAX));
        let mut now = self.now();
        let mut holds_batch = false;
        loop {
            let armed = self.set_alarm(alarm.as_mut(), now);
            let hurry = holds_batch || self.is_hurried(now);
            if hurry {
                // The shard still has work, but other tasks must run, too.
                tokio::task::yield_now().await;
            }
            let open = poll_fn(|context| {
                let alarm = armed.then_some(alarm.as_mut());
                self.poll_round(context, &mut inbox, &mut entries, alarm, hurry)
            })
            .await;
            if !open || matches!(self.phase, Phase::Lost) {
                break;
            }
            let mut room = REQUESTS_MAX;
            for entry in entries.drain(..) {
                match entry {
                    InboxEntry::To(target, call) => self.take(target, call, &mut room),
                    InboxEntry::Expire(group) => self.expiring = Some(group),
                    InboxEntry::WakeUp(wake_up) => self.waking.push_back(wake_up),
                    InboxEntry::ClockJumped => {}
                    InboxEntry::ShardsMoved => self.resend_now(),
                    // The caller may have disconnected.
                    InboxEntry::Check(answer) => drop(answer.send(self.condition())),
                    InboxEntry::Drain(drained) => {
                        (self.is_draining, self.drained) = (true, Some(drained))
                    }
                    InboxEntry::Stop(stopped) => self.stopping = Some(stopped),
                }
            }
            self.take_waiting(room);
            let time = self.clock.read();
            now = time.time();
            self.fire(now, time.ahead());
            self.advance_owners();
            self.expire_group();
            self.wake_some();
            self.evict_some(now);
            // Waiting pollers run before the next round, so their claims join this batch. A batch waits only once.
            holds_batch = std::mem::take(&mut self.expects_claims) && !holds_batch;
            if !holds_batch {
                self.pipeline.flush(self.store.as_ref(), self.clock.as_ref());
            }
            self.clock.turned(self.id, &mut || self.waits());
            self.drained
                .take_if(|_| !self.cache.states().any(Execution::has_started_workflow_task));
            if self.stopping.is_some() && self.pipeline.is_idle() {
                break;
            }
        }
        inbox.close();
        // Others may be in the middle of sending. Their entries must not be lost, either.
        while inbox.recv_many(&mut entries, RECEIVED_MAX).await > 0 {}
        self.close(entries);
    }

    /// Refuses all calls that wait, and takes the shard's tasks out of matching. The next server that opens the shard offers
    /// them again.
    fn close(mut self, entries: Vec<InboxEntry>) {
        if matches!(self.phase, Phase::Lost) {
            tracing::warn!(
                shard = self.id,
                "another server has taken a shard; this one gives it up"
            );
        }
        let mut waiting = std::mem::take(&mut self.kept);
        waiting.extend(self.loads.abort());
        waiting.extend(std::iter::from_fn(|| self.requests.pop()));
        waiting.extend(entries.into_iter().filter_map(|entry| match entry {
            InboxEntry::To(target, call) => Some((target, call)),
            _ => None,
        }));
        for (target, call) in waiting {
            self.refuse(&target, call, CallError::ShardNotHere(self.id));
        }
        let evicted = self.offered_until.into_keys();
        evicted.for_each(|run_id| self.outside.matching.withdraw_all(run_id));
        for mut cell in self.cache.into_cells() {
            cell.refuse_row_callers(&CallError::ShardNotHere(self.id));
            self.outside.matching.withdraw_all(cell.key.run_id);
            cell.waiting.into_iter().for_each(|waiting| waiting.shard_closes(self.id));
        }
        self.counters.set_cached(self.id, 0, 0);
        self.outside.wake_ups.tell(Note::Closed);
    }

    /// Carries a call out. A request waits if this round has no room for it.
    fn take(&mut self, target: Target, call: Call, room: &mut usize) {
        if call.is_look() || call.is_report() && self.pipeline.has_room_for_reports() {
            self.serve(target, call);
        } else if *room > 0 && self.requests.is_empty() && self.takes_requests() {
            *room -= 1;
            self.serve(target, call);
        } else {
            self.requests.push(target.namespace.id, (target, call));
        }
    }

    /// Carries out some of the requests that wait, or all of them if the shard can only refuse or keep them.
    fn take_waiting(&mut self, mut room: usize) {
        while room > 0 || !self.is_at_work() {
            if !self.takes_requests() {
                return;
            }
            let Some((target, call)) = self.requests.pop() else {
                return;
            };
            room = room.saturating_sub(1);
            self.serve(target, call);
        }
    }

    fn takes_requests(&self) -> bool {
        self.pipeline.has_room() || !self.is_at_work()
    }

    /// Waits for something to do. Returns false when all senders of the inbox are gone.
    fn poll_round(
        &mut self,
        context: &mut Context<'_>,
        inbox: &mut mpsc::UnboundedReceiver<InboxEntry>,
        entries: &mut Vec<InboxEntry>,
        alarm: Option<Pin<&mut Sleep>>,
        hurry: bool,
    ) -> Poll<bool> {
        let mut woken = hurry;
        while let Poll::Ready(outcome) = self.pipeline.poll_durable(context) {
            woken = true;
            match outcome {
                Ok(releases) => self.release(releases),
                Err(error) => self.fail(&error),
            }
        }
        woken |= self.poll_phase(context);
        while let Poll::Ready(ended) = self.loads.poll_loaded(context) {
            woken = true;
            self.loaded(ended);
        }
        woken |= self.poll_owned_rows(context);
        woken |= alarm.is_some_and(|alarm| alarm.poll(context).is_ready());
        match inbox.poll_recv_many(context, entries, RECEIVED_MAX) {
            Poll::Ready(count) => Poll::Ready(count > 0),
            Poll::Pending if woken => Poll::Ready(true),
            Poll::Pending => Poll::Pending,
        }
    }

    /// Whether the shard has not had an epoch yet. Callers can wait for that.
    pub(super) fn is_opening_first(&self) -> bool {
        matches!(self.phase, Phase::Opening(_)) && self.pipeline.epoch() == 0
    }

    pub(super) fn may_write(&self) -> bool {
        matches!(self.phase, Phase::Open)
    }

    /// Whether the shard can write; if not, why. Callers can wait for its first epoch, so that counts as yes.
    fn condition(&self) -> Result<(), StoreError> {
        match &self.refused {
            Some(error) if !self.may_write() => Err(error.clone()),
            _ => Ok(()),
        }
    }

    /// The error for callers while the store is unavailable.
    pub(super) fn away(&self) -> CallError {
        let unavailable = || CallError::Unavailable("the store is unavailable".to_owned());
        self.refused.clone().map_or_else(unavailable, CallError::from)
    }

    /// Whether the shard carries out calls.
    pub(super) fn is_at_work(&self) -> bool {
        self.may_write() && !self.is_stopping()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stopping.is_some()
    }

    pub(super) fn keep(&mut self, target: Target, call: Call) {
        self.kept.push((target, call));
    }

    pub(super) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Carries out what has become durable.
    fn release(&mut self, releases: Vec<Release>) {
        let durable = self.pipeline.durable();
        self.cache.remove_tombstones(durable);
        while let Some(&(commit, namespace, close_time)) = self.closing.front()
            && commit <= durable
        {
            self.closing.pop_front();
            self.expiry.closed(namespace, close_time);
        }
        for release in releases {
            self.carry_out(release);
        }
    }

    pub(super) fn carry_out(&mut self, release: Release) {
        if let Some(key) = release.carry_out(&self.outside) {
            self.wake(key, None);
        }
    }

    fn wake_some(&mut self) {
        if !self.is_at_work() {
            return;
        }
        for _ in 0..WAKE_MAX {
            // Without room for their deadlines, they would only fill the memory.
            if self.pipeline.has_room_for_due()
                && let Some(WakeUp { key, permit }) = self.waking.pop_front()
            {
                self.wake(key, Some(permit));
            }
        }
    }

    /// Loads a run, unless it is in memory.
    pub(super) fn wake(&mut self, key: ExecutionKey, permit: Option<WakeUpPermit>) {
        if self.cache.contains(key.run_id) {
            return;
        }
        match self.namespace(key.namespace) {
            NamespaceLookup::Known(namespace) => {
                self.serve(Target::of(&key, namespace), Call::WakeUp(permit));
            }
            NamespaceLookup::Deleted(_) => {}
            NamespaceLookup::Unknown => self.wake_later(key),
        }
    }

    /// Answers a caller once a commit is durable.
    pub(super) fn answer<T: Send + 'static>(
        &mut self,
        until: CommitId,
        caller: AnswerTo<T>,
        answer: Result<T, CallError>,
    ) {
        if until <= self.pipeline.durable() {
            // The caller may have disconnected.
            let _ = caller.send(answer);
        } else {
            self.hold(until, Release::Answer(Box::new(Decided(caller, answer)), Ok(())));
        }
    }

    /// Tells the callers that wait for a run that it is gone.
    pub(super) fn refuse_waiting(
        &mut self,
        waiting: Option<Box<Waiting>>,
        commit: CommitId,
        error: &CallError,
    ) {
        let Some(waiting) = waiting else { return };
        for (_, look) in waiting.readers {
            self.hold(commit, Release::Answer(look, Err(error.clone())));
        }
        if let Some(query) = waiting.query {
            self.answer(commit, query.answer, Err(error.clone()));
        }
    }

    /// Carries something out once a commit is durable.
    pub(super) fn hold(&mut self, until: CommitId, release: Release) {
        if let Some(release) = self.pipeline.hold(until, release) {
            self.carry_out(release);
        }
    }

    /// A commit failed. The shard drops everything that is not durable, tells the callers, and begins a new epoch.
    fn fail(&mut self, error: &StoreError) {
        tracing::error!(shard = self.id, %error, "a commit failed; dropping what is not durable");
        self.counters.commit_failed(self.clock.now());
        if let StoreError::Conflict { run_id, .. } = error {
            self.count_failure(*run_id, Failure::Write);
        }
        self.refused = Some(error.clone());
        let unavailable = self.away();
        let durable = self.pipeline.durable();
        for release in self.pipeline.abort() {
            release.fail(&unavailable, &self.outside);
        }
        if matches!(error, StoreError::Fenced { .. }) {
            // The shard closes, and refuses the rest.
            self.phase = Phase::Lost;
            return;
        }
        self.drop_row_owners(&unavailable);
        for cell in self.cache.drop_undurable(durable) {
            self.permits.remove(&cell.key.run_id);
            self.refuse_waiting(cell.waiting, durable, &unavailable);
        }
        self.phase = self.reopen();
        for (target, call) in self.loads.abort() {
            self.serve(target, call);
        }
    }

    /// Opens the next epoch, unless another server has taken the shard meanwhile.
    fn reopen(&self) -> Phase {
        let last = Some(self.pipeline.epoch()).filter(|epoch| *epoch > 0);
        Phase::Opening(self.store.open_epoch(self.id, last))
    }

    /// Goes on with opening an epoch. Returns whether something happened.
    fn poll_phase(&mut self, context: &mut Context<'_>) -> bool {
        let mut happened = false;
        loop {
            match &mut self.phase {
                Phase::Open | Phase::Lost => return happened,
                Phase::Away(sleep) => {
                    if sleep.as_mut().poll(context).is_pending() {
                        return happened;
                    }
                    self.phase = self.reopen();
                }
                Phase::Opening(epoch) => match epoch.as_mut().poll(context) {
                    Poll::Pending => return happened,
                    Poll::Ready(Ok(epoch)) => self.opened(epoch),
                    Poll::Ready(Err(error)) => {
                        if self.backoff < BACKOFF.1 {
                            tracing::warn!(shard = self.id, %error, "the store does not open an epoch");
                        }
                        let store_ended = error == StoreError::Closed && !self.is_stopping();
                        assert!(!store_ended, "a shard cannot go on without its store");
                        let is_fenced = matches!(error, StoreError::Fenced { .. });
                        self.refused = Some(error);
                        if is_fenced {
                            self.phase = Phase::Lost;
                            return true;
                        }
                        self.backoff = (self.backoff * 2).clamp(BACKOFF.0, BACKOFF.1);
                        let sleep = Box::pin(tokio::time::sleep(self.backoff));
                        self.phase = Phase::Away(sleep);
                        // Callers wait for one attempt. Only the server's own calls stay.
                        self.serve_kept();
                    }
                },
            }
            happened = true;
        }
    }

    fn opened(&mut self, epoch: u64) {
        let now = self.now();
        if self.pipeline.epoch() == 0 {
            self.downtime = self.downtime.until(now);
        }
        if self.refused.take().is_some() {
            self.store_back = now;
        }
        self.pipeline.set_epoch(epoch);
        self.steps = Steps::new(self.seed ^ epoch, epoch);
        self.backoff = Duration::ZERO;
        self.counters.recovered();
        self.phase = Phase::Open;
        // Only now does the store show for certain whether a failed commit got through.
        for cell in self.cache.drop_where(|cell| cell.may_be_stale) {
            self.permits.remove(&cell.key.run_id);
        }
        self.outside.wake_ups.tell(Note::Opened(self.id, self.recovering.take()));
        self.expiry.shard_opened(self.id);
        // Loads that are under way may have read too early, too.
        self.kept.extend(self.loads.abort());
        self.serve_kept();
    }

    fn serve_kept(&mut self) {
        for (target, call) in std::mem::take(&mut self.kept) {
            self.serve(target, call);
        }
    }
}
