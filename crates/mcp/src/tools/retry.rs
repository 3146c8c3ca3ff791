//! `retry`: retries an activity or a job, resets a workflow, or runs a function again.

use bytes::Bytes;
use client::parts::request_id;
use prost::Message as _;
use proto::steadfast::api::v1::{ContinueWorkflowRequest, RerunFunctionRequest, WorkKind};
use proto::steadfast::jobs::v1::operation::Kind as Operation;
use proto::steadfast::jobs::v1::{JobId, JobState, Retry};
use proto::temporal::api::enums::v1::{EventType, ResetReapplyExcludeType};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1::{
    ResetActivityExecutionRequest, ResetWorkflowExecutionRequest,
};

use super::{
    ACTIVITY_ID, Effect, ID, NAMESPACE, QUEUE, REASON, RUN_ID, Tool, kind, read_run, workflow,
};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::object;
use crate::target::Target;

const KINDS: &[&str] = &["workflow", "job", "function_run", "activity"];

pub(super) const TOOL: Tool = Tool {
    name: "retry",
    title: "Retry, reset or rerun",
    description: "Runs work again, with its side effects. A failing activity (pass activity_id), or a failed or delayed job: now. A \
                  function run: as a new run. A workflow (pass event_id): resets it, which terminates its open run. why suggests the \
                  arguments.",
    effect: Effect::Destroys,
    parameters: &[
        ID,
        kind(KINDS),
        QUEUE,
        RUN_ID,
        ACTIVITY_ID,
        Parameter(
            "event_id",
            Type::Count(1 << 31),
            "For a reset: the first step in the history that runs again.",
        ),
        Parameter("without_signals", Type::Flag, "For a reset: drop the signals that came later."),
        Parameter(
            "from_step",
            Type::Text,
            "For a function run: keep the results of the steps before this one.",
        ),
        Parameter(
            "from_failed_step",
            Type::Flag,
            "For a failed workflow or function run: keep the steps that have succeeded.",
        ),
        REASON,
        NAMESPACE,
    ],
    required: &["id"],
    run: |call| Box::pin(retry(call)),
};

const OF_RESET: [&str; 2] = ["event_id", "without_signals"];
/// The bytes of a history in which a reset looks for its workflow task, from the end.
const SEARCHED_MAX: usize = 64 << 20;

async fn retry(call: &Call) -> Answer {
    let target = Target::of(call, KINDS).await?;
    if target.kind != WorkKind::FunctionRun {
        call.arguments.refuse(&["from_step"], "anything but a function run")?;
    }
    if target.kind == WorkKind::Workflow && target.activity_id.is_empty() {
        return match call.arguments.flag("from_failed_step") {
            true => continue_workflow(call, target).await,
            false => reset(call, target).await,
        };
    }
    if target.kind != WorkKind::FunctionRun {
        call.arguments.refuse(&["from_failed_step"], "a job or an activity")?;
    }
    call.arguments.refuse(&OF_RESET, "anything but the reset of a whole workflow")?;
    match target.activity() {
        Some((workflow_id, activity_id)) => {
            let request = ResetActivityExecutionRequest {
                namespace: call.namespace(),
                workflow_id,
                activity_id,
                run_id: target.run_id.clone(),
                identity: call.identity(),
                request_id: request_id(),
                ..Default::default()
            };
            call.ask(request).await?;
            Ok(target.json().and(object! { "done": "The activity begins again with attempt 1." }))
        }
        None if target.kind == WorkKind::Job => job(call, target).await,
        None => rerun(call, target).await,
    }
}

async fn job(call: &Call, target: Target) -> Answer {
    let id = target.id.clone();
    let operation = match read_run::job(call, &target, true).await?.state() {
        JobState::Delayed => Operation::Promote(JobId { id }),
        _ => Operation::Retry(Retry { id, ..Retry::default() }),
    };
    call.job_queue(&target.queue).change(operation).await?;
    Ok(target.json().and(object! { "done": "The job waits for a worker now." }))
}

async fn rerun(call: &Call, target: Target) -> Answer {
    let request = RerunFunctionRequest {
        namespace: call.namespace(),
        function_run_id: target.id,
        from_step: call.text("from_step"),
        from_failed_step: call.arguments.flag("from_failed_step"),
        // An agent that repeats its call must not double the work.
        only_if_latest: true,
        request_id: request_id(),
    };
    let new = Target::new(WorkKind::FunctionRun, &call.ask(request).await?.function_run_id);
    Ok(new.json().and(object! { "done": "Started this new run." }))
}

async fn continue_workflow(call: &Call, target: Target) -> Answer {
    call.arguments.refuse(&OF_RESET, "a continuation")?;
    let request = ContinueWorkflowRequest {
        namespace: call.namespace(),
        workflow_id: target.id.clone(),
        run_id: target.run_id.clone(),
        request_id: request_id(),
        reason: call.reason(),
        identity: call.identity(),
        ..Default::default()
    };
    let new = Target { run_id: call.ask(request).await?.run_id, ..target };
    Ok(new.json().and(object! { "done": "Continued the workflow. This is its new run." }))
}

async fn reset(call: &Call, target: Target) -> Answer {
    let Some(event_id) = call.arguments.count("event_id") else {
        return Err(Error::own(
            "For a workflow, add `activity_id` to retry one activity, or `event_id` to reset it. why suggests which.",
        ));
    };
    let reset_to = task_before(call, &target, event_id as i64).await?;
    let excluded =
        call.arguments.flag("without_signals").then_some(ResetReapplyExcludeType::Signal);
    let request = ResetWorkflowExecutionRequest {
        namespace: call.namespace(),
        workflow_execution: target.execution(),
        reason: call.reason(),
        workflow_task_finish_event_id: reset_to,
        request_id: request_id(),
        reset_reapply_exclude_types: excluded.into_iter().map(i32::from).collect(),
        identity: call.identity(),
        ..Default::default()
    };
    let new = Target { run_id: call.ask(request).await?.run_id, ..target };
    Ok(new.json().and(
        object! { "done": "Reset the workflow. This is its new run.", "reset_to_event": reset_to },
    ))
}

/// The end of the workflow task from which this event follows. If that is too far back, the event must be such an end itself.
async fn task_before(call: &Call, target: &Target, event_id: i64) -> Result<i64, Error> {
    let ends_task = |event: &&HistoryEvent| match event.event_type() {
        EventType::WorkflowTaskCompleted => event.event_id <= event_id,
        EventType::WorkflowTaskFailed | EventType::WorkflowTaskTimedOut => {
            event.event_id == event_id
        }
        _ => false,
    };
    let (mut token, mut bytes) = (Bytes::new(), 0);
    while bytes < SEARCHED_MAX {
        let (events, next) = workflow::page(call, target, true, token.clone()).await?;
        if token.is_empty() && events.first().is_some_and(|last| last.event_id < event_id) {
            return Err(Error::own("The history has no event with this `event_id`."));
        }
        if let Some(task) = events.iter().find(ends_task) {
            return Ok(task.event_id);
        }
        if next.is_empty() {
            return Err(Error::own(
                "No workflow task has completed up to this event. To begin again, pass the first workflow_task_completed.",
            ));
        }
        bytes += events.iter().map(HistoryEvent::encoded_len).sum::<usize>();
        token = next;
    }
    Ok(event_id)
}
