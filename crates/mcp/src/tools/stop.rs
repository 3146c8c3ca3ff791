//! `stop`: cancels, terminates or removes one run or job.

use client::parts::request_id;
use proto::steadfast::api::v1::{CancelFunctionRunRequest, WorkKind};
use proto::steadfast::jobs::v1::Remove;
use proto::steadfast::jobs::v1::operation::Kind as Operation;
use proto::temporal::api::workflowservice::v1::{
    RequestCancelActivityExecutionRequest, RequestCancelWorkflowExecutionRequest,
    TerminateActivityExecutionRequest, TerminateWorkflowExecutionRequest,
};

use super::{Effect, ID, NAMESPACE, QUEUE, REASON, RUN_ID, Tool, kind, read_run};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::object;
use crate::target::Target;

const KINDS: &[&str] = &["workflow", "job", "function_run", "activity"];

pub(super) const TOOL: Tool = Tool {
    name: "stop",
    title: "Cancel, terminate or remove",
    description: "Ends a workflow, a standalone activity, a function run or a job. It cannot be undone.",
    effect: Effect::Destroys,
    parameters: &[
        ID,
        Parameter(
            "how",
            Type::Choice(&["cancel", "terminate", "remove"]),
            "cancel lets a workflow clean up, and ends a function run. terminate ends a workflow at once. remove deletes a job \
             with its data and children.",
        ),
        kind(KINDS),
        QUEUE,
        RUN_ID,
        REASON,
        NAMESPACE,
    ],
    required: &["id", "how"],
    run: |call| Box::pin(stop(call)),
};

const ASKED: &str = "Asked it to cancel. Its code may clean up first, or ignore this.";
const TERMINATED: &str = "Terminated it.";

async fn stop(call: &Call) -> Answer {
    let target = Target::of(call, KINDS).await?;
    let done = match (target.kind, call.arguments.get("how")) {
        (WorkKind::Job, "remove") => {
            // The removal of a job that does not exist is not refused.
            read_run::job(call, &target, true).await?;
            let remove = Remove { id: target.id.clone(), ..Remove::default() };
            call.job_queue(&target.queue).change(Operation::Remove(remove)).await?;
            "Removed the job."
        }
        (WorkKind::Job, _) => {
            return Err(Error::own(
                "A job can only be stopped with `how`: remove, which deletes it.",
            ));
        }
        (_, "remove") => {
            return Err(Error::own("Only jobs are removed. Pass `how`: cancel or terminate."));
        }
        (WorkKind::FunctionRun, _) => {
            let (namespace, function_run_id) = (call.namespace(), target.id.clone());
            call.ask(CancelFunctionRunRequest {
                namespace,
                function_run_id,
                reason: call.reason(),
            })
            .await?;
            "Canceled the run. A step that runs now goes on."
        }
        (WorkKind::Activity, how) => activity(call, &target, how == "cancel").await?,
        (_, how) => workflow(call, &target, how == "cancel").await?,
    };
    Ok(target.json().and(object! { "done": done }))
}

async fn workflow(call: &Call, target: &Target, cancels: bool) -> Result<&'static str, Error> {
    let (namespace, identity, reason) = (call.namespace(), call.identity(), call.reason());
    let workflow_execution = target.execution();
    if cancels {
        let request = RequestCancelWorkflowExecutionRequest {
            namespace,
            workflow_execution,
            identity,
            reason,
            request_id: request_id(),
            ..Default::default()
        };
        return call.ask(request).await.map(|_| ASKED);
    }
    let request = TerminateWorkflowExecutionRequest {
        namespace,
        workflow_execution,
        identity,
        reason,
        ..Default::default()
    };
    call.ask(request).await.map(|_| TERMINATED)
}

async fn activity(call: &Call, target: &Target, cancels: bool) -> Result<&'static str, Error> {
    let (namespace, identity, reason) = (call.namespace(), call.identity(), call.reason());
    let (activity_id, run_id, request_id) =
        (target.id.clone(), target.run_id.clone(), request_id());
    if cancels {
        let request = RequestCancelActivityExecutionRequest {
            namespace,
            activity_id,
            run_id,
            identity,
            request_id,
            reason,
        };
        return call.ask(request).await.map(|_| ASKED);
    }
    let request = TerminateActivityExecutionRequest {
        namespace,
        activity_id,
        run_id,
        identity,
        request_id,
        reason,
    };
    call.ask(request).await.map(|_| TERMINATED)
}
