//! `set_paused`: pauses or resumes a workflow, an activity, a schedule, a job queue or a function.

use client::parts::request_id;
use proto::steadfast::api::v1::{PauseFunctionRequest, ResumeFunctionRequest, WorkKind};
use proto::steadfast::jobs::v1::Nothing;
use proto::steadfast::jobs::v1::operation::Kind as Operation;
use proto::temporal::api::schedule::v1::SchedulePatch;
use proto::temporal::api::workflowservice::v1::{
    PatchScheduleRequest, PauseActivityExecutionRequest, PauseWorkflowExecutionRequest,
    UnpauseActivityExecutionRequest, UnpauseWorkflowExecutionRequest,
};

use super::{ACTIVITY_ID, Effect, ID, NAMESPACE, REASON, RUN_ID, Tool, kind, search};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::object;
use crate::target::Target;

const KINDS: &[&str] = &["workflow", "job_queue", "function", "schedule", "activity"];

pub(super) const TOOL: Tool = Tool {
    name: "set_paused",
    title: "Pause or resume",
    description: "Pauses or resumes a workflow, one of its activities, a job queue, a function or a schedule. What runs now may \
                  finish, and new work waits.",
    effect: Effect::Adds,
    parameters: &[
        ID,
        Parameter("paused", Type::Flag, "true pauses it, and false resumes it."),
        kind(KINDS),
        RUN_ID,
        ACTIVITY_ID,
        REASON,
        NAMESPACE,
    ],
    required: &["id", "paused"],
    run: |call| Box::pin(set_paused(call)),
};

async fn set_paused(call: &Call) -> Answer {
    let (target, pauses) = (Target::of(call, KINDS).await?, call.arguments.flag("paused"));
    let (namespace, function_id) = (call.namespace(), target.id.clone());
    match (target.kind, pauses) {
        (WorkKind::JobQueue, _) => {
            search::job_queue(call, &target.id).await?;
            let operation = if pauses { Operation::Pause } else { Operation::Resume };
            call.job_queue(&target.id).change(operation(Nothing {})).await?;
        }
        (WorkKind::Function, true) => {
            call.ask(PauseFunctionRequest { namespace, function_id, reason: call.reason() })
                .await?;
        }
        (WorkKind::Function, false) => {
            call.ask(ResumeFunctionRequest { namespace, function_id }).await?;
        }
        (WorkKind::Schedule, _) => schedule(call, &target, pauses).await?,
        _ if target.activity().is_some() => activity(call, &target, pauses).await?,
        _ => workflow(call, &target, pauses).await?,
    }
    Ok(target.json().and(object! { "done": if pauses { "Paused it." } else { "Resumed it." } }))
}

async fn workflow(call: &Call, target: &Target, pauses: bool) -> Result<(), Error> {
    let (namespace, identity, reason) = (call.namespace(), call.identity(), call.reason());
    let (workflow_id, run_id, request_id) =
        (target.id.clone(), target.run_id.clone(), request_id());
    if pauses {
        let request = PauseWorkflowExecutionRequest {
            namespace,
            workflow_id,
            run_id,
            identity,
            reason,
            request_id,
        };
        return call.ask(request).await.map(drop);
    }
    let request = UnpauseWorkflowExecutionRequest {
        namespace,
        workflow_id,
        run_id,
        identity,
        reason,
        request_id,
    };
    call.ask(request).await.map(drop)
}

async fn activity(call: &Call, target: &Target, pauses: bool) -> Result<(), Error> {
    let (namespace, identity, reason) = (call.namespace(), call.identity(), call.reason());
    let (workflow_id, activity_id) = target.activity().unwrap_or_default();
    let run_id = target.run_id.clone();
    if pauses {
        let request = PauseActivityExecutionRequest {
            namespace,
            workflow_id,
            activity_id,
            run_id,
            identity,
            reason,
            ..Default::default()
        };
        return call.ask(request).await.map(drop);
    }
    let request = UnpauseActivityExecutionRequest {
        namespace,
        workflow_id,
        activity_id,
        run_id,
        identity,
        reason,
        ..Default::default()
    };
    call.ask(request).await.map(drop)
}

async fn schedule(call: &Call, target: &Target, pauses: bool) -> Result<(), Error> {
    let patch = match pauses {
        true => SchedulePatch { pause: call.reason(), ..SchedulePatch::default() },
        false => SchedulePatch { unpause: call.reason(), ..SchedulePatch::default() },
    };
    let request = PatchScheduleRequest {
        namespace: call.namespace(),
        schedule_id: target.id.clone(),
        patch: Some(patch),
        identity: call.identity(),
        request_id: request_id(),
    };
    call.ask(request).await.map(drop)
}
