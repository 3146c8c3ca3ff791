//! More load while the server is killed. Each workload has its own clients, records what the server has acknowledged to
//! them, and checks this at the end. The workflows of these workloads are simple, and the same workers execute all of them.
//!
//! - [`worker`], [`decide`]: the worker, and what each workflow type does.
//! - [`updates`], [`resets`], [`batches`], [`schedules`], [`nexus`], [`standalone`]: the workloads.

mod batches;
mod decide;
mod nexus;
mod resets;
mod schedules;
mod standalone;
mod updates;
mod worker;

use std::sync::Arc;

use bytes::Bytes;
use client::{is_answer, payload};
use proto::temporal::api::common::v1::{Payloads, WorkflowType};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;
use tokio::task::JoinSet;
use tonic::Code;

use super::context::Context;
use super::decide::WORKFLOW_TASK_MILLIS;
use crate::api;
use crate::error::Error;

/// The task queue of all workloads' workflows.
const QUEUE: &str = "workloads";
/// The signal that ends a workflow.
const END: &str = "end";

/// Starts all clients and workers.
pub(super) fn start(context: &Arc<Context>, clients: &mut JoinSet<()>, workers: &mut JoinSet<()>) {
    for number in 0..3 {
        workers.spawn(worker::run(Arc::clone(context), number));
        workers.spawn(standalone::run_worker(Arc::clone(context), number));
    }
    workers.spawn(nexus::run_handler(Arc::clone(context)));
    clients.spawn(updates::run(Arc::clone(context), 0));
    clients.spawn(updates::run(Arc::clone(context), 1));
    clients.spawn(resets::run(Arc::clone(context)));
    clients.spawn(batches::run(Arc::clone(context)));
    clients.spawn(nexus::run(Arc::clone(context)));
    clients.spawn(standalone::run(Arc::clone(context), 0));
    clients.spawn(standalone::run(Arc::clone(context), 1));
    schedules::start(context, clients);
}

/// Checks that the data agrees with what the server has acknowledged.
pub(super) async fn verify(context: &Context) -> Result<(), Error> {
    updates::verify(context).await?;
    resets::verify(context).await?;
    batches::verify(context).await?;
    nexus::verify(context).await?;
    standalone::verify(context).await?;
    schedules::verify(context).await
}

/// The workflow ids and run ids of all workflows whose ids begin with `prefix`.
async fn runs_of(context: &Context, prefix: &str) -> Result<Vec<(String, String)>, Error> {
    let infos = context.list(&format!("WorkflowId STARTS_WITH '{prefix}'")).await?;
    let executions = infos.into_iter().map(|info| info.execution.unwrap_or_default());
    Ok(executions.map(|execution| (execution.workflow_id, execution.run_id)).collect())
}

fn request(kind: &str, id: &str, input: Option<Payloads>) -> StartWorkflowExecutionRequest {
    StartWorkflowExecutionRequest {
        workflow_type: Some(WorkflowType { name: kind.to_owned() }),
        workflow_task_timeout: api::millis_of(WORKFLOW_TASK_MILLIS),
        ..api::start(QUEUE, id, input)
    }
}

/// Starts a workflow, with as many tries as necessary. Returns its run id.
async fn start_workflow(context: &Context, kind: &str, id: &str) -> Option<String> {
    let request = request(kind, id, Some(payload::of_json(&id)));
    let (answer, _) = context.call_until_answered(&request).await;
    match answer {
        Ok(answer) => {
            context.ledger.acknowledged("workloads' workflows started");
            Some(answer.run_id)
        }
        Err(status) => {
            context.ledger.finding(format!("{id}: start: {status}"));
            None
        }
    }
}

/// Sends a signal, with as many tries as necessary.
async fn send(context: &Context, id: &str, name: &str) {
    let request = api::signal(id, name, None);
    let (answer, repeated) = context.call_until_answered(&request).await;
    match answer {
        Ok(_) => context.ledger.acknowledged("workloads' signals"),
        // The server accepted an earlier try, and the workflow has ended.
        Err(status) if repeated && status.code() == Code::NotFound => {}
        Err(status) => context.ledger.finding(format!("{id}: signal: {status}")),
    }
}

/// Waits until the current run of a workflow has closed, and returns its close event.
async fn ended(context: &Context, id: &str) -> Option<HistoryEvent> {
    let mut token = Bytes::new();
    loop {
        match context.call_once(api::await_close(id, "", &token)).await {
            Ok(page) => {
                token = page.next_page_token;
                let closed = page.history.unwrap_or_default().events.pop();
                if closed.is_some() {
                    return closed;
                }
            }
            Err(status) if !is_answer(&status) => {}
            Err(status) => {
                context.ledger.finding(format!("{id}: the wait for its end failed: {status}"));
                return None;
            }
        }
    }
}
