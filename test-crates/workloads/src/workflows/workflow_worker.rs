//! A worker for workflow tasks and queries. Like those of the SDKs, it caches histories and may have a sticky queue. Sometimes it fails
//! or drops a task.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures_util::future::join_all;
use proto::Request;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::{QueryResultType, WorkflowTaskFailedCause};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::query::v1::WorkflowQueryResult;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::*;
use tonic::Code;

use super::context::Context;
use super::decide::{self, Decision, QUEUE};
use super::ledger::{Completion, ExpectedEnd};
use super::plan::Plan;
use super::{activity_worker, features};
use crate::api;
use crate::world::{Millis, lock};

/// How long a task waits in a sticky queue.
const STICKY_TIME: Millis = 1_000;
const CACHED_RUNS_MAX: usize = 200;
/// A signal keeps the workflow from closing, or the node does not know a new endpoint yet.
const REFUSALS: [&str; 2] = ["UnhandledCommand", "BadScheduleNexusOperationAttributes"];

type Task = PollWorkflowTaskQueueResponse;

struct Worker {
    context: Context,
    name: String,
    sticky: Option<TaskQueue>,
    /// The events of each run, up to the last task that this worker has completed.
    cache: Mutex<BTreeMap<String, Vec<HistoryEvent>>>,
}

pub(super) async fn run(context: &Context, is_sticky: bool) {
    let name = context.mark("worker");
    let sticky = api::sticky_queue(&name, QUEUE).filter(|_| is_sticky);
    let queues = api::queue(QUEUE).into_iter().chain(sticky.clone());
    let worker =
        Arc::new(Worker { context: context.clone(), name, sticky, cache: Mutex::default() });
    join_all(Vec::from_iter(queues.map(|queue| Arc::clone(&worker).poll(queue)))).await;
}

impl Worker {
    async fn poll(self: Arc<Self>, queue: TaskQueue) {
        let about = format!("{} for {}", self.name, queue.name);
        let request = PollWorkflowTaskQueueRequest {
            namespace: self.context.namespace.clone(),
            ..api::poll_workflow(Some(queue), &self.name)
        };
        while let Some(task) = self.context.must(&about, &request).await {
            let worker = Arc::clone(&self);
            let handle = async move {
                let mut next = Some(task);
                while let Some(task) = next.filter(|task| !task.task_token.is_empty()) {
                    next = worker.handle(task).await;
                }
            };
            if self.context.needs_backpressure() {
                handle.await;
            } else {
                tokio::spawn(handle);
            }
        }
    }

    /// Returns the next task, if the server's answer has one.
    async fn handle(&self, mut task: Task) -> Option<Task> {
        let context = &self.context;
        let run = task.workflow_execution.take().unwrap_or_default();
        let id = &run.workflow_id;
        let events = self.whole_history(&run, &mut task).await?;
        let kind = task.workflow_type.take().unwrap_or_default().name;
        let decision = features::decide(&kind, &events, &task.messages)
            .unwrap_or_else(|| decide::follow_plan(&run.run_id, &events, &task.messages));
        // If a client ends a workflow early, its children can have unexpected events.
        if self.is_left_alone(id) {
            context.report(&format!("{id} {}", run.run_id), &decision.problems);
        }
        // Later attempts have long backoffs.
        let is_lost = task.attempt == 1 && context.takes_risk(2);
        let may_fail = context.ledger().workflows.contains_key(Plan::root_id(id));
        if task.query.is_some() {
            self.answer_query(id, task, decision).await;
        } else if !is_lost {
            context.sleep(decision.time.unwrap_or_else(|| context.one_of(&[1, 5, 50]))).await;
            return self.complete(run, task, events, decision).await;
        } else if may_fail && context.percent(50) {
            self.fail(id, task).await;
        }
        None
    }

    fn is_left_alone(&self, id: &str) -> bool {
        self.context.ledger().expected_end(id) == ExpectedEnd::Planned
    }

    async fn answer_query(&self, id: &str, task: Task, decision: Decision) {
        let request = RespondQueryTaskCompletedRequest {
            namespace: self.context.namespace.clone(),
            task_token: task.task_token,
            completed_type: QueryResultType::Answered.into(),
            query_result: decision.answer,
            ..Default::default()
        };
        self.respond(id, &request).await;
    }

    async fn complete(
        &self,
        run: WorkflowExecution,
        task: Task,
        events: Vec<HistoryEvent>,
        decision: Decision,
    ) -> Option<Task> {
        let context = &self.context;
        let answered = WorkflowQueryResult {
            result_type: QueryResultType::Answered.into(),
            answer: decision.answer,
            ..Default::default()
        };
        let request = RespondWorkflowTaskCompletedRequest {
            namespace: context.namespace.clone(),
            identity: context.mark("task"),
            messages: decision.messages,
            query_results: task.queries.into_keys().map(|id| (id, answered.clone())).collect(),
            sticky_attributes: api::sticky(self.sticky.clone(), STICKY_TIME),
            return_new_workflow_task: context.percent(50),
            ..api::completion(task.task_token, decision.commands)
        };
        let about = format!("{} as {}", run.workflow_id, request.identity);
        let response = self.respond(&about, &request).await?;
        context.count("workflow tasks completed");
        // Otherwise the task was for an update that is gone, and leaves no events.
        if response.reset_history_event_id == 0 {
            let completion = Completion::new(request.identity, task.started_event_id, &events);
            context.ledger().completed(&run, completion);
            let mut cache = lock(&self.cache);
            if cache.len() >= CACHED_RUNS_MAX {
                cache.pop_first();
            }
            cache.insert(run.run_id, events);
        }
        for task in response.activity_tasks {
            tokio::spawn(activity_worker::handle(context.clone(), task));
        }
        response.workflow_task
    }

    async fn fail(&self, id: &str, task: Task) {
        let request = RespondWorkflowTaskFailedRequest {
            namespace: self.context.namespace.clone(),
            task_token: task.task_token,
            cause: WorkflowTaskFailedCause::WorkflowWorkerUnhandledFailure.into(),
            failure: Some(api::application_failure(id)),
            identity: self.name.clone(),
            ..Default::default()
        };
        if self.respond(id, &request).await.is_some() {
            self.context.count("workflow tasks failed");
        }
    }

    /// A task from the sticky queue has only the new events.
    async fn whole_history(
        &self,
        run: &WorkflowExecution,
        task: &mut Task,
    ) -> Option<Vec<HistoryEvent>> {
        let new = task.history.take().unwrap_or_default().events;
        self.saw(run, &new);
        let Some(first) = new.first().filter(|_| task.next_page_token.is_empty()) else {
            let mut events = self.read_history(run).await?;
            events.retain(|event| task.query.is_some() || event.event_id <= task.started_event_id);
            return Some(events);
        };
        let missing = first.event_id as usize - 1;
        let mut events = lock(&self.cache).get(&run.run_id).cloned().unwrap_or_default();
        if events.len() < missing {
            events = self.read_history(run).await?;
        }
        events.truncate(missing);
        events.extend(new);
        Some(events)
    }

    async fn read_history(&self, run: &WorkflowExecution) -> Option<Vec<HistoryEvent>> {
        let id = &run.workflow_id;
        match self.context.try_history(&self.context.namespace, id, &run.run_id).await {
            Ok(events) => {
                self.saw(run, &events);
                Some(events)
            }
            Err(status) if status.code() == Code::NotFound && !self.is_left_alone(id) => None,
            Err(status) => {
                self.context.refused::<GetWorkflowExecutionHistoryRequest, _>(id, &status)
            }
        }
    }

    fn saw(
        &self,
        WorkflowExecution { workflow_id, run_id }: &WorkflowExecution,
        events: &[HistoryEvent],
    ) {
        let changed = self.context.ledger().saw(run_id, events);
        for event_id in changed {
            self.context.problem(format!("{workflow_id} {run_id}: event {event_id} has changed"));
        }
    }

    /// `None` if the task is over, or if the server has failed it.
    async fn respond<R: Request>(&self, about: &str, request: &R) -> Option<R::Response> {
        match self.context.call(about, request).await {
            Ok(response) => Some(response),
            Err(status) if status.code() == Code::NotFound => None,
            Err(status) if REFUSALS.iter().any(|cause| status.message().starts_with(cause)) => None,
            Err(status) => self.context.refused::<R, _>(about, &status),
        }
    }
}
