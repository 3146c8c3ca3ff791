//! `start`: starts a workflow, adds a job, or sends an event.

use bytes::Bytes;
use client::parts::request_id;
use proto::steadfast::api::v1::{SendEventsRequest, WorkKind};
use proto::steadfast::jobs::v1::operation::Kind as Operation;
use proto::steadfast::jobs::v1::{self as jobs, NewJob, outcome};
use proto::temporal::api::common::v1::{Payload, Payloads, WorkflowType};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;
use serde_json::Value;
use serde_json::value::RawValue;

use super::{Effect, INPUT, INPUTS, NAMESPACE, Tool};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::object;
use crate::target::{Target, kind_of};

pub(super) const TOOL: Tool = Tool {
    name: "start",
    title: "Start work",
    description: "Starts a workflow, adds a job, or sends an event, which starts the functions that it triggers. It does not wait for \
                  the result.",
    effect: Effect::Adds,
    parameters: &[
        Parameter("kind", Type::Choice(&["workflow", "job", "event"]), "workflow, job or event."),
        Parameter("name", Type::Text, "The workflow's type, or the name of the job or the event."),
        Parameter("queue", Type::Text, "The workflow's task queue, or the job's queue."),
        Parameter(
            "id",
            Type::Text,
            "With an id, a repeated call starts nothing while the first runs.",
        ),
        INPUT,
        INPUTS,
        NAMESPACE,
    ],
    required: &["kind", "name"],
    run: |call| Box::pin(start(call)),
};

async fn start(call: &Call) -> Answer {
    match kind_of(call.arguments.get("kind")) {
        WorkKind::Event => event(call).await,
        _ if !call.arguments.has("queue") => Err(Error::own(
            "`queue` is missing. overview lists the task queues and the job queues.",
        )),
        WorkKind::Job => job(call).await,
        _ => workflow(call).await,
    }
}

/// With the default limits, the server takes no more. Each costs far more memory than its JSON.
const ARGUMENTS_MAX: usize = 73_000;

/// The arguments of a workflow or a signal.
pub(super) fn payloads(call: &Call) -> Result<Option<Payloads>, Error> {
    let values = match (call.arguments.get(INPUT.0), call.arguments.get(INPUTS.0)) {
        ("", "") => return Ok(None),
        (one, "" | "[]") if !one.is_empty() => vec![one],
        ("", list) => {
            let list: Vec<&RawValue> = serde_json::from_str(list).map_err(|_| {
                Error::own(r#"`arguments` must be a JSON list, such as ["Ada", 7]."#)
            })?;
            list.into_iter().map(RawValue::get).collect()
        }
        _ => return Err(Error::own("Pass `input` or `arguments`, not both.")),
    };
    if values.len() > ARGUMENTS_MAX {
        return Err(Error::own("`arguments` has too many values. Pass the list as one `input`."));
    }
    let payload = |json: &str| Payload {
        metadata: [("encoding".to_owned(), Bytes::from("json/plain"))].into(),
        data: Bytes::from(json.to_owned()),
        ..Payload::default()
    };
    Ok(Some(Payloads { payloads: values.into_iter().map(payload).collect() }))
}

fn input_or_empty(call: &Call) -> String {
    if call.arguments.has(INPUT.0) { call.text(INPUT.0) } else { "{}".to_owned() }
}

async fn workflow(call: &Call) -> Answer {
    let id = if call.arguments.has("id") { call.text("id") } else { request_id() };
    let request = StartWorkflowExecutionRequest {
        namespace: call.namespace(),
        workflow_id: id.clone(),
        workflow_type: Some(WorkflowType { name: call.text("name") }),
        task_queue: Some(TaskQueue { name: call.text("queue"), ..TaskQueue::default() }),
        input: payloads(call)?,
        identity: call.identity(),
        request_id: request_id(),
        ..Default::default()
    };
    let run_id = call.ask(request).await?.run_id;
    let started = Target { run_id, ..Target::new(WorkKind::Workflow, &id) };
    Ok(started.json().and(object! { "done": "Started the workflow." }))
}

async fn job(call: &Call) -> Answer {
    call.arguments.refuse(&[INPUTS.0], "a job")?;
    let (queue, id) = (call.text("queue"), call.arguments.has("id").then(|| call.text("id")));
    // The outcome is the same whether a job has the id or not.
    let mut done = "Added the job.";
    if let Some(id) = &id
        && call.job_queue(&queue).job(id, true).await?.is_some()
    {
        done = "The queue has a job with this id already, so nothing was added.";
    }
    let data = Some(jobs::Json { text: input_or_empty(call) });
    let job = NewJob { name: call.text("name"), data, id, ..NewJob::default() };
    let outcome::Kind::Added(added) = call.job_queue(&queue).change(Operation::Add(job)).await?
    else {
        return Err(Error::own("The server has not said which id the job has."));
    };
    Ok(Target { queue, ..Target::new(WorkKind::Job, &added.id) }
        .json()
        .and(object! { "done": done }))
}

async fn event(call: &Call) -> Answer {
    call.arguments.refuse(&[INPUTS.0, "queue"], "an event")?;
    let id = call.arguments.has("id").then(|| format!(r#","id":{}"#, Value::from(call.text("id"))));
    let (name, id) = (Value::from(call.text("name")), id.unwrap_or_default());
    let json = format!(r#"{{"name":{name}{id},"data":{}}}"#, input_or_empty(call));
    let request = SendEventsRequest { namespace: call.namespace(), json, ..Default::default() };
    let id = call.ask(request).await?.ids.pop().unwrap_or_default();
    let done = "Sent the event. read_run with its id shows which runs it has started.";
    Ok(Target::new(WorkKind::Event, &id).json().and(object! { "done": done }))
}
