//! Takes the spans that an app exports, in the JSON form of OTLP, and gives each to its run (docs/reference/functions.md#spans).

use std::collections::BTreeMap;

use axum::http::{HeaderMap, StatusCode};
use base::offload;
use engine::events::function_run::annotations::{AnnotationError, check_span};
use engine::events::functions::json::well_formed;
use engine::values::time::Timestamp;
use futures_util::{StreamExt as _, stream};
use proto::steadfast::api::v1 as own;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use super::client::{Answer, Body, Client, Refusal, json, text};

/// This many runs get their spans at a time.
const RUNS_AT_ONCE: usize = 16;
/// The limits for the spans of a request, and for the JSON of one span.
const SPANS_MAX: usize = 10_000;
const SPAN_JSON_MAX: usize = 256 << 10;
/// The SDK adds attributes that begin like this, to say where a span belongs.
const OF_SDK: [&str; 5] =
    ["inngest.trace", "inngest.step.", "sdk.app.", "sys.app.", "sys.function."];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Export<'j> {
    #[serde(borrow)]
    resource_spans: Vec<OfResource<'j>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct OfResource<'j> {
    #[serde(borrow)]
    scope_spans: Vec<OfScope<'j>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct OfScope<'j> {
    scope: Option<Scope>,
    #[serde(borrow)]
    spans: Vec<&'j RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Scope {
    name: String,
}

/// The spans of a request.
#[derive(Default)]
struct Sorted {
    by_run: BTreeMap<String, Vec<own::FunctionSpan>>,
    /// Why each of the others cannot be stored.
    rejected: Vec<String>,
}

pub(super) async fn export(client: Client, headers: HeaderMap, body: Body) -> Answer {
    if text(&headers, "content-type").contains("protobuf") {
        let message = "the server reads spans only as JSON, as the SDK sends them".to_owned();
        return Err(Refusal { status: StatusCode::UNSUPPORTED_MEDIA_TYPE, message });
    }
    let sorting = offload::JSON.run(body.0.len(), move || sort(body.text()?));
    let Sorted { by_run, mut rejected } = sorting.await?;
    let client = &client;
    let storing = stream::iter(by_run).map(|(function_run_id, spans)| async move {
        let count = spans.len();
        let request = |namespace| own::AnnotateFunctionRunRequest {
            namespace,
            function_run_id,
            metadata_json: String::new(),
            spans,
        };
        (count, client.call(request).await)
    });
    let mut storing = storing.buffer_unordered(RUNS_AT_ONCE);
    while let Some((count, stored)) = storing.next().await {
        match stored {
            Err(it) if [400, 404].contains(&it.status.as_u16()) => {
                rejected.extend(vec![it.message; count])
            }
            // The exporter repeats the request, and a run ignores the spans that it has.
            stored => drop(stored?),
        }
    }
    match rejected.first() {
        Some(why) => json(
            &json!({ "partialSuccess": { "rejectedSpans": rejected.len(), "errorMessage": why } }),
        ),
        None => json(&json!({})),
    }
}

fn sort(json: &str) -> Result<Sorted, Refusal> {
    let json = well_formed(json);
    let export: Export<'_> = serde_json::from_str(&json)
        .map_err(|error| Refusal::invalid(format!("the spans cannot be read: {error}")))?;
    let scopes = || export.resource_spans.iter().flat_map(|resource| &resource.scope_spans);
    if scopes().map(|scope| scope.spans.len()).sum::<usize>() > SPANS_MAX {
        return Err(Refusal::invalid(format!("a request may have {SPANS_MAX} spans")));
    }
    let mut sorted = Sorted::default();
    for OfScope { scope, spans } in scopes() {
        let scope = scope.as_ref().map_or("", |scope| &scope.name);
        for span in spans {
            match read_span(span.get(), scope) {
                Ok((run_id, span)) => sorted.by_run.entry(run_id).or_default().push(span),
                Err(why) => sorted.rejected.push(why.to_string()),
            }
        }
    }
    Ok(sorted)
}

#[derive(Debug, thiserror::Error)]
enum SpanError {
    #[error("the JSON of a span may have {SPAN_JSON_MAX} bytes")]
    TooLarge,
    #[error("a span cannot be read: {0}")]
    Json(serde_json::Error),
    #[error("a span needs the attribute sdk.run.id")]
    NoRun,
    #[error(transparent)]
    Refused(#[from] AnnotationError),
}

/// Returns it with the id of its run.
fn read_span(json: &str, scope: &str) -> Result<(String, own::FunctionSpan), SpanError> {
    if json.len() > SPAN_JSON_MAX {
        return Err(SpanError::TooLarge);
    }
    let span: Value = serde_json::from_str(json).map_err(SpanError::Json)?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let time = |name| integer(&span[name]).map(|nanos| Timestamp(nanos).to_proto());
    let mut attributes = attributes(&span["attributes"]);
    let mut take = |name: &str| attributes.remove(name).unwrap_or_default();
    let (run_id, step_id, attempt) =
        (take("sdk.run.id"), take("inngest.step.hash"), take("inngest.step.attempt"));
    let run_id = run_id.as_str().ok_or(SpanError::NoRun)?;
    attributes.retain(|name, _| !OF_SDK.iter().any(|prefix| name.starts_with(prefix)));
    let code = &span["status"]["code"];
    let span = own::FunctionSpan {
        id: text(&span["spanId"]),
        parent_id: text(&span["parentSpanId"]),
        step_id: text(&step_id),
        attempt: integer(&attempt).and_then(|it| it.try_into().ok()).unwrap_or_default(),
        name: text(&span["name"]),
        scope: scope.chars().take(200).collect(),
        start_time: time("startTimeUnixNano"),
        end_time: time("endTimeUnixNano"),
        has_failed: *code == 2 || *code == "STATUS_CODE_ERROR",
        status_message: text(&span["status"]["message"]),
        attributes_json: Value::from(attributes).to_string(),
    };
    check_span(&span)?;
    Ok((run_id.to_owned(), span))
}

/// OTLP writes one of 64 bits as a number or as a text.
fn integer(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

fn attributes(list: &Value) -> Map<String, Value> {
    let pair = |it: &Value| Some((it["key"].as_str()?.to_owned(), plain(&it["value"])));
    list.as_array().into_iter().flatten().filter_map(pair).collect()
}

/// OTLP wraps each value in an object that names its type.
fn plain(wrapped: &Value) -> Value {
    let Some((kind, value)) = wrapped.as_object().and_then(|it| it.iter().next()) else {
        return Value::Null;
    };
    match kind.as_str() {
        "intValue" => integer(value).map_or_else(|| value.clone(), Value::from),
        "arrayValue" => value["values"].as_array().into_iter().flatten().map(plain).collect(),
        "kvlistValue" => attributes(&value["values"]).into(),
        _ => value.clone(),
    }
}
