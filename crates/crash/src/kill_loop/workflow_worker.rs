//! Workers for workflow tasks. They decide from the whole history, and sometimes fail or drop a task.

use std::sync::Arc;

use proto::temporal::api::enums::v1::WorkflowTaskFailedCause;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::{
    PollWorkflowTaskQueueResponse, RespondWorkflowTaskCompletedRequest,
    RespondWorkflowTaskFailedRequest,
};
use tokio::task::JoinSet;

use super::activity_worker;
use super::context::Context;
use super::decide::decide;
use super::ledger::ExpectedEnd;
use super::progress::Progress;
use crate::api;
use crate::random::Random;

/// Starts a worker with two pollers for the shared queue. A sticky worker also has one for its own queue.
pub(super) fn start(context: &Arc<Context>, name: &str, sticky: bool, tasks: &mut JoinSet<()>) {
    let own = format!("{}-{name}", context.queue);
    let worker = Arc::new(Worker {
        context: Arc::clone(context),
        name: name.to_owned(),
        sticky: sticky.then(|| api::sticky_queue(&own, &context.queue)).flatten(),
    });
    for poller in 0..2 {
        tasks.spawn(Arc::clone(&worker).poll(api::queue(&context.queue), poller));
    }
    if worker.sticky.is_some() {
        tasks.spawn(Arc::clone(&worker).poll(worker.sticky.clone(), 2));
    }
}

struct Worker {
    context: Arc<Context>,
    name: String,
    /// The worker's own queue, if it is a sticky worker.
    sticky: Option<TaskQueue>,
}

impl Worker {
    async fn poll(self: Arc<Self>, queue: Option<TaskQueue>, poller: u32) {
        let mut random = Random::named(self.context.seed, &format!("{}/{poller}", self.name));
        loop {
            let request = api::poll_workflow(queue.clone(), &self.name);
            let polled = self.context.call_once(request).await;
            let mut next = polled.ok();
            while let Some(task) = next.filter(|task| !task.task_token.is_empty()) {
                next = self.handle(task, &mut random).await;
            }
        }
    }

    /// Handles a task. Returns the next task if the server's answer contains one.
    async fn handle(
        &self,
        task: PollWorkflowTaskQueueResponse,
        random: &mut Random,
    ) -> Option<PollWorkflowTaskQueueResponse> {
        self.context.ledger.count("workflow tasks handed out");
        let execution = task.workflow_execution.clone().unwrap_or_default();
        let (workflow_id, run_id) = (execution.workflow_id, execution.run_id);
        let events = self.whole_history(&task, &workflow_id, &run_id).await?;
        self.context.ledger.saw(&run_id, &events);
        let progress = Progress::of(&events, task.started_event_id);
        let planned =
            self.context.ledger.facts().expected_end(&workflow_id) == ExpectedEnd::Planned;
        // If a client ends a workflow early, its children can have unexpected events.
        for problem in progress.problems.iter().filter(|_| planned) {
            self.context.ledger.finding(format!("{workflow_id} {run_id}: {problem}"));
        }
        let Some(plan) = progress.plan.clone() else {
            self.context.ledger.finding(format!("{workflow_id} {run_id}: the task has no input"));
            return None;
        };
        match random.below(100) {
            // This worker behaves as if it had crashed.
            0 => return None,
            1 => return self.fail(task, &workflow_id).await,
            _ => {}
        }
        let identity = format!("{}#{}", self.name, random.draw());
        let request = RespondWorkflowTaskCompletedRequest {
            identity: identity.clone(),
            sticky_attributes: api::sticky(self.sticky.clone(), 2_000),
            return_new_workflow_task: random.percent(30),
            ..api::completion(
                task.task_token.clone(),
                decide(&plan, &progress, &self.context.queue),
            )
        };
        let answer = self
            .context
            .call_once(request)
            .await
            // The server may refuse the completion: the token is from before a crash, or events are buffered and the
            // workflow cannot close.
            .ok()?;
        let key = (run_id.clone(), task.started_event_id);
        self.context.ledger.facts().workflow_tasks.insert(key, identity);
        self.context.ledger.acknowledged("workflow tasks completed");
        for task in answer.activity_tasks {
            let context = Arc::clone(&self.context);
            let random = Random::new(random.draw());
            tokio::spawn(async move { activity_worker::handle(&context, task, random).await });
        }
        answer.workflow_task
    }

    async fn fail(
        &self,
        task: PollWorkflowTaskQueueResponse,
        workflow_id: &str,
    ) -> Option<PollWorkflowTaskQueueResponse> {
        let request = RespondWorkflowTaskFailedRequest {
            namespace: api::NAMESPACE.to_owned(),
            task_token: task.task_token,
            cause: WorkflowTaskFailedCause::WorkflowWorkerUnhandledFailure.into(),
            failure: Some(api::application_failure(workflow_id)),
            identity: self.name.clone(),
            ..Default::default()
        };
        let answer = self.context.call_once(request).await;
        if answer.is_ok() {
            self.context.ledger.acknowledged("workflow tasks failed");
        }
        None
    }

    /// The whole history of a task's run. If the task contains only a part, the worker reads it from the server.
    async fn whole_history(
        &self,
        task: &PollWorkflowTaskQueueResponse,
        workflow_id: &str,
        run_id: &str,
    ) -> Option<Vec<HistoryEvent>> {
        let events = task.history.clone().unwrap_or_default().events;
        let whole = events.first().is_some_and(|event| event.event_id == 1);
        if whole && task.next_page_token.is_empty() {
            return Some(events);
        }
        self.context.history(workflow_id, run_id).await.ok()
    }
}
