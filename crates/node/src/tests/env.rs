//! A test environment: a node over a store, a clock that tests can move, and the calls of a worker.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use base::sync::{Mutex, lock};
use bytes::Bytes;
use clock::{Clock, Waits};
use engine::Namespace;
use engine::execution::{ActivityFailed, ActivityTarget, Reply, WorkflowTaskCompletedReply, token};
use engine::values::steady_time::SteadyTime;
use engine::values::time::Timestamp;
use engine::workflows::workflow::StartInput;
use engine::workflows::workflow::input::{ActivityCompleted, Input, WorkflowTaskCompleted};
use futures_util::future::BoxFuture;
use prost::Message as _;
use proto::temporal::api::command::v1::command::Attributes;
use proto::temporal::api::command::v1::{
    Command, CompleteWorkflowExecutionCommandAttributes, RecordMarkerCommandAttributes,
    ScheduleActivityTaskCommandAttributes, ScheduleNexusOperationCommandAttributes,
    StartChildWorkflowExecutionCommandAttributes, StartTimerCommandAttributes,
};
use proto::temporal::api::common::v1::{ActivityType, Payload, Payloads, WorkflowType};
use proto::temporal::api::enums::v1::{CommandType, EventType, ParentClosePolicy};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::history::v1::{History, HistoryEvent};
use proto::temporal::api::sdk::v1::WorkflowTaskCompletedMetadata;
use proto::temporal::api::taskqueue::v1::{StickyExecutionAttributes, TaskQueue};
use proto::temporal::api::workflowservice::v1::{
    PollActivityTaskQueueResponse, RespondWorkflowTaskCompletedRequest,
    SignalWorkflowExecutionRequest, StartWorkflowExecutionRequest,
};
use store::{MemoryStore, Store, StoreError};
use tokio::sync::Notify;
use tokio::time::Instant;
use uuid::Uuid;

use crate::matching::Poll;
use crate::registry::namespaces::{NamespaceById, NamespaceLookup};
use crate::shard::{CallError, HistoryRequest, Started, Stepped, shard_of, slot_of};
use crate::{Node, NodeOptions, PolledWorkflowTask};

/// A clock that only moves when a test moves it.
pub(super) struct ManualClock {
    /// The server's time, and what the wall clock shows.
    time: Mutex<(SteadyTime, Timestamp)>,
    /// How often it was read since a shard last ended a turn.
    reads: AtomicUsize,
    /// The most reads in one turn.
    reads_max: AtomicUsize,
}

impl ManualClock {
    fn new(now: Timestamp) -> Self {
        Self {
            time: Mutex::new((SteadyTime::of(now), now)),
            reads: AtomicUsize::new(0),
            reads_max: AtomicUsize::new(0),
        }
    }

    /// Returns how often the clock was read in the busiest turn of a shard, and starts to count again. Each step of an
    /// execution reads the clock.
    pub(super) fn busiest_turn(&self) -> usize {
        self.reads_max.swap(0, Ordering::SeqCst)
    }

    pub(super) fn advance(&self, by: Duration) {
        let (time, wall) = &mut *lock(&self.time);
        *wall = wall.after(by);
        time.read(*wall, by);
    }

    /// Sets the wall clock back, while no time passes.
    pub(super) fn set_back(&self, by: Duration) {
        let (time, wall) = &mut *lock(&self.time);
        *wall = wall.before(by);
        time.read(*wall, Duration::ZERO);
    }

    /// Sets the wall clock ahead, while no time passes.
    pub(super) fn set_ahead(&self, by: Duration) {
        let (time, wall) = &mut *lock(&self.time);
        *wall = wall.after(by);
        time.read(*wall, Duration::ZERO);
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Timestamp {
        self.read().time()
    }

    fn read(&self) -> SteadyTime {
        self.reads.fetch_add(1, Ordering::SeqCst);
        lock(&self.time).0
    }

    fn turned(&self, _: u32, _: &mut dyn FnMut() -> Waits) {
        let reads = self.reads.swap(0, Ordering::SeqCst);
        self.reads_max.fetch_max(reads, Ordering::SeqCst);
    }
}

pub(super) struct OneNamespace {
    namespace: Mutex<Arc<Namespace>>,
    pub(super) deleted: AtomicBool,
    /// Whether the node does not know the namespace yet.
    pub(super) unknown: AtomicBool,
    /// How often the node has looked for the namespace while it was unknown.
    pub(super) missed: AtomicUsize,
    /// A retention that another node has set, and of which this one has not heard.
    pub(super) unheard: Mutex<Option<Duration>>,
    pub(super) keeps_failures: AtomicBool,
    changes: Notify,
}

impl NamespaceById for OneNamespace {
    fn namespace_by_id(&self, id: Uuid) -> NamespaceLookup {
        let namespace = Arc::clone(&lock(&self.namespace));
        if self.unknown.load(Ordering::SeqCst) {
            self.missed.fetch_add(1, Ordering::SeqCst);
            return NamespaceLookup::Unknown;
        }
        match id == namespace.id && !self.deleted.load(Ordering::SeqCst) {
            true => NamespaceLookup::Known(namespace),
            false => NamespaceLookup::Deleted(namespace),
        }
    }

    fn keeps_failures(&self, _: Uuid) -> bool {
        self.keeps_failures.load(Ordering::SeqCst)
    }

    fn expiring(&self) -> Vec<Arc<Namespace>> {
        let is_known = !self.unknown.load(Ordering::SeqCst) && !self.deleted.load(Ordering::SeqCst);
        Vec::from_iter(is_known.then(|| Arc::clone(&lock(&self.namespace))))
    }

    fn grant_grace(
        &self,
        _: Uuid,
        _: Duration,
        _: Timestamp,
    ) -> Option<BoxFuture<'_, Result<(), StoreError>>> {
        None
    }

    fn changes(&self) -> &Notify {
        &self.changes
    }

    fn refresh(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        if let Some(retention) = lock(&self.unheard).take() {
            self.keep_for(retention);
        }
        Box::pin(async { Ok(()) })
    }
}

impl OneNamespace {
    pub(super) fn set_known(&self, known: bool) {
        self.unknown.store(!known, Ordering::SeqCst);
    }

    /// Changes how long closed runs are kept.
    pub(super) fn keep_for(&self, retention: Duration) {
        self.change(|namespace| namespace.retention = retention);
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Namespace)) {
        change(Arc::make_mut(&mut lock(&self.namespace)));
        self.changes.notify_one();
    }
}

pub(super) struct TestEnv {
    pub(super) node: Arc<Node>,
    pub(super) store: Arc<dyn Store>,
    pub(super) clock: Arc<ManualClock>,
    pub(super) namespaces: Arc<OneNamespace>,
    pub(super) namespace: Arc<Namespace>,
}

/// The time limit of all waits: long enough for everything that a test expects.
pub(super) const TIMEOUT: Duration = Duration::from_secs(20);
const CACHE: usize = 64 << 20;
const START: Timestamp = Timestamp(1_700_000_000_000_000_000);
pub(super) const RETENTION: Duration = Duration::from_secs(24 * 3600);

impl TestEnv {
    pub(super) async fn new() -> Self {
        Self::over(Arc::new(MemoryStore::new())).await
    }

    pub(super) async fn over(store: Arc<dyn Store>) -> Self {
        Self::start_node(store, CACHE, START).await
    }

    /// A node without a cache: executions leave memory as soon as possible.
    pub(super) async fn forgetful() -> Self {
        Self::with_cache(0).await
    }

    pub(super) async fn forgetful_over(store: Arc<dyn Store>) -> Self {
        Self::start_node(store, 0, START).await
    }

    pub(super) async fn forgetful_at(store: Arc<dyn Store>, now: Timestamp) -> Self {
        Self::start_node(store, 0, now).await
    }

    pub(super) async fn with_cache(bytes_max: usize) -> Self {
        Self::start_node(Arc::new(MemoryStore::new()), bytes_max, START).await
    }

    /// A node without a cache, and with so many bytes in its budget.
    pub(super) async fn with_budget(budget_bytes: usize) -> Self {
        let options = NodeOptions { cache_bytes_max: 0, budget_bytes, ..NodeOptions::default() };
        Self::start_with(Arc::new(MemoryStore::new()), options, START).await
    }

    /// Starts another node over the same store. If the node before still runs, this one takes its shards.
    pub(super) async fn again(&self, store: Arc<dyn Store>) -> Self {
        Self::start_node(store, CACHE, self.clock.now()).await
    }

    async fn start_node(store: Arc<dyn Store>, cache_bytes_max: usize, now: Timestamp) -> Self {
        Self::start_with(store, NodeOptions { cache_bytes_max, ..NodeOptions::default() }, now)
            .await
    }

    async fn start_with(store: Arc<dyn Store>, options: NodeOptions, now: Timestamp) -> Self {
        let namespace = Arc::new(Namespace {
            id: Uuid::from_u128(0xbed),
            name: "default".into(),
            retention: RETENTION,
            is_archived: false,
            search_attributes: Default::default(),
        });
        let clock = Arc::new(ManualClock::new(now));
        let namespaces = Arc::new(OneNamespace {
            keeps_failures: AtomicBool::new(false),
            namespace: Mutex::new(Arc::clone(&namespace)),
            deleted: AtomicBool::new(false),
            unknown: AtomicBool::new(false),
            missed: AtomicUsize::new(0),
            unheard: Mutex::default(),
            changes: Notify::new(),
        });
        let options =
            NodeOptions { clock: clock.clone(), seed: 7, recovery_wait_max: TIMEOUT, ..options };
        let (node, _) = Node::start(
            options,
            &crate::registry::Registries::alone(Arc::clone(&store)),
            namespaces.clone(),
        )
        .await
        .unwrap();
        Self { node, store, clock, namespaces, namespace }
    }

    /// The shard of a workflow id.
    pub(super) fn shard_of(&self, workflow_id: &str) -> u32 {
        shard_of(slot_of(self.namespace.id, workflow_id))
    }

    pub(super) async fn start(&self, workflow_id: &str) -> Uuid {
        self.try_start(workflow_id).await.unwrap().reply.run_id
    }

    pub(super) async fn try_start(&self, workflow_id: &str) -> Result<Started, CallError> {
        self.start_in(&self.namespace, workflow_id).await
    }

    pub(super) async fn start_in(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: &str,
    ) -> Result<Started, CallError> {
        self.start_on_queue(namespace, "q", workflow_id).await
    }

    pub(super) async fn start_on_queue(
        &self,
        namespace: &Arc<Namespace>,
        task_queue: &str,
        workflow_id: &str,
    ) -> Result<Started, CallError> {
        let request = StartWorkflowExecutionRequest {
            namespace: "default".to_owned(),
            workflow_id: workflow_id.to_owned(),
            workflow_type: Some(WorkflowType { name: "order".to_owned() }),
            task_queue: Some(queue(task_queue)),
            request_id: format!("start-{workflow_id}"),
            ..Default::default()
        };
        self.node.shards.start(namespace, StartInput::Start(Box::new(request))).await
    }

    pub(super) async fn signal(&self, workflow_id: &str, name: &str) -> Result<Stepped, CallError> {
        let request = SignalWorkflowExecutionRequest {
            signal_name: name.to_owned(),
            request_id: format!("signal-{workflow_id}-{name}"),
            ..Default::default()
        };
        let input = Input::Signal(Box::new(request));
        self.node.shards.step(&self.namespace, workflow_id, None, input).await
    }

    /// Lets time pass, and has the shards look at their deadlines.
    pub(super) fn pass(&self, time: Duration) {
        self.clock.advance(time);
        self.node.shards.clock_jumped();
    }

    pub(super) fn poll(&self, queue: &str) -> Poll {
        Poll {
            task_queue: queue.into(),
            sticky: queue.starts_with("sticky"),
            identity: "worker".to_owned(),
            worker_instance_key: String::new(),
            control_queue: String::new(),
            max_tasks_per_second: None,
            deployment_options: None,
            version_capabilities: None,
            version: None,
            build: None,
            sdk: Default::default(),
            connection: None,
            until: Instant::now() + TIMEOUT,
            remote: None,
        }
    }

    /// Completes the next workflow task with these commands.
    pub(super) async fn work(&self, commands: Vec<Command>) {
        let task = self.workflow_task().await;
        self.complete(&task, commands).await;
    }

    async fn step(&self, workflow_id: impl Into<Arc<str>>, run_id: Uuid, input: Input) -> Reply {
        let stepped = self.node.shards.step(&self.namespace, workflow_id, Some(run_id), input);
        stepped.await.unwrap().reply
    }

    pub(super) async fn workflow_task(&self) -> PolledWorkflowTask {
        self.workflow_task_of("q").await
    }

    pub(super) async fn workflow_task_of(&self, queue: &str) -> PolledWorkflowTask {
        let polled = self.node.poll_workflow_task(&self.namespace, self.poll(queue)).await;
        polled.unwrap().expect("a workflow task")
    }

    pub(super) async fn activity_task(&self) -> PollActivityTaskQueueResponse {
        let polled = self.node.poll_activity_task(&self.namespace, self.poll("q")).await;
        *polled.unwrap().expect("an activity task")
    }

    pub(super) async fn complete(
        &self,
        task: &PolledWorkflowTask,
        commands: Vec<Command>,
    ) -> WorkflowTaskCompletedReply {
        self.complete_with(task, request(commands)).await
    }

    pub(super) async fn complete_with(
        &self,
        task: &PolledWorkflowTask,
        request: RespondWorkflowTaskCompletedRequest,
    ) -> WorkflowTaskCompletedReply {
        let token = token::workflow_task(&task.task_token).unwrap();
        let completed = WorkflowTaskCompleted {
            worker_started: None,
            token,
            request,
            nexus_endpoints: [("panic".to_owned(), "panic".to_owned())].into(),
        };
        let input = Input::WorkflowTaskCompleted(Box::new(completed));
        match self.step(Arc::clone(&task.workflow_id), task.run_id, input).await {
            Reply::WorkflowTaskCompleted(reply) => *reply,
            other => panic!("unexpected {other:?}"),
        }
    }

    /// Fails a workflow task, as a worker with broken code does.
    pub(super) async fn fail(&self, task: &PolledWorkflowTask) {
        let token = token::workflow_task(&task.task_token).unwrap();
        let input = Input::WorkflowTaskFailed(token, Box::default());
        self.step(Arc::clone(&task.workflow_id), task.run_id, input).await;
    }

    pub(super) async fn complete_activity(&self, task: &PollActivityTaskQueueResponse) {
        let completed =
            ActivityCompleted { result: None, identity: "worker".to_owned(), worker_version: None };
        self.report(task, |target| Input::ActivityTaskCompleted(target, Box::new(completed))).await;
    }

    /// Fails an activity with an error that is retried.
    pub(super) async fn fail_activity(&self, task: &PollActivityTaskQueueResponse) {
        let failed = ActivityFailed {
            failure: Some(Failure {
                message: "no".to_owned(),
                failure_info: Some(FailureInfo::ApplicationFailureInfo(Default::default())),
                ..Default::default()
            }),
            last_heartbeat_details: None,
            identity: "worker".to_owned(),
            worker_version: None,
        };
        self.report(task, |target| Input::ActivityTaskFailed(target, Box::new(failed))).await;
    }

    async fn report(
        &self,
        task: &PollActivityTaskQueueResponse,
        input: impl FnOnce(ActivityTarget) -> Input,
    ) {
        let target = ActivityTarget::Token(token::activity_task(&task.task_token).unwrap());
        let execution = task.workflow_execution.clone().unwrap();
        let run_id = Uuid::try_parse(&execution.run_id).unwrap();
        self.step(execution.workflow_id, run_id, input(target)).await;
    }

    pub(super) async fn events(&self, workflow_id: &str, run_id: Option<Uuid>) -> Vec<EventType> {
        let history = self.history_of(workflow_id, run_id).await;
        history.iter().map(HistoryEvent::event_type).collect()
    }

    pub(super) async fn history_of(
        &self,
        workflow_id: &str,
        run_id: Option<Uuid>,
    ) -> Vec<HistoryEvent> {
        let request = HistoryRequest { run_id, transient: true, ..Default::default() };
        let page = self.node.shards.history(&self.namespace, workflow_id, request).await.unwrap();
        let events = decode(&page.fragments);
        for (event, id) in events.iter().zip(1..) {
            assert_eq!(event.event_id, id, "event ids are dense from 1");
        }
        events
    }

    pub(super) async fn closed(&self, workflow_id: &str, run_id: Uuid) -> Option<EventType> {
        let until = Instant::now() + TIMEOUT;
        let when = crate::shard::When::Closed;
        let close = self
            .node
            .shards
            .read_when(&self.namespace, workflow_id, Some(run_id), when, until, |state| {
                state.core.close.as_ref().map(|event| event.event_type())
            })
            .await;
        close.unwrap().flatten()
    }

    pub(super) async fn until<F: Future<Output = bool>>(&self, mut question: impl FnMut() -> F) {
        let deadline = Instant::now() + TIMEOUT;
        while !question().await {
            // The test may have moved the clock.
            self.node.shards.clock_jumped();
            assert!(Instant::now() < deadline, "the condition never became true");
            tokio::task::yield_now().await;
        }
    }

    pub(super) async fn gone(&self, workflow_id: &str, run_id: Uuid) {
        self.until(|| async {
            let read =
                self.node.shards.read(&self.namespace, workflow_id, Some(run_id), |_| ()).await;
            matches!(read, Err(CallError::Rejected(_)))
        })
        .await;
    }
}

pub(super) fn decode(fragments: &[Bytes]) -> Vec<HistoryEvent> {
    let whole: Vec<u8> = fragments.iter().flat_map(|fragment| fragment.to_vec()).collect();
    History::decode(whole.as_slice()).unwrap().events
}

pub(super) fn queue(name: &str) -> TaskQueue {
    TaskQueue { name: name.to_owned(), ..Default::default() }
}

pub(super) fn request(commands: Vec<Command>) -> RespondWorkflowTaskCompletedRequest {
    RespondWorkflowTaskCompletedRequest {
        identity: "worker".to_owned(),
        commands,
        sdk_metadata: Some(WorkflowTaskCompletedMetadata::default()),
        ..Default::default()
    }
}

pub(super) fn sticky(
    commands: Vec<Command>,
    queue_name: &str,
    timeout: Duration,
) -> RespondWorkflowTaskCompletedRequest {
    RespondWorkflowTaskCompletedRequest {
        sticky_attributes: Some(StickyExecutionAttributes {
            worker_task_queue: Some(queue(queue_name)),
            schedule_to_start_timeout: Some(engine::values::time::wire(timeout)),
        }),
        ..request(commands)
    }
}

fn command(kind: CommandType, attributes: Attributes) -> Command {
    Command { command_type: kind.into(), attributes: Some(attributes), ..Default::default() }
}

pub(super) fn complete_workflow() -> Command {
    command(
        CommandType::CompleteWorkflowExecution,
        Attributes::CompleteWorkflowExecutionCommandAttributes(
            CompleteWorkflowExecutionCommandAttributes::default(),
        ),
    )
}

pub(super) fn schedule_activity(id: &str) -> Command {
    schedule_activity_with(id, Payloads::default())
}

pub(super) fn schedule_activity_with(id: &str, input: Payloads) -> Command {
    command(
        CommandType::ScheduleActivityTask,
        Attributes::ScheduleActivityTaskCommandAttributes(ScheduleActivityTaskCommandAttributes {
            activity_id: id.to_owned(),
            activity_type: Some(ActivityType { name: "charge".to_owned() }),
            task_queue: Some(queue("q")),
            input: Some(input),
            start_to_close_timeout: Some(engine::values::time::wire(Duration::from_secs(60))),
            ..Default::default()
        }),
    )
}

/// A marker with `size` bytes of details.
pub(super) fn marker(name: &str, size: usize) -> Command {
    let payload = Payload { data: vec![b'x'; size].into(), ..Default::default() };
    let details = Payloads { payloads: vec![payload] };
    command(
        CommandType::RecordMarker,
        Attributes::RecordMarkerCommandAttributes(RecordMarkerCommandAttributes {
            marker_name: name.to_owned(),
            details: [("data".to_owned(), details)].into(),
            ..Default::default()
        }),
    )
}

pub(super) fn start_timer(id: &str, after: Duration) -> Command {
    command(
        CommandType::StartTimer,
        Attributes::StartTimerCommandAttributes(StartTimerCommandAttributes {
            timer_id: id.to_owned(),
            start_to_fire_timeout: Some(engine::values::time::wire(after)),
        }),
    )
}

pub(super) fn schedule_nexus_operation(endpoint: &str) -> Command {
    command(
        CommandType::ScheduleNexusOperation,
        Attributes::ScheduleNexusOperationCommandAttributes(
            ScheduleNexusOperationCommandAttributes {
                endpoint: endpoint.to_owned(),
                service: "service".to_owned(),
                operation: "operation".to_owned(),
                ..Default::default()
            },
        ),
    )
}

pub(super) fn start_child(workflow_id: &str, policy: ParentClosePolicy) -> Command {
    command(
        CommandType::StartChildWorkflowExecution,
        Attributes::StartChildWorkflowExecutionCommandAttributes(
            StartChildWorkflowExecutionCommandAttributes {
                workflow_id: workflow_id.to_owned(),
                workflow_type: Some(WorkflowType { name: "child".to_owned() }),
                task_queue: Some(queue("q")),
                parent_close_policy: policy.into(),
                ..Default::default()
            },
        ),
    )
}
