//! `signal`: for a workflow, or for the run of a function that waits for it.

use client::parts::request_id;
use proto::steadfast::api::v1::{SignalFunctionRunRequest, WorkKind};
use proto::temporal::api::workflowservice::v1::SignalWorkflowExecutionRequest;

use super::start::payloads;
use super::{Effect, INPUT, INPUTS, NAMESPACE, Tool};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::object;
use crate::target::{Target, kind_of};

pub(super) const TOOL: Tool = Tool {
    name: "signal",
    title: "Send a signal",
    description: "Sends a signal, such as an approval, to a workflow, or to the function run that waits for a signal of this name. It \
                  cannot be taken back.",
    effect: Effect::Destroys,
    parameters: &[
        Parameter("name", Type::Text, "Of the signal."),
        Parameter("id", Type::Text, "Of the workflow."),
        Parameter("kind", Type::Choice(&["workflow", "function_run"]), "Default: workflow."),
        INPUT,
        INPUTS,
        NAMESPACE,
    ],
    required: &["name"],
    run: |call| Box::pin(signal(call)),
};

async fn signal(call: &Call) -> Answer {
    if kind_of(call.arguments.get("kind")) == WorkKind::FunctionRun {
        return function_run(call).await;
    }
    if !call.arguments.has("id") {
        return Err(Error::own("Pass the `id` of the workflow, or the kind function_run."));
    }
    let target = Target::new(WorkKind::Workflow, call.arguments.get("id"));
    let request = SignalWorkflowExecutionRequest {
        namespace: call.namespace(),
        workflow_execution: target.execution(),
        signal_name: call.text("name"),
        input: payloads(call)?,
        identity: call.identity(),
        request_id: request_id(),
        ..Default::default()
    };
    call.ask(request).await?;
    Ok(target.json().and(object! { "done": "The workflow has got the signal." }))
}

async fn function_run(call: &Call) -> Answer {
    call.arguments
        .refuse(&["id", INPUTS.0], "a function run, which the name of the signal finds")?;
    let data_json =
        if call.arguments.has(INPUT.0) { call.text(INPUT.0) } else { "null".to_owned() };
    let request = SignalFunctionRunRequest {
        namespace: call.namespace(),
        signal: call.text("name"),
        data_json,
    };
    match call.ask(request).await?.function_run_id.as_str() {
        "" => {
            Err(Error::own("No function run waits for this signal. To send an event, use start."))
        }
        id => Ok(Target::new(WorkKind::FunctionRun, id)
            .json()
            .and(object! { "done": "The run goes on." })),
    }
}
