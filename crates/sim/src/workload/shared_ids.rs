//! Requests of many clients to a few workflow ids. The ledger gets each attempt, for the check of linearizability.

use std::time::Duration;

use client::{parts, payload};
use crash::check::linearizable::{Answer, Call, Request};
use crash::scenarios::is_retryable;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::{
    UpdateWorkflowExecutionLifecycleStage, WorkflowExecutionStatus,
};
use proto::temporal::api::errordetails::v1::WorkflowExecutionAlreadyStartedFailure;
use proto::temporal::api::query::v1::WorkflowQuery;
use proto::temporal::api::update::v1 as update;
use proto::temporal::api::workflowservice::v1::*;
use tonic::{Code, Status};

use super::ledger::Ledger;
use super::plan;
use super::sdk::{Backoff, Sdk, unexpected};
use crate::shared::Shared;
use crate::{chance, scheduler, trace};

/// One client's request.
pub(super) struct Caller {
    pub(super) sdk: Sdk,
    pub(super) ledger: Shared<Ledger>,
    pub(super) workflow_id: String,
    pub(super) mark: String,
}

impl Caller {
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
            ..plan::start(&self.sdk.namespace, &self.workflow_id, &plan::receiver())
        };
        self.send(Request::Start(self.mark.clone()), request, |it| Answer::Started {
            run_id: it.run_id,
        })
        .await;
    }

    async fn signal(&self) {
        let request = crash::api::signal(&self.workflow_id, &self.mark, None);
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
        let mut backoff = Backoff::default();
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
            self.ledger.lock().calls.entry(self.workflow_id.clone()).or_default().push(call);
            if is_last {
                return trace::count("answers checked for linearizability");
            }
            backoff.wait().await;
        }
    }
}

fn received(result: Option<&Payloads>) -> Answer {
    let (run_id, marks) = payload::to_json(result).unwrap_or_default();
    Answer::Received { run_id, marks }
}

fn refusal<R: proto::Request>(about: &str, status: &Status) -> Answer {
    match (status.code(), client::detail::<WorkflowExecutionAlreadyStartedFailure>(status)) {
        (_, Some(failure)) => Answer::AlreadyStarted { run_id: failure.run_id },
        (Code::NotFound, _) => Answer::NotFound,
        // The workflow cannot take a query or an update now, because its task has failed or timed out.
        (Code::FailedPrecondition, _) => Answer::Unknown,
        _ => {
            unexpected::<R>(about, status);
            Answer::Unknown
        }
    }
}
