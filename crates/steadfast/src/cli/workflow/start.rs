//! Starts a workflow, and waits for its result.

use std::process::ExitCode;

use client::parts::{execution, queue, request_id};
use engine::values::time::wire;
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::{
    TaskQueueType, WorkflowExecutionStatus, WorkflowIdConflictPolicy,
};
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;
use tonic::Code;

use super::outcome::Outcome;
use super::run::status_word;
use crate::cli::context::{Context, identity, remark};
use crate::cli::error::{CommandError, Result, user_error};
use crate::cli::json::{self, object};
use crate::cli::page::printable;
use crate::cli::table::fields;
use crate::cli::{NEEDS_ATTENTION, payloads, workers};
use crate::config::workflow_command::StartWorkflow;

pub(super) async fn start(context: &Context<'_>, asked: &StartWorkflow) -> Result<ExitCode> {
    let id = asked.id.clone().unwrap_or_else(request_id);
    let run_id = new_run(context, asked, &id).await?;
    let sentence = format!("Started the workflow {id}, run {run_id}.");
    match asked.wait {
        true => remark(&format!("{} Waiting for its result.\n", printable(&sentence))),
        false => context.confirm(&object! { "id": id, "runId": run_id }, &sentence)?,
    }
    workers::warn_if_absent(context, &asked.task_queue, TaskQueueType::Workflow).await;
    if asked.wait { wait(context, &id, run_id).await } else { Ok(ExitCode::SUCCESS) }
}

async fn new_run(context: &Context<'_>, asked: &StartWorkflow, id: &str) -> Result<String> {
    use WorkflowIdConflictPolicy::{Fail, TerminateExisting};
    let request = StartWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_id: id.to_owned(),
        workflow_type: Some(WorkflowType { name: asked.workflow_type().to_owned() }),
        task_queue: queue(&asked.task_queue),
        input: payloads::read(&asked.input)?,
        workflow_execution_timeout: asked.execution_timeout.map(wire),
        workflow_run_timeout: asked.run_timeout.map(wire),
        identity: identity(),
        request_id: request_id(),
        workflow_id_conflict_policy: if asked.replace { TerminateExisting } else { Fail }.into(),
        ..Default::default()
    };
    match context.call(request).await {
        Err(CommandError::Call { code: Code::AlreadyExists, .. }) => Err(user_error!(
            "the workflow {id} is already running, so nothing was started; choose another --id, or terminate it with --replace"
        )),
        started => Ok(started?.run_id),
    }
}

/// Follows the workflow to its last run. As text, a result is all of the standard output.
async fn wait(context: &Context<'_>, id: &str, mut run_id: String) -> Result<ExitCode> {
    let interrupted = |error| {
        user_error!(
            "the workflow {id} has started, so do not start it again; only the wait for its result failed: {error}"
        )
    };
    let outcome = loop {
        match Outcome::of(context, execution(id, &run_id)).await.map_err(interrupted)? {
            last if last.next_run_id.is_empty() => break last,
            earlier => run_id = earlier.next_run_id,
        }
    };
    let status = status_word(outcome.status);
    let head = object! { "id": id, "runId": run_id, "status": status };
    let (text, code) = if outcome.status == WorkflowExecutionStatus::Completed {
        (payloads::indented(outcome.result.as_ref()) + "\n", 0)
    } else {
        let all = Vec::from_iter([("Status", status)].into_iter().chain(outcome.fields()));
        (fields(&all, context.style), NEEDS_ATTENTION)
    };
    context.answer(&json::extended(&head, &outcome.json()?), &text)?;
    Ok(ExitCode::from(code))
}
