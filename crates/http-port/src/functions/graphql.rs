//! The three queries of Inngest's GraphQL API that test tools use. This is no GraphQL server: it finds the query by its name, and answers
//! with all fields that it has.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use engine::values::json_tree;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::FunctionRunStatus as Status;
use regex_lite::Regex;
use rpc::error::WireError;
use serde::Deserialize;
use serde_json::{Value, json};

use super::client::{Answer, Body, Client, Refusal, json};
use super::rest::{date, fields, status_word};

/// The name of a query, and its first argument: a variable or a text.
const QUERY: &str =
    r#"\b(run|runTraceSpanOutputByID|eventV2)\s*\(\s*\w+\s*:\s*(?:\$(\w+)|"([^"]*)")"#;
const QUERY_MAX: usize = 16 << 10;
/// The span in which the SDK wraps a whole call.
const CALL_SPAN: &str = "inngest.execution";
/// Deeper spans are shown at this depth.
const DEPTH_MAX: usize = 32;

#[derive(Deserialize)]
struct Asked {
    query: String,
    #[serde(default)]
    variables: Value,
}

pub(super) async fn answer(client: Client, body: Body) -> Answer {
    json_tree::check(&body.0)
        .map_err(|error| Refusal::invalid(format!("the body is too large: {error}")))?;
    let Asked { query, variables } = body.parse()?;
    let pattern = Regex::new(QUERY).map_err(WireError::internal)?;
    let Some(found) = Some(&query)
        .filter(|query| query.len() <= QUERY_MAX)
        .and_then(|query| pattern.captures(query))
    else {
        return json(
            &json!({ "errors": [{ "message": "this server only answers run, runTraceSpanOutputByID and eventV2" }] }),
        );
    };
    let id = found
        .get(2)
        .and_then(|name| variables[name.as_str()].as_str())
        .or(found.get(3).map(|text| text.as_str()));
    let (name, id) = (&found[1], id.unwrap_or_default().to_owned());
    let value = match name {
        "run" => client.run(id).await.map(|run| shown_run(&run)),
        "eventV2" => client.event(id).await.map(|event| json!({ "id": event.id, "name": event.name, "raw": event.json, "receivedAt": date(event.receive_time.as_ref()) })),
        _ => output(&client, &id).await,
    };
    match value {
        Err(missing) if missing.status == StatusCode::NOT_FOUND => {
            json(&json!({ "data": { name: null }, "errors": [{ "message": missing.message }] }))
        }
        value => json(&json!({ "data": { name: value? } })),
    }
}

/// The metadata and the spans of a run, by the id of what they belong to. That of the run itself is empty.
struct Attached<'r> {
    metadata: BTreeMap<&'r str, Vec<Value>>,
    spans: BTreeMap<&'r str, Vec<&'r own::FunctionSpan>>,
}

impl<'r> Attached<'r> {
    fn to(run: &'r own::FunctionRun) -> Self {
        let mut attached = Self { metadata: BTreeMap::new(), spans: BTreeMap::new() };
        for entry in &run.metadata {
            let (owner, scope) = match (&*entry.span_id, &*entry.step_id) {
                ("", "") => ("", "run"),
                ("", step) => (step, "step"),
                (span, _) => (span, "extended_trace"),
            };
            let values =
                json_tree::parse::<Value>(entry.values_json.as_bytes()).unwrap_or_default();
            let shown = json!({ "scope": scope, "kind": entry.kind, "values": values, "updatedAt": date(entry.update_time.as_ref()) });
            attached.metadata.entry(owner).or_default().push(shown);
        }
        let own = || run.spans.iter().filter(|span| span.name != CALL_SPAN);
        let steps = BTreeMap::from_iter(own().map(|span| (&span.id, &span.step_id)));
        for span in own() {
            let is_nested = steps.get(&span.parent_id).is_some_and(|step| **step == span.step_id);
            let owner = if is_nested { &span.parent_id } else { &span.step_id };
            attached.spans.entry(owner.as_str()).or_default().push(span);
        }
        attached
    }

    fn take_metadata(&mut self, owner: &str) -> Vec<Value> {
        self.metadata.remove(owner).unwrap_or_default()
    }

    fn take_spans(&mut self, owner: &str, depth: usize) -> Vec<Value> {
        let (mut left, mut shown) = (self.spans.remove(owner).unwrap_or_default(), Vec::new());
        left.reverse();
        while let Some(span) = left.pop() {
            let mut children = Vec::new();
            if depth < DEPTH_MAX {
                children = self.take_spans(&span.id, depth + 1);
            } else {
                left.extend(self.spans.remove(&*span.id).into_iter().flatten().rev());
            }
            let mut node = json!({
                "name": span.name, "status": if span.has_failed { "FAILED" } else { "COMPLETED" }, "stepID": null, "spanID": span.id,
                "startedAt": date(span.start_time.as_ref()), "endedAt": date(span.end_time.as_ref()), "isUserland": true, "outputID": null,
                "userlandSpan": { "spanName": span.name, "scopeName": span.scope, "spanAttrs": span.attributes_json },
                "metadata": self.take_metadata(&span.id),
            });
            node["childrenSpans"] = children.into();
            shown.push(node);
        }
        shown
    }
}

fn shown_run(run: &own::FunctionRun) -> Value {
    let mut attached = Attached::to(run);
    let word = |status| status_word(status).to_ascii_uppercase();
    let step = |step: &own::FunctionStep| {
        let status = match (step.end_time, step.has_failed) {
            (None, _) => Status::Running,
            (_, true) => Status::Failed,
            (_, false) => Status::Completed,
        };
        json!({
            "name": step.name, "status": word(status), "stepID": step.id, "spanID": step.id, "attempts": step.failed_attempts,
            "outputID": step.end_time.map(|_| format!("{}/{}", run.id, step.id)), "isUserland": false,
            "metadata": attached.take_metadata(&step.id), "childrenSpans": attached.take_spans(&step.id, 0),
        })
    };
    let mut children = Vec::from_iter(run.steps.iter().map(step));
    children.extend(attached.take_spans("", 0));
    json!({
        "id": run.id,
        "status": word(run.status()),
        "output": run.close_time.map(|_| &run.output_json),
        "trace": {
            "name": run.function_id, "status": word(run.status()), "stepID": null, "spanID": run.id, "outputID": run.close_time.map(|_| &run.id),
            "isUserland": false, "metadata": attached.take_metadata(""), "childrenSpans": children,
        },
    })
}

/// `id` is that of a run, perhaps with that of a step.
async fn output(client: &Client, id: &str) -> Result<Value, Refusal> {
    let (run_id, step_id) = id.split_once('/').unwrap_or((id, ""));
    let run = client.run(run_id.to_owned()).await?;
    let field = |json: &str, name: &str| {
        fields(json).get(name).map_or_else(String::new, |it| it.get().to_owned())
    };
    let (output, has_failed) = match run.steps.iter().find(|step| step.id == step_id) {
        Some(step) if step.kind() == own::function_step::Kind::WaitForEvent && !step.has_failed => {
            (step.result_json.clone(), false)
        }
        Some(step) => (
            field(&step.result_json, if step.has_failed { "error" } else { "data" }),
            step.has_failed,
        ),
        None => (run.output_json.clone(), run.status() != Status::Completed),
    };
    let output = if output.is_empty() { "null" } else { &output };
    if !has_failed {
        return Ok(json!({ "data": output, "error": null }));
    }
    let text = |name| serde_json::from_str::<String>(&field(output, name)).ok();
    let error = match text("message") {
        Some(message) => {
            json!({ "message": message, "name": text("name"), "stack": text("stack") })
        }
        None => json!({ "message": output, "name": null, "stack": null }),
    };
    Ok(json!({ "data": null, "error": error }))
}
