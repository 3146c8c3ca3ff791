//! Cancels, terminates, pauses, resumes and pins an open run.

use client::parts::request_id;
use proto::FieldMask;
use proto::temporal::api::deployment::v1::WorkerDeploymentVersion;
use proto::temporal::api::enums::v1::TaskQueueType;
use proto::temporal::api::workflow::v1::versioning_override::{
    Override, PinnedOverride, PinnedOverrideBehavior,
};
use proto::temporal::api::workflow::v1::{VersioningOverride, WorkflowExecutionOptions};
use proto::temporal::api::workflowservice::v1::{
    PauseWorkflowExecutionRequest, RequestCancelWorkflowExecutionRequest,
    TerminateWorkflowExecutionRequest, UnpauseWorkflowExecutionRequest,
    UpdateWorkflowExecutionOptionsRequest,
};

use super::run::Run;
use crate::cli::context::{Context, identity};
use crate::cli::error::{Result, user_error};
use crate::cli::workers;
use crate::config::workflow_command::{Change, NamedRun};

pub(super) async fn cancel(context: &Context<'_>, asked: &Change) -> Result<()> {
    let run = Run::named(context, &asked.run).await?.if_open()?;
    let id = &run.id;
    if run.is_cancel_requested {
        let see = run.hint(context, "why");
        return Err(user_error!(
            "the workflow {id} was already asked to cancel, and still runs{see}"
        ));
    }
    let request = RequestCancelWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_execution: run.as_asked(),
        reason: asked.reason.clone().unwrap_or_default(),
        identity: identity(),
        request_id: request_id(),
        ..Default::default()
    };
    context.call(request).await?;
    // The server also accepts the request for a run that has ended meanwhile.
    if let Ok(now) = Run::named(context, &asked.run).await
        && now.run_id == run.run_id
        && !now.is_cancel_requested
    {
        now.if_open()?;
    }
    let sentence =
        format!("Asked the workflow {id} to cancel. It ends when its code has cleaned up.");
    context.confirm(&run.ids(), &sentence)?;
    workers::warn_if_absent(context, &run.info.task_queue, TaskQueueType::Workflow).await;
    Ok(())
}

pub(super) async fn terminate(context: &Context<'_>, asked: &Change) -> Result<()> {
    let run = Run::named(context, &asked.run).await?.if_open()?;
    let request = TerminateWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_execution: run.as_asked(),
        reason: asked.reason.clone().unwrap_or_default(),
        identity: identity(),
        ..Default::default()
    };
    context.call(request).await?;
    context.confirm(&run.ids(), &format!("Terminated the workflow {}.", run.id))
}

pub(super) async fn pause(context: &Context<'_>, asked: &Change) -> Result<()> {
    let run = Run::named(context, &asked.run).await?.if_open()?;
    let request = PauseWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_id: run.id.clone(),
        run_id: run.asked_run_id.clone(),
        reason: asked.reason.clone().unwrap_or_default(),
        identity: identity(),
        request_id: request_id(),
    };
    context.call(request).await?;
    context.confirm(&run.ids(), &format!("Paused the workflow {}.", run.id))
}

pub(super) async fn resume(context: &Context<'_>, asked: &Change) -> Result<()> {
    let run = Run::named(context, &asked.run).await?.if_open()?;
    let request = UnpauseWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_id: run.id.clone(),
        run_id: run.asked_run_id.clone(),
        reason: asked.reason.clone().unwrap_or_default(),
        identity: identity(),
        request_id: request_id(),
    };
    context.call(request).await?;
    context.confirm(&run.ids(), &format!("Resumed the workflow {}.", run.id))
}

pub(super) async fn pin(
    context: &Context<'_>,
    named: &NamedRun,
    deployment: &str,
    build: &str,
) -> Result<()> {
    let run = Run::named(context, named).await?.if_open()?;
    let (deployment_name, build_id) = (deployment.to_owned(), build.to_owned());
    let pinned = Override::Pinned(PinnedOverride {
        behavior: PinnedOverrideBehavior::Pinned.into(),
        version: Some(WorkerDeploymentVersion { deployment_name, build_id }),
    });
    let versioning_override =
        Some(VersioningOverride { r#override: Some(pinned), ..Default::default() });
    let options = WorkflowExecutionOptions { versioning_override, ..Default::default() };
    let request = UpdateWorkflowExecutionOptionsRequest {
        namespace: context.namespace.clone(),
        workflow_execution: run.as_asked(),
        workflow_execution_options: Some(options),
        update_mask: Some(FieldMask { paths: vec!["versioning_override".to_owned()] }),
        identity: identity(),
    };
    context.call(request).await?;
    let sentence = format!("Pinned the workflow {} to the build {build} of {deployment}.", run.id);
    context.confirm(&run.ids(), &sentence)
}
