//! Resets a workflow to one of its workflow tasks.

use client::parts::request_id;
use proto::temporal::api::enums::v1::{EventType, ResetReapplyExcludeType, TaskQueueType};
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;

use super::events::is_reset_point;
use super::history::{History, Reading};
use super::run::Run;
use crate::cli::context::{Context, identity};
use crate::cli::error::{Result, user_error};
use crate::cli::json::object;
use crate::cli::workers;
use crate::config::workflow_command::{ResetTo, ResetWorkflow};

pub(super) async fn reset(context: &Context<'_>, asked: &ResetWorkflow) -> Result<()> {
    let run = Run::named(context, &asked.change.run).await?;
    let event = match (asked.event_id, asked.to) {
        (Some(event), _) => checked(context, &run, event).await?,
        (None, Some(ResetTo::FirstTask)) => task(context, &run, Reading::OldestFirst).await?,
        (None, _) => task(context, &run, Reading::NewestFirst).await?,
    };
    let excluded = asked.without_signals.then_some(ResetReapplyExcludeType::Signal);
    let request = ResetWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_execution: run.execution(),
        reason: asked.change.reason.as_deref().unwrap_or("Reset from the command line").to_owned(),
        workflow_task_finish_event_id: event,
        reset_reapply_exclude_types: excluded.into_iter().map(i32::from).collect(),
        identity: identity(),
        request_id: request_id(),
        ..Default::default()
    };
    let (id, new) = (&run.id, context.call(request).await?.run_id);
    let json = object! { "id": id, "runId": new, "baseRunId": run.run_id, "eventId": event };
    context.confirm(
        &json,
        &format!("Reset the workflow {id} to event {event}. Its new run is {new}."),
    )?;
    workers::warn_if_absent(context, &run.info.task_queue, TaskQueueType::Workflow).await;
    Ok(())
}

/// The end of the first completed workflow task in this order, or else that of one that has failed.
async fn task(context: &Context<'_>, run: &Run, order: Reading) -> Result<i64> {
    let (mut history, mut failed) = (History::new(context, run.execution(), order), None);
    while let Some(event) = history.next().await? {
        match event.event_type() {
            EventType::WorkflowTaskCompleted => return Ok(event.event_id),
            kind if is_reset_point(kind) => failed = failed.or(Some(event.event_id)),
            _ => {}
        }
    }
    let (id, see) = (&run.id, run.hint(context, "why"));
    failed.ok_or_else(|| {
        user_error!("the workflow {id} has no reset point, because no worker has run it{see}")
    })
}

/// # Errors
/// If the event is no reset point. The error names the one before it.
async fn checked(context: &Context<'_>, run: &Run, wanted: i64) -> Result<i64> {
    let mut history = History::new(context, run.execution(), Reading::OldestFirst);
    let (see, mut earlier) = (run.hint(context, "workflow show"), None);
    while let Some(event) = history.next().await? {
        let (id, kind) = (event.event_id, event.event_type());
        if id != wanted {
            earlier = is_reset_point(kind).then_some(id).or(earlier);
        } else if is_reset_point(kind) || kind == EventType::WorkflowTaskStarted {
            // The API also takes the start of a task, although `show` marks only its end.
            return Ok(id);
        } else {
            let hint =
                earlier.map_or(see, |it| format!("; the last one before it is --event-id {it}"));
            return Err(user_error!("event {id} is not a reset point{hint}"));
        }
    }
    Err(user_error!("the workflow {} has no event {wanted}{see}", run.id))
}
