//! How others reach the shards, and how shards open and close.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::background::Vital;
use base::clock::Clock;
use base::fair_semaphore::FairSemaphore;
use base::hash::HashMap;
use base::memory_budget::MemoryBudget;
use base::sync::{Mutex, lock};
use engine::execution::{Execution, Input, Kind, StartReply};
use engine::values::downtime::Downtime;
use engine::values::limits::Limits;
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use engine::workflows::workflow::{StartInput, State};
use engine::{Namespace, execution};
use futures_util::future::join_all;
use store::{Store, StoreError};
use telemetry::call_context::CallContext;
use telemetry::metrics::Metrics;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout, timeout_at};
use uuid::Uuid;

use super::call::{Call, InboxEntry, StartAnswer, StepAnswer, Target};
use super::cell::Cell;
use super::check::Check;
use super::counters::Counters;
use super::expiry_news::Expiry;
use super::hash_slot::{SHARD_COUNT, shard_of, slot_of_kind, slots_of};
use super::history::{TaskHistoryPlan, View};
use super::inboxes::{Inbox, Inboxes};
use super::reader::{Reader, unless_stub};
use super::release::{BatchOperationsTo, CallsTo, FunctionOffersTo, LOOSE_MESSAGES_MAX, Outside};
use super::remote_messages::{Answers, Messages};
use super::running_attempts::RunningAttempts;
use super::shard::{Parts, Shard};
use super::stream_checks::StreamChecks;
use super::wake_ups::{Note, WakeUps};
use super::{
    CallError, HistoryPage, HistoryRequest, NamespaceById, Started, Stepped, TaskHistory, When,
    remote_messages,
};
use crate::formats::Formats;
use crate::lost_commits::LostCommits;
use crate::matching::Matching;
use crate::registry::catalogs::Catalogs;
use crate::registry::routes::Routes;
use crate::statistics::Statistics;
use peers::Peers;

/// Bytes of large runs that workers and readers of a namespace may keep in memory, even if the caches are smaller.
const PINNED_MIN: usize = if cfg!(test) { 4 << 20 } else { 64 << 20 };

/// How long a shard that moves waits for the workflow tasks that workers have.
const DRAIN_TIME: Duration = Duration::from_secs(1);

pub(crate) struct ShardOptions {
    /// Estimated bytes of cached executions, for all shards together.
    pub cache_bytes_max: usize,
    pub limits: Limits,
    pub clock: Arc<dyn Clock>,
    /// Random numbers begin with it. Each start of the server must have another one.
    pub seed: u64,
    pub store: Arc<dyn Store>,
    pub matching: Matching,
    pub calls: CallsTo,
    pub function_offers: FunctionOffersTo,
    pub catalogs: Arc<Catalogs>,
    /// Gets the batch operations that must be carried out.
    pub batch_operations: BatchOperationsTo,
    pub namespaces: Arc<dyn NamespaceById>,
    pub routes: Arc<Routes>,
    pub statistics: Arc<Statistics>,
    pub metrics: Arc<Metrics>,
    pub formats: Formats,
    pub lost_commits: LostCommits,
    pub vital: Vital,
    /// The shards drop it when they have offered all tasks that were ready in the store.
    pub recovering: mpsc::Sender<()>,
    /// In a cluster, the caller opens the shards.
    pub peers: Option<Arc<Peers>>,
}

/// The handle to all shards of this node. Cheap to clone.
#[derive(Clone)]
pub struct Shards {
    shared: Arc<Shared>,
}

struct Shared {
    inboxes: Inboxes,
    wake_ups: WakeUps,
    expiry: Expiry,
    clock: Arc<dyn Clock>,
    store: Arc<dyn Store>,
    counters: Arc<Counters>,
    attempts: RunningAttempts,
    limits: Arc<Limits>,
    namespaces: Arc<dyn NamespaceById>,
    peers: Option<Arc<Peers>>,
    stream_checks: StreamChecks,
    stopping: AtomicBool,
    /// `None` when the node stops.
    opener: Mutex<Option<Opener>>,
}

struct Opener {
    parts: Parts,
    vital: Vital,
    tasks: HashMap<u32, JoinHandle<()>>,
    /// For the first shards that open.
    recovering: Option<mpsc::Sender<()>>,
    /// Wakes runs that are not in memory.
    waker: JoinHandle<()>,
    /// Deletes the runs whose retention is over.
    expirer: JoinHandle<()>,
    /// Brings messages to other nodes.
    carrier: Option<JoinHandle<()>>,
}

impl Shards {
    /// Opens all shards on the present runtime, unless the node has peers. They serve at once, and load executions that have work in the background.
    pub(crate) fn start_shards(options: ShardOptions) -> Self {
        let inboxes = Inboxes::new();
        let store = options.store;
        let (wake_ups, waker) =
            WakeUps::new(Arc::clone(&store), Arc::clone(&options.clock), inboxes.clone());
        let (clock, namespaces) = (Arc::clone(&options.clock), Arc::clone(&options.namespaces));
        let (expiry, expirer) = Expiry::new(Arc::clone(&store), clock, namespaces, inboxes.clone());
        let counters = Arc::new(Counters::new());
        let attempts = RunningAttempts::new();
        let limits = Arc::new(options.limits);
        let (remote, messages) = mpsc::unbounded_channel();
        let (namespaces, peers) = (Arc::clone(&options.namespaces), options.peers);
        let (stream_checks, checks_to, checks) = StreamChecks::new(options.formats.clone());
        let parts = Parts {
            formats: options.formats,
            store: Arc::clone(&store),
            outside: Outside {
                matching: options.matching,
                inboxes: inboxes.clone(),
                wake_ups: wake_ups.clone(),
                calls: options.calls,
                function_offers: options.function_offers,
                catalogs: options.catalogs,
                loose_messages: FairSemaphore::new(LOOSE_MESSAGES_MAX, usize::MAX),
                remote,
                batch_operations: options.batch_operations,
                stream_checks: checks_to,
                namespaces: options.namespaces,
                routes: options.routes,
                statistics: options.statistics,
                metrics: options.metrics,
            },
            clock: Arc::clone(&options.clock),
            seed: options.seed,
            limits: Arc::clone(&limits),
            cache_bytes_max: limits.cache_bytes_max.unwrap_or(options.cache_bytes_max),
            // As much as the caches have by default. When a namespace reaches this, a cache is full and forgets the updates whose callers
            // have disconnected.
            waiting: MemoryBudget::new(options.cache_bytes_max),
            pinned: MemoryBudget::new(options.cache_bytes_max.max(PINNED_MIN)),
            counters: Arc::clone(&counters),
            attempts: attempts.clone(),
            expiry: expiry.clone(),
            lost_commits: options.lost_commits,
        };
        let waker = options.vital.spawn("the task that wakes workflows", waker);
        let expirer = options.vital.spawn("the task that deletes expired runs", expirer);
        let carrier = peers.clone().map(|peers| {
            let carry = remote_messages::carry(messages, peers, parts.outside.clone());
            options.vital.spawn("the task that sends messages to other nodes", carry)
        });
        let vital = options.vital.clone();
        let (tasks, recovering) = (HashMap::default(), Some(options.recovering));
        let opener = Opener { parts, vital, tasks, recovering, waker, expirer, carrier };
        let opener = Mutex::new(Some(opener));
        let stopping = AtomicBool::new(false);
        let shared = Shared {
            inboxes,
            wake_ups,
            expiry,
            clock: options.clock,
            store,
            counters,
            attempts,
            limits,
            namespaces,
            peers,
            stream_checks,
            stopping,
            opener,
        };
        let shards = Self { shared: Arc::new(shared) };
        let checker = shards.clone().check_streams(checks, Arc::clone(&shards.shared.namespaces));
        options.vital.spawn("the task that checks streams", checker);
        if shards.shared.peers.is_none() {
            shards.open_shards(&Vec::from_iter(0..SHARD_COUNT));
        }
        shards
    }

    /// Opens those of the shards that are not open here, unless the node stops.
    pub fn open_shards(&self, ids: &[u32]) {
        self.open_shards_after(ids, |_, now| Downtime::restart(now));
    }

    /// The same for a caller that knows the downtime of a shard, up to the present time.
    pub fn open_shards_after(&self, ids: &[u32], downtime: impl Fn(u32, Timestamp) -> Downtime) {
        let shared = &self.shared;
        let mut opener = lock(&shared.opener);
        let Some(opener) = &mut *opener else { return };
        let recovering = opener.recovering.take_if(|_| !ids.is_empty());
        for &id in ids.iter().filter(|id| !shared.inboxes.serves(**id)) {
            let (inbox, messages) = mpsc::unbounded_channel();
            shared.inboxes.set(id, Some(inbox));
            let (parts, before, recovering) =
                (opener.parts.clone(), opener.tasks.remove(&id), recovering.clone());
            let downtime = downtime(id, parts.clock.now());
            let shard = async move {
                // It may still be finishing its commits.
                if let Some(before) = before {
                    joined(before).await;
                }
                Shard::new(id, parts, downtime, recovering).run(messages).await;
            };
            opener.tasks.insert(id, opener.vital.spawn_finite(format!("shard {id}"), shard));
        }
    }

    /// Prepares [`Self::close_shard`]: the shard starts no more workflow tasks, and workers get a moment to finish those that they
    /// have. No journal has their start, so the next owner would refuse their results.
    pub async fn drain_shard(&self, id: u32) {
        let (drained, receiver) = oneshot::channel();
        if let Some((_, inbox)) = self.shared.inboxes.all().find(|(shard, _)| *shard == id) {
            // If the shard has ended, the sender is dropped.
            drop(inbox.send(InboxEntry::Drain(drained)));
            let _ = timeout(DRAIN_TIME, receiver).await;
        }
    }

    /// Closes a shard. It finishes its commits and refuses new calls.
    pub async fn close_shard(&self, id: u32) {
        if let Some(inbox) = self.shared.inboxes.set(id, None) {
            end(&inbox).await;
        }
    }

    /// StartWorkflowExecution, SignalWithStartWorkflowExecution, or a child's start.
    ///
    /// # Errors
    /// [`CallError::Rejected`] with what the engine refuses; [`CallError::Unavailable`].
    pub async fn start(
        &self,
        namespace: &Arc<Namespace>,
        input: StartInput,
    ) -> Result<Started, CallError> {
        let started = self.start_any(namespace, execution::StartInput::Workflow(input)).await?;
        let StartReply::Workflow(reply) = started.reply else {
            return Err(of_another_kind());
        };
        let history = self.complete(started.history).await?;
        let update = match started.update {
            Some(update) => Some(update.complete(self.store()).await?),
            None => None,
        };
        Ok(Started { reply, history, update })
    }

    pub async fn start_execution(
        &self,
        namespace: &Arc<Namespace>,
        input: execution::StartInput,
    ) -> Result<StartReply, CallError> {
        Ok(self.start_any(namespace, input).await?.reply)
    }

    async fn start_any(
        &self,
        namespace: &Arc<Namespace>,
        input: execution::StartInput,
    ) -> Result<StartAnswer, CallError> {
        let target = target(namespace, input.kind(), input.id().into(), None);
        let (answer, receiver) = oneshot::channel();
        self.send(target, Call::Start(Box::new(input), answer));
        self.receive(receiver).await
    }

    /// One input to an existing run of an id; without `run_id` to the current one. The input says which kind of execution the
    /// id is of.
    ///
    /// A cancel or terminate request that names a `first_execution_run_id` goes to the current run whatever
    /// `run_id` says (docs/reference/behaviour.md#cancel-terminate-delete).
    ///
    /// # Errors
    /// [`Rejection::WorkflowNotFound`] without any run, [`Rejection::RunNotFound`] without this one, what
    /// the engine refuses; [`CallError::Unavailable`].
    pub async fn step(
        &self,
        namespace: &Arc<Namespace>,
        id: impl Into<Arc<str>>,
        run_id: Option<Uuid>,
        input: impl Into<Input>,
    ) -> Result<Stepped, CallError> {
        let input = input.into();
        let kind = input.kind().unwrap_or(Kind::Workflow);
        let run_id = run_id.filter(|_| !input.names_chain());
        let stepped = self.step_any(target(namespace, kind, id.into(), run_id), input).await?;
        let history = self.complete(stepped.history).await?;
        Ok(Stepped {
            run_id: stepped.key.run_id,
            reply: stepped.reply,
            history,
            queries: stepped.queries,
        })
    }

    async fn step_any(&self, target: Target, input: Input) -> Result<StepAnswer, CallError> {
        let again = input.needs_journal().then(|| Box::new((target.clone(), input.clone())));
        let (answer, receiver) = oneshot::channel();
        self.send(target, Call::Step(Box::new(input), answer));
        match (self.receive(receiver).await, again) {
            (Err(CallError::Rejected(Rejection::NeedsJournal)), Some(again)) => {
                Box::pin(self.step_whole(again.0, again.1)).await
            }
            (stepped, _) => stepped,
        }
    }

    /// Looks at a run's state. What was seen is durable when this returns. For a cold run, this waits for the bucket.
    pub async fn read<T: Send + 'static>(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: impl Into<Arc<str>>,
        run_id: Option<Uuid>,
        look: impl FnOnce(&State) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let seen =
            self.read_execution(namespace, Kind::Workflow, workflow_id, run_id, move |state| {
                state.workflow().map(look)
            });
        seen.await?.ok_or_else(of_another_kind)
    }

    /// As [`Self::read`], for an execution of any kind.
    pub async fn read_execution<T: Send + 'static>(
        &self,
        namespace: &Arc<Namespace>,
        kind: Kind,
        id: impl Into<Arc<str>>,
        run_id: Option<Uuid>,
        look: impl FnOnce(&Execution) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let target = target(namespace, kind, id.into(), run_id);
        let seen = self.look(target, unless_stub(look)).await?;
        self.finish_look(seen).await
    }

    /// Looks at a run's state as soon as it meets a condition; `None` when `until` comes first, or the node stops. With
    /// [`When::Closed`] and `|state| state.core.close.clone()` this waits for the close event.
    pub async fn read_when<T: Send + 'static>(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: impl Into<Arc<str>>,
        run_id: Option<Uuid>,
        when: When,
        until: Instant,
        look: impl FnOnce(&State) -> T + Send + 'static,
    ) -> Result<Option<T>, CallError> {
        let kind = Kind::Workflow;
        let seen = self.read_execution_when(
            namespace,
            (kind, workflow_id.into(), run_id),
            when,
            until,
            move |state| state.workflow().map(look),
        );
        seen.await?.map(|seen| seen.ok_or_else(of_another_kind)).transpose()
    }

    /// As [`Self::read_when`], for an execution of any kind: its kind, its id, its run.
    pub async fn read_execution_when<T: Send + 'static>(
        &self,
        namespace: &Arc<Namespace>,
        (kind, id, run_id): (Kind, Arc<str>, Option<Uuid>),
        when: When,
        until: Instant,
        look: impl FnOnce(&Execution) -> T + Send + 'static,
    ) -> Result<Option<T>, CallError> {
        let target = target(namespace, kind, id, run_id);
        let Some(seen) = self.look_when(target, when, until, unless_stub(look)).await? else {
            return Ok(None);
        };
        self.finish_look(seen).await.map(Some)
    }

    pub async fn history(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: impl Into<Arc<str>>,
        request: HistoryRequest,
    ) -> Result<HistoryPage, CallError> {
        let run_id = request.from.map_or(request.run_id, |cursor| Some(cursor.run_id));
        let target = target(namespace, Kind::Workflow, workflow_id.into(), run_id);
        let wanted = request.clone();
        let view = match (request.wait_until, request.from) {
            (Some(until), Some(cursor)) if !request.reverse => {
                let when = When::EventsAfter(cursor.event_id - 1);
                let look = move |cell: &Cell| View::new(cell, &wanted);
                match self.look_when(target, when, until, look).await? {
                    Some(view) => view,
                    None => return Ok(HistoryPage::nothing_new(cursor)),
                }
            }
            _ => self.look(target, move |cell| View::new(cell, &wanted)).await?,
        };
        view.page(&request, &|key, range| self.store().records(key, range)).await
    }

    pub fn is_stopping(&self) -> bool {
        self.shared.stopping.load(Ordering::Acquire)
    }

    /// How many shards serve here, and how many there are.
    pub fn count_open(&self) -> (i32, i32) {
        let count = (0..SHARD_COUNT).filter(|shard| self.shared.inboxes.serves(*shard)).count();
        (i32::try_from(count).unwrap_or(i32::MAX), SHARD_COUNT as i32)
    }

    /// The shards that serve here, in ascending order, each with its hash slots.
    pub fn serving(&self) -> Vec<(u32, std::ops::Range<u16>)> {
        let serving = (0..SHARD_COUNT).filter(|shard| self.shared.inboxes.serves(*shard));
        serving.map(|shard| (shard, slots_of(shard))).collect()
    }

    pub fn counters(&self) -> &Counters {
        &self.shared.counters
    }

    pub(crate) fn running_attempts(&self) -> &RunningAttempts {
        &self.shared.attempts
    }

    pub fn check(&self) -> Check {
        let ask = |(shard, inbox): (u32, Arc<Inbox>)| {
            let (answer, receiver) = oneshot::channel();
            // If the shard has ended, the sender of the answer is dropped.
            drop(inbox.send(InboxEntry::Check(answer)));
            (shard, receiver)
        };
        Check::new(self.shared.inboxes.all().map(ask))
    }

    /// The clock has jumped: all shards look at their deadlines.
    pub(crate) fn clock_jumped(&self) {
        for (_, inbox) in self.shared.inboxes.all() {
            // One that has ended has nothing due.
            let _ = inbox.send(InboxEntry::ClockJumped);
        }
        self.shared.wake_ups.tell(Note::ClockJumped);
        self.shared.expiry.look_again();
    }

    /// Shards of the cluster have moved, so a message that has found no receiver may find one now.
    pub fn resend_now(&self) {
        self.shared.inboxes.all().for_each(|(_, inbox)| drop(inbox.send(InboxEntry::ShardsMoved)));
    }

    /// Refuses new calls, finishes the commits, and ends the shards.
    pub async fn stop(&self) {
        self.shared.stopping.store(true, Ordering::Release);
        self.shared.wake_ups.tell(Note::Stop);
        let opener = lock(&self.shared.opener).take();
        let inboxes: Vec<_> = self.shared.inboxes.all().map(|(_, inbox)| inbox).collect();
        join_all(inboxes.iter().map(|inbox| end(inbox))).await;
        if let Some(opener) = opener {
            opener.carrier.iter().for_each(JoinHandle::abort);
            opener.expirer.abort();
            for task in opener.tasks.into_values().chain([opener.waker]) {
                joined(task).await;
            }
        }
    }

    pub(super) async fn look<T: Send + 'static>(
        &self,
        target: Target,
        look: impl FnOnce(&Cell) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let (look, receiver) = Reader::of(look);
        self.send(target, Call::Look(look));
        self.receive(receiver).await
    }

    pub(super) async fn look_when<T: Send + 'static>(
        &self,
        target: Target,
        when: When,
        until: Instant,
        look: impl FnOnce(&Cell) -> T + Send + 'static,
    ) -> Result<Option<T>, CallError> {
        let (look, receiver) = Reader::of(look);
        self.send(target, Call::LookWhen(when, look));
        match timeout_at(until, receiver).await {
            Ok(Ok(seen)) => self.confirmed(seen).await.map(Some),
            // The shard has ended, or time is up.
            Ok(Err(_)) | Err(_) => Ok(None),
        }
    }

    pub(super) fn store(&self) -> &dyn Store {
        self.shared.store.as_ref()
    }

    pub(super) fn clock(&self) -> &dyn Clock {
        self.shared.clock.as_ref()
    }

    pub(super) fn stream_checks(&self) -> &StreamChecks {
        &self.shared.stream_checks
    }

    pub(super) fn limits(&self) -> &Limits {
        &self.shared.limits
    }

    pub(super) fn send(&self, mut target: Target, call: Call) {
        if target.context.trace.is_some() {
            target.context.sent = telemetry::traces::now();
        }
        let shard = shard_of(target.slot);
        if let Some(call) = self.shared.inboxes.send(target, call) {
            call.refuse(CallError::ShardNotHere(shard));
        }
    }

    pub(super) async fn receive<T>(
        &self,
        receiver: oneshot::Receiver<Result<T, CallError>>,
    ) -> Result<T, CallError> {
        // Only a shard that panics drops the sender of an answer, and then the server ends.
        let answer = receiver.await.unwrap_or_else(|_| Err(CallError::stopping()));
        self.confirmed(answer).await
    }

    /// Each answer of a shard passes through here. It may come from memory, so it only counts if no other node has taken the
    /// shard meanwhile (docs/operate/cluster.md#answers-rest-on-the-lease).
    async fn confirmed<T>(&self, answer: Result<T, CallError>) -> Result<T, CallError> {
        match &answer {
            Ok(_) | Err(CallError::Rejected(_)) => self.confirm().await?,
            // When the server stops, it closes all shards. Callers should hear the reason.
            Err(CallError::ShardNotHere(_)) if self.is_stopping() => {
                return Err(CallError::stopping());
            }
            Err(_) => {}
        }
        answer
    }

    pub(crate) async fn confirm(&self) -> Result<(), StoreError> {
        match &self.shared.peers {
            Some(peers) => peers.confirm().await,
            None => Ok(()),
        }
    }

    /// Answers the messages of executions on another node.
    pub async fn receive_messages(&self, messages: Messages) -> Answers {
        let answers =
            remote_messages::receive(messages, &*self.shared.namespaces, &self.shared.inboxes)
                .await;
        self.confirm().await.map(|()| answers).unwrap_or_default()
    }

    async fn complete(
        &self,
        plan: Option<TaskHistoryPlan>,
    ) -> Result<Option<TaskHistory>, CallError> {
        match plan {
            Some(plan) => plan.complete(self.shared.store.as_ref()).await.map(Some),
            None => Ok(None),
        }
    }
}

pub(super) fn target(
    namespace: &Arc<Namespace>,
    kind: Kind,
    id: Arc<str>,
    run_id: Option<Uuid>,
) -> Target {
    Target {
        namespace: Arc::clone(namespace),
        slot: slot_of_kind(namespace.id, kind.number(), &id),
        kind: kind.number(),
        id,
        run_id,
        context: CallContext::current(),
    }
}

/// An id leads to executions of its kind, so this does not happen.
pub(super) fn of_another_kind() -> CallError {
    CallError::Rejected(Rejection::Internal("the execution is of another kind".to_owned()))
}

/// Tells a shard to end, and waits until it has written everything.
async fn end(inbox: &Inbox) {
    let (stopped, receiver) = oneshot::channel();
    if inbox.send(InboxEntry::Stop(stopped)).is_ok() {
        // The shard drops the sender when it has ended.
        let _ = receiver.await;
    }
}

async fn joined(task: JoinHandle<()>) {
    if let Err(error) = task.await {
        tracing::error!(%error, "a shard did not end well");
    }
}
