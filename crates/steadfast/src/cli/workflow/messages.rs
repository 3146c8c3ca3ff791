//! Sends signals and queries.

use std::time::{Duration, Instant};

use client::Method;
use client::parts::request_id;
use proto::temporal::api::enums::v1::TaskQueueType;
use proto::temporal::api::query::v1::WorkflowQuery;
use proto::temporal::api::workflowservice::v1::{
    QueryWorkflowRequest, QueryWorkflowResponse, SignalWorkflowExecutionRequest,
};
use text::duration::rounded;
use tonic::Code;

use super::run::{Run, status_word};
use crate::cli::context::{Context, identity};
use crate::cli::error::{CommandError, Result, user_error};
use crate::cli::json::{self, object};
use crate::cli::{payloads, workers};
use crate::config::workflow_command::Message;

pub(super) async fn signal(context: &Context<'_>, asked: &Message) -> Result<()> {
    let (name, input) = (asked.name(), payloads::read(&asked.input)?);
    let run = Run::named(context, &asked.run).await?.if_open()?;
    let request = SignalWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_execution: run.as_asked(),
        signal_name: name.to_owned(),
        input,
        identity: identity(),
        request_id: request_id(),
        ..Default::default()
    };
    context.call(request).await?;
    context.confirm(&run.ids(), &format!("Sent the signal {name} to the workflow {}.", run.id))?;
    workers::warn_if_absent(context, &run.info.task_queue, TaskQueueType::Workflow).await;
    Ok(())
}

pub(super) async fn query(context: &Context<'_>, asked: &Message, timeout: Duration) -> Result<()> {
    let (query_type, query_args) = (asked.name().to_owned(), payloads::read(&asked.input)?);
    let run = Run::named(context, &asked.run).await?;
    let request = QueryWorkflowRequest {
        namespace: context.namespace.clone(),
        execution: run.as_asked(),
        query: Some(WorkflowQuery { query_type, query_args, header: None }),
        ..Default::default()
    };
    let (method, began) = (Method::of::<QueryWorkflowRequest>(), Instant::now());
    let answer: QueryWorkflowResponse = match context.client.send(method, request, timeout).await {
        Ok(answer) => answer,
        Err(status) if status.code() == Code::DeadlineExceeded || began.elapsed() >= timeout => {
            return Err(unanswered(context, &run, timeout).await);
        }
        Err(status) => return Err(context.refusal(&status).await),
    };
    if let Some(rejected) = answer.query_rejected {
        let status = status_word(rejected.status());
        return Err(user_error!("the workflow {} is {status}, and answers no queries", run.id));
    }
    let result = answer.query_result.as_ref();
    let json = json::extended(&run.ids(), &object! { "result": payloads::values(result)?.first() });
    context.answer(&json, &(payloads::indented(result) + "\n"))
}

async fn unanswered(context: &Context<'_>, run: &Run, timeout: Duration) -> CommandError {
    let queue = &run.info.task_queue;
    if workers::are_absent(context, queue, TaskQueueType::Workflow).await {
        return user_error!(
            "a query needs a worker, but none polls the task queue {queue}; start one"
        );
    }
    user_error!(
        "no worker of the task queue {queue} has answered within {}; check that one runs, or raise --timeout{}",
        rounded(timeout),
        run.hint(context, "why")
    )
}
