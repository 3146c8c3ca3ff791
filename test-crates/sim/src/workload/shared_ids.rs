//! Requests of many clients to a few workflow ids. Each attempt is recorded, for the check of linearizability.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{parts, payload};
use proto::Request as _;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::{
    UpdateWorkflowExecutionLifecycleStage, WorkflowExecutionStatus,
};
use proto::temporal::api::errordetails::v1::WorkflowExecutionAlreadyStartedFailure;
use proto::temporal::api::query::v1::WorkflowQuery;
use proto::temporal::api::update::v1 as update;
use proto::temporal::api::workflowservice::v1::*;
use tonic::{Code, Status};
use workloads::check::linearizable::{self, Answer, Call, Request};
use workloads::workflows::{Histories, Plan, Step, start};
use workloads::world::{is_failing_task, is_retryable};

use super::sdk::{Sdk, unexpected};
use crate::shared::Shared;
use crate::{chance, scheduler, trace};

/// By workflow id.
pub(super) type Calls = BTreeMap<String, Vec<Call>>;

/// One client's request.
pub(super) struct Client {
    pub(super) sdk: Sdk,
    pub(super) calls: Shared<Calls>,
    pub(super) workflow_id: String,
    pub(super) mark: String,
}

impl Client {
    pub(super) async fn send_any(self) {
        match chance::within(0..20) {
            0..4 => self.start().await,
            4..9 => self.signal().await,
            9..12 => self.update().await,
            12..15 => self.query().await,
            15..19 => self.describe().await,
            _ => self.terminate().await,
        }
    }

    async fn start(&self) {
        let request = StartWorkflowExecutionRequest {
            identity: self.mark.clone(),
            ..start(&self.sdk.namespace, &receiver(&self.workflow_id))
        };
        self.send(Request::Start(self.mark.clone()), request, |it| Answer::Started {
            run_id: it.run_id,
        })
        .await;
    }

    async fn signal(&self) {
        let request = workloads::api::signal(&self.workflow_id, &self.mark, None);
        self.send(Request::Signal(self.mark.clone()), request, |_| Answer::Done).await;
    }

    async fn update(&self) {
        let request = UpdateWorkflowExecutionRequest {
            namespace: self.sdk.namespace.clone(),
            workflow_execution: parts::execution(&self.workflow_id, ""),
            wait_policy: Some(update::WaitPolicy {
                lifecycle_stage: UpdateWorkflowExecutionLifecycleStage::Completed.into(),
            }),
            request: Some(update::Request {
                meta: Some(update::Meta { update_id: self.mark.clone(), ..Default::default() }),
                input: Some(update::Input { name: String::from("add"), ..Default::default() }),
                ..Default::default()
            }),
            ..Default::default()
        };
        let read = |response: UpdateWorkflowExecutionResponse| match response
            .outcome
            .and_then(|it| it.value)
        {
            Some(update::outcome::Value::Success(result)) => received(Some(&result)),
            // This fits no update, so the check reports it.
            Some(update::outcome::Value::Failure(_)) => Answer::Done,
            None => Answer::Unknown,
        };
        self.send(Request::Update(self.mark.clone()), request, read).await;
    }

    async fn query(&self) {
        let request = QueryWorkflowRequest {
            namespace: self.sdk.namespace.clone(),
            execution: parts::execution(&self.workflow_id, ""),
            query: Some(WorkflowQuery {
                query_type: String::from("received"),
                ..Default::default()
            }),
            ..Default::default()
        };
        self.send(Request::Query, request, |it| received(it.query_result.as_ref())).await;
    }

    async fn describe(&self) {
        let request = DescribeWorkflowExecutionRequest {
            namespace: self.sdk.namespace.clone(),
            execution: parts::execution(&self.workflow_id, ""),
        };
        let read = |response: DescribeWorkflowExecutionResponse| {
            let info = response.workflow_execution_info.unwrap_or_default();
            let is_open = info.status() == WorkflowExecutionStatus::Running;
            Answer::Described { run_id: info.execution.unwrap_or_default().run_id, is_open }
        };
        self.send(Request::Describe, request, read).await;
    }

    async fn terminate(&self) {
        let request = TerminateWorkflowExecutionRequest {
            namespace: self.sdk.namespace.clone(),
            workflow_execution: parts::execution(&self.workflow_id, ""),
            reason: self.mark.clone(),
            ..Default::default()
        };
        self.send(Request::Terminate(self.mark.clone()), request, |_| Answer::Done).await;
    }

    /// Repeats a request until it has an answer.
    async fn send<R: proto::Request>(
        &self,
        request: Request,
        message: R,
        read: impl Fn(R::Response) -> Answer,
    ) {
        let about = format!("{} as {}", self.workflow_id, self.mark);
        let now = || Duration::from_millis(scheduler::now());
        let mut backoff = self.sdk.backoff();
        loop {
            let began = now();
            let (answer, is_last) = match self.sdk.attempt(&about, &message).await.map(&read) {
                Ok(Answer::Unknown) => (Answer::Unknown, false),
                // The network alone loses too few answers to test repeated requests well.
                Ok(_) if chance::percent(5) => (Answer::Unknown, false),
                Ok(answer) => (answer, true),
                Err(status) if is_retryable(&status) => (Answer::Unknown, false),
                Err(status) => (refusal::<R>(&about, &status), true),
            };
            let call = Call { request: request.clone(), answer, began, ended: now() };
            self.calls.lock().entry(self.workflow_id.clone()).or_default().push(call);
            if is_last {
                return trace::count("answers checked for linearizability");
            }
            backoff.wait().await;
        }
    }
}

pub(super) fn verify(calls: &Calls, histories: &Histories) {
    for (id, calls) in calls {
        let runs = histories.get(id).into_iter().flatten();
        let changes = linearizable::changes(runs.map(|(run_id, events)| (&**run_id, &**events)));
        trace::detail(format_args!("the changes of {id}: {changes:?}"));
        if let Err(violation) = linearizable::check(&changes, calls) {
            trace::problem(format_args!("{id} is not linearizable: {violation}"));
        }
    }
}

/// The plan of a workflow that receives whatever clients send, for a while.
fn receiver(id: &str) -> Plan {
    let receive =
        || Step::Receive { count: 2 + chance::index(8), millis: Some(chance::within(500..4_000)) };
    let mut steps = vec![receive()];
    (0..chance::index(3)).for_each(|_| steps.extend([Step::ContinueAsNew, receive()]));
    Plan::new(id, steps)
}

fn received(result: Option<&Payloads>) -> Answer {
    let (run_id, marks) = payload::to_json(result).unwrap_or_default();
    Answer::Received { run_id, marks }
}

fn refusal<R: proto::Request>(about: &str, status: &Status) -> Answer {
    match (status.code(), client::detail::<WorkflowExecutionAlreadyStartedFailure>(status)) {
        (_, Some(failure)) => Answer::AlreadyStarted { run_id: failure.run_id },
        (Code::NotFound, _) => Answer::NotFound,
        _ if is_failing_task(status) => Answer::Unknown,
        // No worker has had the run, or none polls.
        (Code::FailedPrecondition, _) if R::METHOD == QueryWorkflowRequest::METHOD => {
            Answer::Unknown
        }
        _ => {
            unexpected::<R>(about, status);
            Answer::Unknown
        }
    }
}
