//! The calls of Temporal's API that the load generator makes. The arguments are only those that vary.

use std::time::Duration;

use bytes::Bytes;
use client::call::SHORT;
use client::parts::{execution, millis_of, queue, request_id, sticky};
use client::payload;
use proto::temporal::api::activity::v1::activity_execution_outcome::Value;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::common::v1::{ActivityType, Payloads, WorkflowExecution, WorkflowType};
use proto::temporal::api::enums::v1::{
    ActivityIdReusePolicy, HistoryEventFilterType, QueryResultType, ScheduleOverlapPolicy,
    UpdateWorkflowExecutionLifecycleStage, WorkflowIdReusePolicy,
};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::query::v1::WorkflowQuery;
use proto::temporal::api::schedule::v1::{
    IntervalSpec, Schedule, ScheduleAction, ScheduleInfo, SchedulePolicies, ScheduleSpec,
    schedule_action,
};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::update::v1::{self as update, WaitPolicy};
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::*;

use crate::commands::ACTIVITY_TIMEOUT_MILLIS;
use crate::connections::Connections;
use crate::error::Error;
use crate::script::Plan;

/// The deadline of polls. It is longer than the time after which the server answers.
const POLL: Duration = Duration::from_secs(70);
/// How long a task may wait for the worker in the sticky queue.
const STICKY_TIMEOUT_MILLIS: u64 = 60_000;

impl Connections {
    /// Starts a workflow; returns its run id.
    pub(crate) async fn start(
        &self,
        queue_name: &str,
        workflow_id: &str,
        plan: &Plan,
    ) -> Result<String, Error> {
        Ok(self.call(self.start_request(queue_name, workflow_id, plan), SHORT).await?.run_id)
    }

    /// Starts a workflow; returns its run id and its first workflow task.
    pub(crate) async fn start_eagerly(
        &self,
        queue_name: &str,
        workflow_id: &str,
        plan: &Plan,
    ) -> Result<(String, PollWorkflowTaskQueueResponse), Error> {
        let mut request = self.start_request(queue_name, workflow_id, plan);
        request.request_eager_execution = true;
        let response = self.call(request, SHORT).await?;
        let refused = || Error::Unusable(String::from("the server did not grant an eager start"));
        Ok((response.run_id, response.eager_workflow_task.ok_or_else(refused)?))
    }

    fn start_request(
        &self,
        queue_name: &str,
        workflow_id: &str,
        plan: &Plan,
    ) -> StartWorkflowExecutionRequest {
        StartWorkflowExecutionRequest {
            namespace: self.namespace.clone(),
            workflow_id: workflow_id.to_owned(),
            workflow_type: Some(WorkflowType { name: String::from("Load") }),
            task_queue: queue(queue_name),
            input: Some(payload::of_json(plan)),
            identity: self.identity.clone(),
            request_id: request_id(),
            workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
            ..Default::default()
        }
    }

    /// Starts a job; returns its run id.
    pub(crate) async fn start_job(
        &self,
        queue_name: &str,
        id: &str,
        plan: &Plan,
    ) -> Result<String, Error> {
        let request = StartActivityExecutionRequest {
            namespace: self.namespace.clone(),
            activity_id: id.to_owned(),
            activity_type: Some(ActivityType { name: String::from("Echo") }),
            task_queue: queue(queue_name),
            input: Some(payload::of_json(plan)),
            identity: self.identity.clone(),
            request_id: request_id(),
            start_to_close_timeout: millis_of(ACTIVITY_TIMEOUT_MILLIS),
            id_reuse_policy: ActivityIdReusePolicy::RejectDuplicate.into(),
            ..Default::default()
        };
        Ok(self.call(request, SHORT).await?.run_id)
    }

    /// Waits for a job's result. `None` if there is no result after one long poll.
    pub(crate) async fn await_job(
        &self,
        id: &str,
        run_id: &str,
    ) -> Result<Option<Payloads>, Error> {
        let request = PollActivityExecutionRequest {
            namespace: self.namespace.clone(),
            activity_id: id.to_owned(),
            run_id: run_id.to_owned(),
        };
        let response = self.call(request, POLL).await?;
        match response.outcome.and_then(|outcome| outcome.value) {
            None => Ok(None),
            Some(Value::Result(result)) => Ok(Some(result)),
            Some(Value::Failure(failure)) => {
                Err(Error::Unusable(format!("the job failed: {}", failure.message)))
            }
        }
    }

    /// Sends the signal with this number.
    pub(crate) async fn signal(&self, workflow_id: &str, number: u64) -> Result<(), Error> {
        let request = SignalWorkflowExecutionRequest {
            namespace: self.namespace.clone(),
            workflow_execution: execution(workflow_id, ""),
            signal_name: String::from("number"),
            input: Some(payload::of_json(&number)),
            identity: self.identity.clone(),
            request_id: request_id(),
            ..Default::default()
        };
        self.call(request, SHORT).await.map(drop)
    }

    /// Sends the update with this number; returns its result.
    pub(crate) async fn update(
        &self,
        workflow_id: &str,
        number: u64,
    ) -> Result<Option<Payloads>, Error> {
        let request = UpdateWorkflowExecutionRequest {
            namespace: self.namespace.clone(),
            workflow_execution: execution(workflow_id, ""),
            wait_policy: Some(WaitPolicy {
                lifecycle_stage: UpdateWorkflowExecutionLifecycleStage::Completed.into(),
            }),
            request: Some(update::Request {
                meta: Some(update::Meta {
                    update_id: format!("update-{number}"),
                    identity: self.identity.clone(),
                }),
                input: Some(update::Input {
                    name: String::from("number"),
                    args: Some(payload::of_json(&number)),
                    ..Default::default()
                }),
                ..Default::default()
            }),
            ..Default::default()
        };
        // The server may answer before the update has completed. Then the same request asks again.
        loop {
            let response = self.call(request.clone(), POLL).await?;
            match response.outcome.and_then(|outcome| outcome.value) {
                None => {}
                Some(update::outcome::Value::Success(result)) => return Ok(Some(result)),
                Some(update::outcome::Value::Failure(failure)) => {
                    return Err(Error::Unusable(format!("update {number} failed: {failure:?}")));
                }
            }
        }
    }

    /// Creates a schedule that starts a workflow each second.
    pub(crate) async fn create_schedule(
        &self,
        queue_name: &str,
        id: &str,
        plan: &Plan,
    ) -> Result<(), Error> {
        let action = NewWorkflowExecutionInfo {
            workflow_id: id.to_owned(),
            workflow_type: Some(WorkflowType { name: String::from("Load") }),
            task_queue: queue(queue_name),
            input: Some(payload::of_json(plan)),
            ..Default::default()
        };
        let interval = IntervalSpec { interval: millis_of(1_000), phase: None };
        let schedule = Schedule {
            spec: Some(ScheduleSpec { interval: vec![interval], ..Default::default() }),
            action: Some(ScheduleAction {
                action: Some(schedule_action::Action::StartWorkflow(action)),
            }),
            policies: Some(SchedulePolicies {
                overlap_policy: ScheduleOverlapPolicy::AllowAll.into(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let request = CreateScheduleRequest {
            namespace: self.namespace.clone(),
            schedule_id: id.to_owned(),
            schedule: Some(schedule),
            identity: self.identity.clone(),
            request_id: request_id(),
            ..Default::default()
        };
        self.call(request, SHORT).await.map(drop)
    }

    /// Returns the actions and counts of a schedule.
    pub(crate) async fn describe_schedule(&self, id: &str) -> Result<ScheduleInfo, Error> {
        let request = DescribeScheduleRequest {
            namespace: self.namespace.clone(),
            schedule_id: id.to_owned(),
        };
        let response = self.call(request, SHORT).await?;
        Ok(response.info.unwrap_or_default())
    }

    pub(crate) async fn delete_schedule(&self, id: &str) -> Result<(), Error> {
        let request = DeleteScheduleRequest {
            namespace: self.namespace.clone(),
            schedule_id: id.to_owned(),
            identity: self.identity.clone(),
        };
        self.call(request, SHORT).await.map(drop)
    }

    /// Waits for the close event. `None` if the run is still open after one long poll.
    pub(crate) async fn await_close(
        &self,
        workflow_id: &str,
        run_id: &str,
        token: &mut Bytes,
    ) -> Result<Option<HistoryEvent>, Error> {
        let request = GetWorkflowExecutionHistoryRequest {
            namespace: self.namespace.clone(),
            execution: execution(workflow_id, run_id),
            next_page_token: token.clone(),
            wait_new_event: true,
            history_event_filter_type: HistoryEventFilterType::CloseEvent.into(),
            skip_archival: true,
            ..Default::default()
        };
        let response = self.call(request, POLL).await?;
        *token = response.next_page_token;
        Ok(response.history.and_then(|history| history.events.into_iter().next_back()))
    }

    /// Reads a page of history, and returns its events and the token of the next page.
    pub(crate) async fn history_page(
        &self,
        execution: &WorkflowExecution,
        token: Bytes,
    ) -> Result<(Vec<HistoryEvent>, Bytes), Error> {
        let request = GetWorkflowExecutionHistoryRequest {
            namespace: self.namespace.clone(),
            execution: Some(execution.clone()),
            next_page_token: token,
            ..Default::default()
        };
        let response = self.call(request, SHORT).await?;
        let events = response.history.map(|history| history.events).unwrap_or_default();
        Ok((events, response.next_page_token))
    }

    pub(crate) async fn query(
        &self,
        workflow_id: &str,
        argument: &str,
    ) -> Result<Option<Payloads>, Error> {
        let request = QueryWorkflowRequest {
            namespace: self.namespace.clone(),
            execution: execution(workflow_id, ""),
            query: Some(WorkflowQuery {
                query_type: String::from("echo"),
                query_args: Some(payload::of_json(&argument)),
                header: None,
            }),
            ..Default::default()
        };
        Ok(self.call(request, SHORT).await?.query_result)
    }

    /// Polls for a workflow task. An empty token means that no task came.
    pub(crate) async fn poll_workflow_task(
        &self,
        queue: Option<TaskQueue>,
    ) -> Result<PollWorkflowTaskQueueResponse, Error> {
        let request = PollWorkflowTaskQueueRequest {
            namespace: self.namespace.clone(),
            task_queue: queue,
            identity: self.identity.clone(),
            ..Default::default()
        };
        self.call(request, POLL).await
    }

    /// Polls for an activity task. An empty token means that no task came.
    pub(crate) async fn poll_activity_task(
        &self,
        queue_name: &str,
    ) -> Result<PollActivityTaskQueueResponse, Error> {
        let request = PollActivityTaskQueueRequest {
            namespace: self.namespace.clone(),
            task_queue: queue(queue_name),
            identity: self.identity.clone(),
            ..Default::default()
        };
        self.call(request, POLL).await
    }

    /// Completes a workflow task with a request from [`completion`]; returns the eager activity tasks.
    pub(crate) async fn complete_workflow_task(
        &self,
        request: RespondWorkflowTaskCompletedRequest,
    ) -> Result<Vec<PollActivityTaskQueueResponse>, Error> {
        let request = RespondWorkflowTaskCompletedRequest {
            namespace: self.namespace.clone(),
            identity: self.identity.clone(),
            ..request
        };
        Ok(self.call(request, SHORT).await?.activity_tasks)
    }

    pub(crate) async fn answer_query(&self, token: Bytes, answer: Payloads) -> Result<(), Error> {
        let request = RespondQueryTaskCompletedRequest {
            namespace: self.namespace.clone(),
            task_token: token,
            completed_type: QueryResultType::Answered.into(),
            query_result: Some(answer),
            ..Default::default()
        };
        self.call(request, SHORT).await.map(drop)
    }

    pub(crate) async fn complete_activity_task(
        &self,
        token: Bytes,
        result: Option<Payloads>,
    ) -> Result<(), Error> {
        let request = RespondActivityTaskCompletedRequest {
            namespace: self.namespace.clone(),
            identity: self.identity.clone(),
            task_token: token,
            result,
            ..Default::default()
        };
        self.call(request, SHORT).await.map(drop)
    }
}

/// The completion of a workflow task. If `worker_queue` is set, the next task goes to this queue.
pub(crate) fn completion(
    token: Bytes,
    commands: Vec<Command>,
    worker_queue: Option<TaskQueue>,
) -> RespondWorkflowTaskCompletedRequest {
    RespondWorkflowTaskCompletedRequest {
        task_token: token,
        commands,
        sticky_attributes: sticky(worker_queue, STICKY_TIMEOUT_MILLIS),
        ..Default::default()
    }
}
