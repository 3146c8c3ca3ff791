//! Finds the run that a command is about.

use client::parts::execution;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use proto::temporal::api::workflow::v1::{
    PendingActivityInfo, PendingChildExecutionInfo, WorkflowExecutionInfo,
};
use proto::temporal::api::workflowservice::v1::DescribeWorkflowExecutionRequest;

use crate::cli::context::Context;
use crate::cli::error::{CommandError, Result, user_error};
use crate::cli::json::{Json, given, object};
use crate::cli::missing::{self, is_missing};
use crate::cli::words::word;
use crate::config::workflow_command::NamedRun;

pub(in crate::cli) struct Run {
    pub id: String,
    pub run_id: String,
    /// Empty if the user means the latest run.
    pub asked_run_id: String,
    pub info: WorkflowExecutionInfo,
    pub activities: Vec<PendingActivityInfo>,
    pub children: Vec<PendingChildExecutionInfo>,
    pub is_cancel_requested: bool,
}

impl Run {
    pub(super) async fn named(context: &Context<'_>, named: &NamedRun) -> Result<Self> {
        Self::find(context, named.id(), named.run_id()).await
    }

    pub(in crate::cli) async fn find(
        context: &Context<'_>,
        id: &str,
        run_id: &str,
    ) -> Result<Self> {
        let (namespace, execution) = (context.namespace.clone(), execution(id, run_id));
        let request = DescribeWorkflowExecutionRequest { namespace, execution };
        let found = match context.client.call(request).await {
            Ok(found) => found,
            Err(status) if is_missing(&status) => return Err(not_found(context, id, run_id).await),
            Err(status) => return Err(context.refusal(&status).await),
        };
        let info = found.workflow_execution_info.unwrap_or_default();
        Ok(Self {
            id: id.to_owned(),
            run_id: info.execution.clone().unwrap_or_default().run_id,
            asked_run_id: run_id.to_owned(),
            info,
            activities: found.pending_activities,
            children: found.pending_children,
            is_cancel_requested: found.workflow_extended_info.is_some_and(|it| it.cancel_requested),
        })
    }

    pub(super) fn is_open(&self) -> bool {
        self.info.close_time.is_none()
    }

    /// # Errors
    /// If it has ended, so that a change would have no effect.
    pub(in crate::cli) fn if_open(self) -> Result<Self> {
        if self.is_open() {
            return Ok(self);
        }
        let (id, status) = (&self.id, status_word(self.info.status()));
        let part = if self.asked_run_id.is_empty() { "" } else { "this run of " };
        Err(user_error!(
            "{part}the workflow {id} has already ended ({status}), so nothing has changed"
        ))
    }

    /// Exactly this run.
    pub(super) fn execution(&self) -> Option<WorkflowExecution> {
        execution(&self.id, &self.run_id)
    }

    /// What the user has named. A change then also reaches a workflow that has just continued as new.
    pub(super) fn as_asked(&self) -> Option<WorkflowExecution> {
        execution(&self.id, &self.asked_run_id)
    }

    pub(super) fn ids(&self) -> Json {
        object! { "id": self.id, "runId": self.run_id }
    }

    pub(super) fn command(&self, context: &Context<'_>, name: &str) -> Option<String> {
        context.command(name, &[&self.id], &[("--run-id", &self.asked_run_id)])
    }

    /// The end of an error, such as "; see steadfast why order-1".
    pub(in crate::cli) fn hint(&self, context: &Context<'_>, name: &str) -> String {
        self.command(context, name).map(|command| format!("; see {command}")).unwrap_or_default()
    }
}

pub(super) fn status_word(status: WorkflowExecutionStatus) -> String {
    word(status.as_str_name(), "WORKFLOW_EXECUTION_STATUS_")
}

async fn not_found(context: &Context<'_>, id: &str, run_id: &str) -> CommandError {
    let Context { client, namespace, .. } = context;
    let (run, meant) = match given(run_id) {
        Some(run) => (format!(" with the run {run}"), None),
        None => (String::new(), missing::workflow(client, namespace, id).await),
    };
    let list = context.command("workflow list", &[], &[]).map(|list| format!("see {list}"));
    let hint = meant.or(list).map(|hint| format!("; {hint}")).unwrap_or_default();
    user_error!("there is no workflow {id}{run} in the namespace {namespace}{hint}")
}
