//! Finds out what the rules must know besides an execution: who polls its task queues, how its children are, and what its
//! code says.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use access::Role;
use engine::events::event_bus::read::{Line, line_of};
use engine::execution::permits::Holder;
use engine::explain::problem::quoted;
use engine::explain::{
    Code, Contents, EARLIER_RUNS_MAX, EarlierRun, Endpoint, ExplainContext, Queue, QueueName,
    Recent, Workflow,
};
use engine::routing::deployment::{Directive, Version};
use engine::routing::matching::PresentWorker;
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use engine::{Namespace, explain};
use futures_util::future::BoxFuture;
use node::Fault;
use node::matching::{QueueKind, Survey};
use node::outbound::nexus::endpoints::Target;
use node::shard::{CallError, HistoryRequest, ShardFault};
use node::visibility::filter_and_order;
use prost::Message as _;
use proto::steadfast::api::v1::{Explanation, RecurringKind};
use proto::temporal::api::common::v1::{Payload, WorkflowExecution};
use proto::temporal::api::enums::v1::{TaskQueueType, VersioningBehavior, WorkflowExecutionStatus};
use proto::temporal::api::history::v1::{History, HistoryEvent};
use proto::temporal::api::query::v1::WorkflowQuery;
use proto::temporal::api::workflowservice::v1::QueryWorkflowRequest;
use tokio::time::Instant;
use uuid::Uuid;

use crate::workflow::continuation::Planned;
use crate::{Frontend, Metadata, WireError};

/// How many children are asked in each generation, for each parent. The first generation is wide: one child of many may be
/// stuck.
const CHILDREN_MAX: [usize; 5] = [explain::LOOKED_AT_MAX, 4, 1, 1, 1];
/// How long a worker may take to say what its code waits for. The explanation does without it then.
const QUERY_TIME: Duration = Duration::from_secs(2);
/// How long the bucket may take for a cold run that is not itself the question. The answer does without the run then.
const BUCKET_TIME: Duration = Duration::from_millis(500);
/// Among how many task queues a similar name is searched.
const SIMILAR_AMONG: usize = 1000;
/// For how many task queues one request searches.
const SEARCHES_MAX: usize = 8;
/// In how many namespaces workers are searched.
const NAMESPACES_MAX: usize = 100;
/// How many of the last steps of a history are read.
const SEARCHED_MAX: usize = 20;
/// How many of the last pages are read for the markers of the small SDK. A long step repeats its marker after five minutes.
const STEPS_PAGES_MAX: usize = 2;
/// How many of the last pages of a long history are read to name what fills it. Each has at most 2 MiB, or one event.
const CONTENTS_PAGES_MAX: usize = 6;

/// A diagnosis of one namespace, for one request.
#[derive(Clone, Copy)]
pub(crate) struct Diagnosis<'f> {
    pub frontend: &'f Arc<Frontend>,
    pub namespace: &'f Arc<Namespace>,
    /// Of the caller, who may not know of other namespaces.
    pub metadata: &'f Metadata,
    pub(crate) inquiry: &'f Inquiry,
}

/// What one request finds out only once.
pub(crate) struct Inquiry {
    pub survey: Survey,
    /// Until when it waits for the owners of other executions.
    pub(crate) waits_until: OnceLock<Instant>,
    /// A cold run has not come in time, so the request asks for no more of them.
    bucket_is_away: AtomicBool,
    polled: Option<tokio::sync::Mutex<PolledQueues>>,
}

impl Inquiry {
    /// `suggests`: whether it looks for the task queue that people may have meant. That reads all queues.
    pub(crate) fn new(frontend: &Frontend, suggests: bool) -> Self {
        let polled = suggests.then(Default::default);
        let (waits_until, bucket_is_away) = Default::default();
        Self { survey: frontend.node.survey(), waits_until, bucket_is_away, polled }
    }

    pub(crate) fn suggests(&self) -> bool {
        self.polled.is_some()
    }
}

#[derive(Default)]
struct PolledQueues {
    /// The task queues that have workers, and how many.
    all: Option<Vec<(QueueKind, Arc<str>, usize)>>,
    /// The names for which this request has searched.
    searched: BTreeMap<QueueName, Meant>,
}

/// A task queue with a similar name, and another namespace with the same one. Each with the number of its workers.
type Meant = [Option<(String, usize)>; 2];

impl PolledQueues {
    /// The queue whose name is most like this one, if one is.
    async fn similar(
        &mut self,
        survey: &Survey,
        namespace: Uuid,
        kind: QueueKind,
        name: &str,
    ) -> Option<(String, usize)> {
        if self.all.is_none() {
            let all = survey.polled(namespace, SIMILAR_AMONG).await.into_iter();
            let all = all.map(|it| (it.kind, it.name, it.presence.connected_count()));
            self.all = Some(all.filter(|(_, _, workers)| *workers > 0).collect());
        }
        let of_kind = self.all.iter().flatten().filter(|(its, _, _)| *its == kind);
        explain::similar(name, of_kind.map(|(_, name, workers)| (&**name, *workers)))
    }
}

impl Diagnosis<'_> {
    /// What holds for all executions.
    pub(crate) async fn server(self) -> ExplainContext {
        let node = &self.frontend.node;
        let fault = match node.ready_soon().await {
            Err(
                fault @ (Fault::Store(_) | Fault::StoreSilent | Fault::Shard(ShardFault::Store(_))),
            ) => Some(fault.to_string()),
            _ => None,
        };
        ExplainContext { fault, ..self.sound_server() }
    }

    /// As [`Self::server`], without the check whether the server accepts changes.
    pub(crate) fn sound_server(self) -> ExplainContext {
        let limits = &self.frontend.limits;
        let history_max = (limits.history_count_error, limits.history_size_error);
        let backlog_age_max = Some(self.frontend.alerting.backlog_age);
        ExplainContext { history_max, backlog_age_max, ..self.inquiry.survey.server() }
    }

    /// Adds what the other nodes have said about themselves meanwhile.
    pub(crate) fn surveyed(self, server: &ExplainContext) -> ExplainContext {
        let ExplainContext { server_started, has_lost_node, .. } = self.inquiry.survey.server();
        ExplainContext { server_started, has_lost_node, ..server.clone() }
    }

    /// Reads a workflow of this node.
    async fn read(self, id: &str, run_id: Option<Uuid>) -> Result<Workflow, WireError> {
        let now = self.frontend.node.clock.now();
        let extract = move |state: &engine::workflows::workflow::State| Workflow::of(state, now);
        Ok(self.frontend.node.shards.read(self.namespace, id, run_id, extract).await?)
    }

    /// The same for a row of a list, or for a workflow that another execution depends on.
    pub(crate) async fn read_soon(
        self,
        id: &str,
        run_id: Option<Uuid>,
    ) -> Result<Workflow, WireError> {
        let (node, is_away) = (&self.frontend.node, &self.inquiry.bucket_is_away);
        let now = node.clock.now();
        let extract = move |state: &engine::workflows::workflow::State| Workflow::of(state, now);
        let timeout = if is_away.load(Ordering::Relaxed) { Duration::ZERO } else { BUCKET_TIME };
        let read = node.shards.read_within(self.namespace, id, run_id, timeout, extract).await;
        if matches!(read, Ok(None) | Err(CallError::Unavailable(_))) {
            is_away.store(true, Ordering::Relaxed);
        }
        read?.ok_or_else(|| WireError::unavailable("the cold store has not answered in time"))
    }

    /// Explains a workflow of this node, after the children that it waits for. `asks`: a worker is asked what its code waits for.
    pub(crate) fn workflow<'a>(
        self,
        id: &'a str,
        run_id: Option<Uuid>,
        server: &'a ExplainContext,
        depth: usize,
        asks: bool,
    ) -> BoxFuture<'a, Result<Explanation, WireError>>
    where
        Self: 'a,
    {
        Box::pin(async move {
            let workflow = match depth {
                0 => self.read(id, run_id).await?,
                _ => self.read_soon(id, run_id).await?,
            };
            let mut diagnosis = self.of(&workflow, server).await;
            diagnosis.children = self.awaited(&workflow, server, depth, asks).await;
            let has_worker = diagnosis.queues.values().any(|queue| queue.workers() > 0);
            if asks && has_worker && workflow.waits_for_news() {
                let (code, recent) =
                    tokio::join!(self.ask_code(id, run_id), self.recent(id, run_id));
                diagnosis.recent = recent;
                diagnosis.hear(code);
            } else if asks && has_worker && depth == 0 && workflow.may_have_unread_signals() {
                diagnosis.recent = self.recent(id, run_id).await;
                // Only the small SDK reports them.
                if diagnosis.recent.has_steps() {
                    diagnosis.hear(self.ask_code(id, run_id).await);
                }
            } else if asks
                && (workflow.code_fails()
                    || workflow.waits_for_news()
                    || workflow.has_canceled_itself())
                || workflow.may_be_held_by_step(server.now)
                || depth == 0 && workflow.may_be_in_step()
            {
                diagnosis.recent = self.recent(id, run_id).await;
            }
            if depth == 0 && diagnosis.recent.has_steps() && workflow.may_be_in_step() {
                diagnosis.recent =
                    Recent::read(&self.latest_events(id, run_id, 0, STEPS_PAGES_MAX).await);
            }
            if depth == 0 && workflow.has_long_history(&diagnosis) {
                let latest = self.latest_events(id, run_id, 0, CONTENTS_PAGES_MAX).await;
                diagnosis.contents = Contents::read(&latest);
            }
            if depth == 0 && workflow.may_be_continued() {
                let planned =
                    Planned::read(self.frontend, self.namespace, (id, run_id), "", 0).await;
                diagnosis.continuable = planned.map(Planned::continuable).unwrap_or_default();
            }
            if depth == 0 && workflow.unknown_activities().next().is_some() {
                diagnosis.differences = self.inquiry.survey.differences(self.namespace.id).await;
            }
            if workflow.has_just_continued(server.now) {
                diagnosis.earlier_runs = self.earlier_runs(id).await.unwrap_or_default();
            }
            if depth == 0
                && let Some(group) = workflow.group()
            {
                diagnosis.alike = self.alike(group.query()).await;
            }
            let why = explain::workflow(&workflow, &diagnosis);
            match depth == 0 && workflow.has_cron() && (run_id.is_none() || !workflow.is_closed()) {
                true => self.with_cron(RecurringKind::CronWorkflow, id, why).await,
                false => Ok(why),
            }
        })
    }

    /// Explains the workflows that a workflow waits for.
    pub(crate) async fn awaited(
        self,
        workflow: &Workflow,
        server: &ExplainContext,
        depth: usize,
        asks: bool,
    ) -> BTreeMap<i64, Explanation> {
        let max = CHILDREN_MAX.get(depth).filter(|_| !workflow.is_closed()).map_or(0, |max| *max);
        let mut awaited = workflow.awaited(&self.namespace.name);
        awaited.truncate(max);
        // The first run may have continued as new: the question is how things stand now. Only the first workflow is shown if
        // none has a problem. So only its code is asked.
        let workflows = awaited.iter().enumerate();
        let workflows = workflows.map(|(index, (_, id))| (*id, None, asks && index == 0)).collect();
        let explained = self.workflows(workflows, server, depth + 1).await;
        let explained = awaited.into_iter().zip(explained);
        explained.filter_map(|((event, _), why)| Some((event, why.ok()?))).collect()
    }

    /// How many other workflows a filter finds. The explanation does without it if the store does not answer.
    async fn alike(self, query: String) -> Option<(u64, String)> {
        let (filter, _) = filter_and_order(&query, self.namespace).ok()?;
        let counted = self.frontend.node.store.count(self.namespace.id, &filter, &[]).await.ok()?;
        let count: u64 = counted.iter().map(|(_, count)| count).sum();
        Some((count.saturating_sub(1), query))
    }

    /// The latest closed runs of a workflow id. The explanation does without them if the store does not answer.
    async fn earlier_runs(self, id: &str) -> Option<Vec<EarlierRun>> {
        let (filter, _) =
            filter_and_order(&format!("WorkflowId = {}", quoted(id)), self.namespace).ok()?;
        let store = &self.frontend.node.store;
        // The open run comes first.
        let page =
            store.list(self.namespace.id, &filter, &[], None, EARLIER_RUNS_MAX + 1).await.ok()?;
        let runs = page.rows.into_iter().filter_map(|(_, row)| {
            Some(EarlierRun {
                has_continued: row.status == i32::from(WorkflowExecutionStatus::ContinuedAsNew),
                start_time: Timestamp(row.start_time),
                close_time: Timestamp(row.close_time?),
                event_count: row.history_length,
            })
        });
        Some(runs.take(EARLIER_RUNS_MAX).collect())
    }

    /// The context of a workflow, without its children and its code.
    pub(crate) async fn of(self, workflow: &Workflow, server: &ExplainContext) -> ExplainContext {
        let (survey, namespace) = (&self.inquiry.survey, self.namespace.id);
        if workflow.is_closed() {
            return server.clone();
        }
        let (names, sticky) = (workflow.queues(), workflow.sticky_queue());
        let surveyed = names.iter().map(|it| Arc::clone(&it.name)).chain(sticky.map(Arc::from));
        let surveyed: Vec<_> = surveyed.map(|name| (namespace, name)).collect();
        survey.include(surveyed).await;
        let mut queues = BTreeMap::new();
        for name in names {
            let queue = self.queue(&name, workflow.id(), &workflow.directive).await;
            queues.insert(name, queue);
        }
        let mut endpoints = BTreeMap::new();
        for name in BTreeSet::from_iter(workflow.endpoints()) {
            endpoints.extend(self.endpoint(name).await.map(|it| (name.to_owned(), it)));
        }
        let sticky = sticky.map(|name| survey.presence(namespace, name, QueueKind::Workflow));
        ExplainContext {
            queues,
            jobs: self.jobs(workflow.jobs().collect(), server).await,
            line: self.line(&workflow.unstarted).await,
            sticky: sticky.unwrap_or_default(),
            endpoints,
            ..self.surveyed(server)
        }
    }

    /// The first of these tasks that waits for a limit rule, and its line. The explanation does without it if the store does not answer.
    pub(crate) async fn line(self, tasks: &[(Holder, String)]) -> Option<(String, Line)> {
        let node = &self.frontend.node;
        let catalog = node.functions.apps.catalogs.of(self.namespace.id);
        for (holder, activity_id) in tasks.iter().filter(|_| catalog.has_limits()) {
            let read =
                node.shards.read_bus(self.namespace, |found| line_of(holder, &catalog, found));
            if let Some(line) = read.await.ok()? {
                return Some((activity_id.clone(), line));
            }
        }
        None
    }

    /// Who handles the operations of an endpoint. `None` if the server does not know it.
    async fn endpoint(self, name: &str) -> Option<Endpoint> {
        let survey = &self.inquiry.survey;
        let endpoint = self.frontend.endpoint(self.metadata, self.namespace, name)?;
        let worker = match endpoint.target.as_ref()? {
            Target::Worker(worker) => worker,
            Target::External(url) => return Some(Endpoint::Url(url.clone())),
        };
        let queue = (worker.namespace(), &*worker.task_queue);
        survey.include([(queue.0, queue.1.into())]).await;
        let presence = survey.presence(queue.0, queue.1, QueueKind::Nexus);
        let handlers = &self.frontend.namespaces.by_id(queue.0)?.namespace;
        let may_see = handlers.id == self.namespace.id
            || self.metadata.principal.has(Role::Read, access::Target::Namespace(handlers));
        Some(Endpoint::Workers {
            task_queue: may_see.then(|| worker.task_queue.clone()),
            count: presence.connected_count(),
        })
    }

    /// The survey must include the queue.
    pub(crate) async fn queue(self, name: &QueueName, id: &str, directive: &Directive) -> Queue {
        let node = &self.frontend.node;
        let kind = match name.kind == TaskQueueType::Activity as i32 {
            true => QueueKind::Activity,
            false => QueueKind::Workflow,
        };
        let namespace = self.namespace.id;
        let routing = node.deployments.routes().of(namespace);
        let version = routing.route(kind.task_queue_type(), &name.name, id, directive);
        let survey = &self.inquiry.survey;
        let presence = survey.presence_of_version(namespace, &name.name, kind, version.as_ref());
        let all = survey.presence(namespace, &name.name, kind);
        let other_kind = match kind {
            QueueKind::Activity => QueueKind::Workflow,
            _ => QueueKind::Activity,
        };
        let may_take =
            |worker: &PresentWorker| presence.workers.iter().any(|it| it.id == worker.id);
        let others = all.workers.into_iter();
        let others = others.filter(|worker| worker.is_connected() && !may_take(worker)).collect();
        let [similar, elsewhere] = match presence.last_worker {
            None => self.meant(name, kind).await,
            Some(_) => Meant::default(),
        };
        let build = version.as_ref().map(Version::to_string);
        Queue {
            presence,
            is_pinned: directive.behavior == VersioningBehavior::Pinned,
            build,
            other_kind: survey.presence(namespace, &name.name, other_kind),
            elsewhere,
            others,
            similar,
        }
    }

    /// Which task queue people may have meant with one that no worker has polled.
    async fn meant(self, name: &QueueName, kind: QueueKind) -> Meant {
        let Inquiry { survey, polled: Some(polled), .. } = self.inquiry else {
            return Meant::default();
        };
        let mut polled = polled.lock().await;
        if polled.searched.len() < SEARCHES_MAX && !polled.searched.contains_key(name) {
            let similar = polled.similar(survey, self.namespace.id, kind, &name.name).await;
            let elsewhere = self.elsewhere(name, kind).await;
            polled.searched.insert(name.clone(), [similar, elsewhere]);
        }
        polled.searched.get(name).cloned().unwrap_or_default()
    }

    /// Another namespace in which workers poll a task queue of this name, if the caller may know of it.
    async fn elsewhere(self, name: &QueueName, kind: QueueKind) -> Option<(String, usize)> {
        let mut others = self.frontend.namespaces.all();
        others.truncate(NAMESPACES_MAX);
        others.retain(|entry| {
            let other = &entry.namespace;
            other.id != self.namespace.id
                && self.metadata.principal.has(Role::Read, access::Target::Namespace(other))
        });
        let queues: Vec<_> =
            others.iter().map(|it| (it.namespace.id, Arc::clone(&name.name))).collect();
        self.inquiry.survey.include(queues).await;
        others.iter().find_map(|entry| {
            let other = &entry.namespace;
            let workers =
                self.inquiry.survey.presence(other.id, &name.name, kind).connected_count();
            (workers > 0).then(|| (other.name.to_string(), workers))
        })
    }

    pub(crate) async fn recent(self, id: &str, run_id: Option<Uuid>) -> Recent {
        Recent::read(&self.latest_events(id, run_id, SEARCHED_MAX, 1).await)
    }

    /// The lean events of the last pages, in order. The explanation does without those that cannot be read.
    async fn latest_events(
        self,
        id: &str,
        run_id: Option<Uuid>,
        page_size: usize,
        pages_max: usize,
    ) -> Vec<HistoryEvent> {
        let mut read =
            HistoryRequest { run_id, page_size, reverse: true, lean: true, ..Default::default() };
        let mut events = Vec::new();
        for _ in 0..pages_max {
            let shards = &self.frontend.node.shards;
            let Ok(page) = shards.history(self.namespace, id, read.clone()).await else { break };
            let decoded = page.fragments.into_iter().filter_map(|it| History::decode(it).ok());
            events.extend(decoded.flat_map(|history| history.events));
            if !page.more {
                break;
            }
            read.from = Some(page.next);
        }
        events.reverse();
        events
    }

    /// Asks a worker what the code of a workflow waits for. The error is the worker's.
    async fn ask_code(self, id: &str, run_id: Option<Uuid>) -> Result<Option<Code>, String> {
        let metadata = self.query(sdk_failures::METADATA_QUERY, id, run_id);
        let (metadata, trace) =
            tokio::join!(metadata, self.query(sdk_failures::TRACE_QUERY, id, run_id));
        Ok(metadata?.and_then(|metadata| Code::read(&metadata, trace.unwrap_or_default().as_ref())))
    }

    async fn query(
        self,
        query: &str,
        id: &str,
        run_id: Option<Uuid>,
    ) -> Result<Option<Payload>, String> {
        let execution = WorkflowExecution {
            workflow_id: id.to_owned(),
            run_id: run_id.map_or_else(String::new, |run_id| run_id.to_string()),
        };
        let query = WorkflowQuery { query_type: query.to_owned(), ..Default::default() };
        let request = QueryWorkflowRequest {
            execution: Some(execution),
            query: Some(query),
            ..Default::default()
        };
        let until = Instant::now() + QUERY_TIME;
        match self.frontend.node.query(self.namespace, run_id, request, until).await {
            Ok(answer) => Ok(answer.query_result.and_then(|it| it.payloads.into_iter().next())),
            Err(CallError::Rejected(Rejection::QueryFailed { message, .. })) => Err(message),
            Err(_) => Ok(None),
        }
    }
}
