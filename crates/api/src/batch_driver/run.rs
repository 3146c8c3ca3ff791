//! The driver of a batch operation. It finds a page of targets, calls the API for each of them, records the results, and
//! continues with the next page.

use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::execution::{Execution, Kind};
use engine::values::time::Timestamp;
use engine::workflows::batch::{
    Call, CalledRun, ChangeKind, Input, Job, Listed, Outcome, Page, Progress, ResetPoint, Target,
    filter, is_about_activities, names_later_run, outcome, replaced, reset_point,
};
use engine::workflows::workflow::successor_run_id;
use futures_util::{StreamExt, stream};
use node::registry::namespaces::NamespaceById;
use node::shard::When;
use prost::Message;
use proto::Request;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::{EventType, HistoryEventFilterType};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1 as api;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;
use rpc::error::{CallError, WireError};
use store::ExecutionKey;
use tokio::sync::Mutex;
use tokio::time::{Instant, Interval};
use tonic::Code;

use super::bulk;
use super::journal::{BACKOFF, Journal, pace, progress};
use crate::activity::reset_activity::RETRIER;
use crate::{Caller, Frontend, Metadata, WORKFLOW_SERVICE};

/// The number of targets on a page. Their results are recorded together.
const PAGE: usize = 100;
/// How often the driver calls a target that is busy or unavailable.
const ATTEMPTS_MAX: u32 = 50;

/// Drives an operation until it has ended, its shard closes, or the server stops.
pub(super) async fn run(frontend: Arc<Frontend>, key: ExecutionKey) {
    let mut stopping = frontend.stopping.clone();
    let until_closed = async {
        let mut backoff = BACKOFF;
        loop {
            match drive(&frontend, &key).await {
                // If the operation is still in memory when the store works again, its shard asks for no other driver.
                Err(CallError::Unavailable(_)) => backoff.sleep().await,
                closed => return closed,
            }
        }
    };
    let closed = tokio::select! {
        closed = until_closed => closed,
        Ok(_) = stopping.wait_for(|stopping| *stopping) => return,
    };
    // What a reader sees is durable.
    if let Ok(Some(Progress { completed, failed, passed_over, .. })) = closed {
        let id = &*key.id;
        tracing::info!(id, completed, failed, passed_over, "a batch operation has ended");
    }
}

/// Drives an operation until it has ended or leaves memory.
async fn drive(
    frontend: &Arc<Frontend>,
    key: &ExecutionKey,
) -> Result<Option<Progress>, CallError> {
    let lookup = frontend.namespaces.namespace_by_id(key.namespace);
    let Some(namespace) = lookup.known() else { return Ok(None) };
    let extract = |state: &Execution| state.batch_operation().map(|state| state.job.clone());
    let (kind, run_id) = (Kind::BatchOperation, Some(key.run_id));
    let shards = &frontend.node.shards;
    let found = shards.read_execution(&namespace, kind, key.id.clone(), run_id, extract);
    let Some(job) = found.await? else { return Ok(None) };
    let which = (kind, key.id.clone(), run_id);
    let closed = shards.read_execution_when(&namespace, which, When::Closed, far_away(), progress);
    let (id, run_id) = (key.id.clone(), key.run_id);
    let journal = Journal { frontend: frontend.clone(), namespace: namespace.clone(), id, run_id };
    let driver = async {
        match &job.bulk {
            Some(action) => bulk::Driver::new(journal, &job, action).drive().await,
            None => Driver::new(journal, job.clone()).drive().await,
        }
    };
    tokio::select! {
        closed = closed => Ok(closed?.flatten()),
        never = driver => match never {},
    }
}

/// A time that no operation reaches.
fn far_away() -> Instant {
    Instant::now() + Duration::from_secs(30 * 365 * 24 * 3600)
}

struct Driver {
    journal: Journal,
    job: Arc<Job>,
    metadata: Metadata,
    /// The targets that the request names. Empty if it has a query.
    named: Vec<Target>,
    /// Limits the rate of calls: each call waits for a tick.
    pace: Mutex<Interval>,
    /// The results of the current page so far.
    page: Mutex<Page>,
}

impl Driver {
    fn new(journal: Journal, job: Arc<Job>) -> Self {
        let request = job.request.as_ref();
        let wanted = request.map_or(0.0, |request| request.max_operations_per_second);
        let pace = pace(wanted, journal.frontend.limits.batch_rate_max);
        let metadata = Metadata {
            client_name: if job.only_retries { RETRIER } else { "temporal-server" }.into(),
            ..Metadata::of(Caller::Batch {
                identity: job.identity().into(),
                namespace: journal.namespace.id,
            })
        };
        let (named, pace, page) = (job.targets(), Mutex::new(pace), Mutex::default());
        Self { journal, job, metadata, named, pace, page }
    }

    async fn drive(&self) -> Infallible {
        self.journal.drive(|| self.next_page()).await
    }

    /// Handles one page of targets. Returns whether there may be more.
    async fn next_page(&self) -> Result<bool, WireError> {
        let progress = self.journal.progress().await?;
        if progress.is_closed() {
            return Ok(false);
        }
        if progress.total.is_none() {
            let total = self.count().await?;
            self.journal.record(vec![ChangeKind::Counted(total)]).await;
        }
        let (page, listed, is_last) = if self.named.is_empty() {
            let page = self.listed_page(progress.under_way, &progress.cursor).await?;
            let is_last = page.cursor.is_empty();
            (page, 0, is_last)
        } else {
            let done = usize::try_from(progress.listed).unwrap_or(usize::MAX);
            let rest = self.named.get(done..).unwrap_or_default();
            let targets = rest[..PAGE.min(rest.len())].to_vec();
            let listed = targets.len() as u64;
            (Listed { targets, cursor: Bytes::new() }, listed, rest.len() <= PAGE)
        };
        let concurrency = self.journal.frontend.limits.batch_concurrency.max(1);
        let calls = stream::iter(&page.targets);
        calls.for_each_concurrent(concurrency, |target| self.retry(target)).await;
        let results = std::mem::take(&mut *self.page.lock().await);
        let mut changes = vec![ChangeKind::Page(Page { cursor: page.cursor, listed, ..results })];
        if is_last {
            // After the last page there is no cursor, as before the first one. So the same record must end the operation.
            changes.push(ChangeKind::Completed(true));
        }
        self.journal.record(changes).await;
        Ok(!is_last)
    }

    /// The next page of the query, or the one that an earlier driver has begun.
    async fn listed_page(
        &self,
        begun: Option<Listed>,
        cursor: &Bytes,
    ) -> Result<Listed, WireError> {
        if let Some(page) = begun {
            return Ok(page);
        }
        let page = self.list(cursor).await?;
        self.journal.record(vec![ChangeKind::Listed(page.clone())]).await;
        Ok(page)
    }

    fn is_about_activities(&self) -> bool {
        self.job.operation().is_some_and(is_about_activities)
    }

    async fn count(&self) -> Result<i64, WireError> {
        let request = self.job.request.clone().unwrap_or_default();
        if request.visibility_query.is_empty() {
            return Ok(i64::try_from(self.named.len()).unwrap_or(i64::MAX));
        }
        let (query, namespace) = (filter(&request), request.namespace);
        if self.is_about_activities() {
            let request = api::CountActivityExecutionsRequest { namespace, query };
            return Ok(self.call(&request).await?.count);
        }
        let request = api::CountWorkflowExecutionsRequest { namespace, query };
        Ok(self.call(&request).await?.count)
    }

    async fn list(&self, cursor: &Bytes) -> Result<Listed, WireError> {
        let request = self.job.request.clone().unwrap_or_default();
        let (query, namespace) = (filter(&request), request.namespace);
        let (page_size, next_page_token) = (PAGE as i32, cursor.clone());
        let (targets, cursor) = if self.is_about_activities() {
            let request =
                api::ListActivityExecutionsRequest { namespace, page_size, next_page_token, query };
            let page = self.call(&request).await?;
            let found = page.executions.into_iter();
            let targets = found.map(|found| Target { id: found.activity_id, run_id: found.run_id });
            (targets.collect(), page.next_page_token)
        } else {
            let request =
                api::ListWorkflowExecutionsRequest { namespace, page_size, next_page_token, query };
            let page = self.call(&request).await?;
            let found = page.executions.into_iter().filter_map(|info| info.execution);
            let targets = found.map(|found| Target { id: found.workflow_id, run_id: found.run_id });
            (targets.collect(), page.next_page_token)
        };
        Ok(Listed { targets, cursor })
    }

    /// Calls the API for one target, and again while the target is busy or unavailable.
    async fn retry(&self, target: &Target) {
        let mut backoff = BACKOFF;
        for attempt in 1.. {
            self.pace.lock().await.tick().await;
            let result = self.call_for(target).await.unwrap_or_else(|error| {
                tracing::debug!(id = target.id, error = error.message, "a call of a batch failed");
                outcome(error.code as i32)
            });
            if result == Outcome::Again && attempt < ATTEMPTS_MAX {
                backoff.sleep().await;
                continue;
            }
            let mut page = self.page.lock().await;
            match result {
                Outcome::Done => page.completed += 1,
                Outcome::PassedOver => page.passed_over += 1,
                Outcome::Again | Outcome::Failed => page.failed += 1,
            }
            // This is only in memory, for callers that describe the operation. The record of the page counts.
            let _ = self.journal.step(Input::Live(page.clone())).await;
            return;
        }
    }

    async fn call_for(&self, target: &Target) -> Result<Outcome, WireError> {
        let (Some(request), Some(operation)) = (&self.job.request, self.job.operation()) else {
            return Err(WireError::invalid("a job without an operation"));
        };
        let send = async |call: Call| {
            self.invoke(call.method, Bytes::from(call.request)).await.map(|_| Outcome::Done)
        };
        let Some(point) = ResetPoint::of(operation) else {
            let run = self.current_or_found(operation, target).await?;
            let sent = send(Call::new(request, operation, target, &run, 0)).await;
            let is_gone = sent.as_ref().is_err_and(|error| error.code == Code::NotFound);
            // The workflow may have continued as new just before the call.
            if is_gone && self.current_or_found(operation, target).await? != run {
                return Ok(Outcome::Again);
            }
            return sent;
        };
        let mut base = match self.run_to_reset(target).await? {
            ControlFlow::Continue(run) => run,
            ControlFlow::Break(outcome) => return Ok(outcome),
        };
        let reset_to = self.reset_point(&mut base, point).await?;
        // Two runs on the page may lead to the same run. They share a request id, so it is reset once.
        let workflow = Target { id: target.id.clone(), run_id: String::new() };
        send(Call::new(request, operation, &workflow, &CalledRun::exactly(&base.run_id), reset_to))
            .await
    }

    /// The run to call. If the workflow has continued as new since the query found it, this is its current run.
    async fn current_or_found(
        &self,
        operation: &Operation,
        target: &Target,
    ) -> Result<CalledRun, WireError> {
        let is_about_runs = matches!(operation, Operation::DeletionOperation(_));
        if !self.named.is_empty() || is_about_runs || is_about_activities(operation) {
            return Ok(CalledRun::exactly(&target.run_id));
        }
        let current = self.describe_current(target).await?;
        let run_id = current.execution.unwrap_or_default().run_id;
        if run_id != target.run_id {
            let found = self.describe(target).await?.workflow_execution_info.unwrap_or_default();
            if found.first_run_id != current.first_run_id {
                return Ok(CalledRun::exactly(&target.run_id));
            }
        }
        Ok(CalledRun { run_id, chain: current.first_run_id })
    }

    /// The run to reset, or the outcome for a target that is not reset.
    async fn run_to_reset(
        &self,
        target: &Target,
    ) -> Result<ControlFlow<Outcome, Target>, WireError> {
        let mut run = target.clone();
        if !self.named.is_empty() {
            return Ok(if names_later_run(&self.named, target) {
                ControlFlow::Break(Outcome::PassedOver)
            } else {
                ControlFlow::Continue(run)
            });
        }
        let current = self.describe_current(target).await?;
        let current = current.execution.unwrap_or_default().run_id;
        while run.run_id != current {
            let described = self.describe(&run).await?;
            let info = described.workflow_execution_info.unwrap_or_default();
            let extended = described.workflow_extended_info.unwrap_or_default();
            let closed = info.close_time.as_ref();
            let closed = closed.map_or(Timestamp::MIN, Timestamp::from_proto);
            let job_start = Timestamp(self.job.start_time);
            if let Some(outcome) = replaced(&extended.reset_run_id, closed, job_start) {
                return Ok(ControlFlow::Break(outcome));
            }
            let Some(next) = self.successor(&run).await? else {
                return Ok(ControlFlow::Break(Outcome::PassedOver));
            };
            let next = Target { run_id: next, ..run.clone() };
            if next.run_id == current && !self.has_begun(&next).await? {
                // A run without a started workflow task cannot be reset, so the run before it is.
                break;
            }
            run = next;
        }
        Ok(ControlFlow::Continue(run))
    }

    /// Whether a worker has started a workflow task of a run.
    async fn has_begun(&self, run: &Target) -> Result<bool, WireError> {
        let events = self.history(run, false).await?;
        Ok(events.iter().any(|event| event.event_type() == EventType::WorkflowTaskStarted))
    }

    /// The run that follows a closed one in its chain.
    async fn successor(&self, run: &Target) -> Result<Option<String>, WireError> {
        let request = api::GetWorkflowExecutionHistoryRequest {
            namespace: self.namespace(),
            execution: execution(run),
            history_event_filter_type: HistoryEventFilterType::CloseEvent.into(),
            ..Default::default()
        };
        let events = self.call(&request).await?.history.unwrap_or_default().events;
        Ok(events.last().and_then(successor_run_id).map(str::to_owned))
    }

    /// The current run of a target's workflow id.
    async fn describe_current(&self, target: &Target) -> Result<WorkflowExecutionInfo, WireError> {
        let current = Target { id: target.id.clone(), run_id: String::new() };
        Ok(self.describe(&current).await?.workflow_execution_info.unwrap_or_default())
    }

    async fn describe(
        &self,
        run: &Target,
    ) -> Result<api::DescribeWorkflowExecutionResponse, WireError> {
        let (namespace, execution) = (self.namespace(), execution(run));
        self.call(&api::DescribeWorkflowExecutionRequest { namespace, execution }).await
    }

    /// The event to which a run is reset. If the build of the reset point was in an earlier run, `run` becomes that run.
    async fn reset_point(&self, run: &mut Target, point: ResetPoint) -> Result<i64, WireError> {
        match point {
            ResetPoint::Event(id) => Ok(id),
            ResetPoint::BuildId(build_id) => {
                let described = self.describe(run).await?;
                let info = described.workflow_execution_info.unwrap_or_default();
                let mut points = info.auto_reset_points.unwrap_or_default().points.into_iter();
                let point = points.find(|point| point.build_id == build_id && point.resettable);
                let point = point.ok_or_else(|| {
                    WireError::invalid(format!("Can't find reset point for {build_id}"))
                })?;
                run.run_id = point.run_id;
                Ok(point.first_workflow_task_completed_id)
            }
            ResetPoint::FirstWorkflowTask | ResetPoint::LastWorkflowTask => {
                let last = point == ResetPoint::LastWorkflowTask;
                let found = reset_point(self.history(run, last).await?.iter(), last);
                let text = "unable to find any scheduled or completed task";
                found.ok_or_else(|| WireError::invalid(text))
            }
        }
    }

    /// The part of a history that a reset needs: from its end or its beginning up to a completed workflow task.
    async fn history(&self, run: &Target, from_end: bool) -> Result<Vec<HistoryEvent>, WireError> {
        let mut events = Vec::new();
        let mut next_page_token = Bytes::new();
        loop {
            let (namespace, execution) = (self.namespace(), execution(run));
            let (page, token) = if from_end {
                let request = api::GetWorkflowExecutionHistoryReverseRequest {
                    namespace,
                    execution,
                    next_page_token,
                    ..Default::default()
                };
                let page = self.call(&request).await?;
                (page.history, page.next_page_token)
            } else {
                let request = api::GetWorkflowExecutionHistoryRequest {
                    namespace,
                    execution,
                    next_page_token,
                    ..Default::default()
                };
                let page = self.call(&request).await?;
                (page.history, page.next_page_token)
            };
            events.extend(page.unwrap_or_default().events);
            let mut kinds = events.iter().map(HistoryEvent::event_type);
            if token.is_empty() || kinds.any(|kind| kind == EventType::WorkflowTaskCompleted) {
                break;
            }
            next_page_token = token;
        }
        events.sort_by_key(|event| event.event_id);
        Ok(events)
    }

    fn namespace(&self) -> String {
        let request = self.job.request.as_ref();
        request.map_or_else(String::new, |request| request.namespace.clone())
    }

    async fn call<R: Request>(&self, request: &R) -> Result<R::Response, WireError> {
        let answer = self.invoke(R::METHOD, Bytes::from(request.encode_to_vec())).await?;
        R::Response::decode(answer).map_err(WireError::internal)
    }

    async fn invoke(&self, method: &str, request: Bytes) -> Result<Bytes, WireError> {
        self.journal.frontend.node.quotas.pace_batch(self.journal.namespace.id).await;
        let metadata = self.metadata.clone();
        self.journal.frontend.invoke(WORKFLOW_SERVICE, method, metadata, request).await.1
    }
}

fn execution(run: &Target) -> Option<WorkflowExecution> {
    Some(WorkflowExecution { workflow_id: run.id.clone(), run_id: run.run_id.clone() })
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use engine::execution::StartInput;
    use node::visibility;
    use proto::temporal::api::batch::v1::BatchOperationTermination;
    use proto::temporal::api::operatorservice::v1::DeleteNamespaceRequest;
    use store::RecordRange;
    use test_stores::FaultyStore;
    use uuid::Uuid;

    use super::*;
    use crate::tests::{TestEnv, env, env_without_drivers, start};

    /// A job that terminates these workflows.
    fn job(ids: &[&str]) -> Job {
        let execution =
            |id: &&str| WorkflowExecution { workflow_id: (*id).to_owned(), run_id: String::new() };
        let request = api::StartBatchOperationRequest {
            namespace: "default".into(),
            job_id: "job".into(),
            executions: ids.iter().map(execution).collect(),
            operation: Some(Operation::TerminationOperation(BatchOperationTermination::default())),
            ..Default::default()
        };
        Job { request: Some(request), ..Job::default() }
    }

    /// Waits until the job has ended.
    async fn ended(env: &TestEnv) -> (Arc<Job>, Progress) {
        let extract = |state: &Execution| {
            let state = state.batch_operation()?;
            Some((state.job.clone(), state.progress.clone()))
        };
        let which = (Kind::BatchOperation, "job".into(), None);
        let shards = &env.frontend.node.shards;
        let namespace = env.frontend.namespaces.by_name("default").unwrap().namespace.clone();
        let ended =
            shards.read_execution_when(&namespace, which, When::Closed, far_away(), extract);
        ended.await.unwrap().unwrap().unwrap()
    }

    #[tokio::test]
    async fn targets_that_are_called_again_are_counted_once() {
        let env = env().await;
        let shards = &env.frontend.node.shards;
        let namespace = env.frontend.namespaces.by_name("default").unwrap().namespace.clone();
        let start = StartInput::BatchOperation(Box::new((job(&["a", "b"]), Progress::default())));
        shards.start_execution(&namespace, start).await.unwrap();
        // An earlier driver called one target, and then panicked.
        let live = Input::Live(Page { completed: 1, ..Page::default() });
        let _ = shards.step(&namespace, "job", None, live).await;
        let (_, progress) = ended(&env).await;
        assert_eq!((progress.completed, progress.total), (2, Some(2)));
    }

    #[tokio::test]
    async fn a_crash_after_any_record_does_not_begin_a_job_again() {
        let env = env().await;
        env.start("default").await.unwrap();
        let mut job = job(&[]);
        job.request.as_mut().unwrap().visibility_query = "WorkflowType = 'T'".into();
        let namespace = env.frontend.namespaces.by_name("default").unwrap().namespace.clone();
        let start = StartInput::BatchOperation(Box::new((job, Progress::default())));
        env.frontend.node.shards.start_execution(&namespace, start).await.unwrap();
        assert_eq!(ended(&env).await.1.completed, 1);

        let store = &env.frontend.node.store;
        let operations = visibility::kind_is(Kind::BatchOperation);
        let (key, _) =
            store.list(namespace.id, &operations, &[], None, 1).await.unwrap().rows.remove(0);
        let all = RecordRange { from: 1, to: 99, count_max: 99, bytes_max: 9999, reverse: false };
        let records = store.records(&key, all).await.unwrap();
        for count in 1..=records.len() {
            let id = key.id.clone();
            let mut kept = records[..count].iter().map(|(_, bytes)| bytes.clone());
            let state = Execution::load(key.kind, id, key.run_id, None, &mut kept).unwrap();
            let progress = progress(&state).unwrap();
            let lists_first_page = progress.under_way.is_none() && progress.cursor.is_empty();
            assert!(progress.is_closed() || !lists_first_page || progress.completed == 0);
        }
    }

    #[tokio::test]
    async fn a_driver_waits_for_a_store_that_is_unavailable() {
        let store = Arc::new(FaultyStore::default());
        let (env, mut handed) = env_without_drivers(store.clone()).await;
        let shards = &env.frontend.node.shards;
        let namespace = env.frontend.namespaces.by_name("default").unwrap().namespace.clone();
        let input = StartInput::BatchOperation(Box::new((job(&["a"]), Progress::default())));
        shards.start_execution(&namespace, input).await.unwrap();
        // Another execution of the same shard cannot be written.
        store.fail_next(1);
        store.closed.store(u32::MAX, Ordering::SeqCst);
        let request =
            api::StartWorkflowExecutionRequest { workflow_id: "job".into(), ..start("default") };
        env.ask(&request).await.unwrap_err();

        let key = handed.batch_operations.try_recv().unwrap();
        let mut driver = Box::pin(run(env.frontend.clone(), key));
        // The driver reads its job, and is refused when it wants to wait for the end. The shard answers in order, so the
        // second refusal here comes after that of the driver.
        for _ in 0..2 {
            let which = (Kind::BatchOperation, "job".into(), None);
            let end =
                shards.read_execution_when(&namespace, which, When::Closed, far_away(), |_| ());
            tokio::select! {
                biased;
                () = &mut driver => panic!("the driver has given up"),
                end = end => assert!(matches!(end, Err(CallError::Unavailable(_)))),
            }
        }
        store.closed.store(0, Ordering::SeqCst);
        driver.await;
        assert_eq!(ended(&env).await.1.total, Some(1));
    }

    #[tokio::test]
    async fn a_job_of_an_older_version_continues_from_its_progress() {
        let env = env().await;
        let run_id = Uuid::from_u128(7).to_string();
        let job = Job { start_time: 5, run_id: run_id.clone(), ..job(&["a", "b", "c"]) };
        let progress =
            Progress { total: Some(3), completed: 1, failed: 1, listed: 2, ..Progress::default() };
        let namespace = env.frontend.namespaces.by_name("default").unwrap().namespace.id;
        let stored = vec![
            (format!("batch/job/{namespace}/job"), Some(job.encode_to_vec().into())),
            (format!("batch/progress/{namespace}/job"), Some(progress.encode_to_vec().into())),
        ];
        let store = &env.frontend.node.store;
        // The second time, the server had died before it removed the entries.
        for _ in 0..2 {
            store.meta_put(stored.clone()).await.unwrap();
            crate::batch_driver::take_over(&env.frontend).await.unwrap();
            assert!(store.meta_scan("batch/").await.unwrap().is_empty());
        }
        let (job, progress) = ended(&env).await;
        assert_eq!((job.start_time, &job.run_id), (5, &run_id));
        assert_eq!((progress.completed, progress.failed, progress.total), (2, 1, Some(3)));
    }

    #[tokio::test]
    async fn a_job_of_a_deleted_namespace_leaves_the_next_one_of_that_name_alone() {
        let env = env().await;
        let register = api::RegisterNamespaceRequest {
            namespace: "n".into(),
            workflow_execution_retention_period: Some(proto::Duration { seconds: 3600, nanos: 0 }),
            ..Default::default()
        };
        env.ask(&register).await.unwrap();
        let namespace = env.frontend.namespaces.by_name("n").unwrap().namespace.clone();
        let mut job = job(&["w"]);
        job.request.as_mut().unwrap().namespace = "n".into();
        let frontend = env.frontend.clone();
        let journal = Journal { frontend, namespace, id: "job".into(), run_id: Uuid::nil() };
        let driver = Driver::new(journal, Arc::new(job));
        let target = Target { id: "w".into(), run_id: String::new() };
        let delete = DeleteNamespaceRequest { namespace: "n".into(), ..Default::default() };
        env.ask(&delete).await.unwrap();
        let refusal = driver.call_for(&target).await.unwrap_err();
        assert_eq!(outcome(refusal.code as i32), Outcome::Failed);

        env.ask(&register).await.unwrap();
        env.start("n").await.unwrap();
        let refusal = driver.call_for(&target).await.unwrap_err();
        assert_eq!(outcome(refusal.code as i32), Outcome::Failed);
        // A workflow that has ended could not be terminated again.
        let terminate = api::TerminateWorkflowExecutionRequest {
            namespace: "n".into(),
            workflow_execution: execution(&target),
            ..Default::default()
        };
        env.ask(&terminate).await.unwrap();
    }
}
