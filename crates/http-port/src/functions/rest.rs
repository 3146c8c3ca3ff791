//! Events, runs and cancellations in the form of Inngest's REST API.

use std::collections::BTreeMap;

use axum::extract::{Path, RawQuery};
use axum::http::StatusCode;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::FunctionRunStatus as Status;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::client::{Answer, Body, Client, Refusal, json, query};

const EVENTS_DEFAULT: i32 = 20;
/// This many runs of an event are read, each with its output.
const RUNS_MAX: usize = 100;

/// A JSON object whose values stay texts. As trees, the data of users could take a hundred times the memory.
pub(super) type Fields = BTreeMap<String, Box<RawValue>>;

pub(super) fn fields(json: &str) -> Fields {
    serde_json::from_str(json).unwrap_or_default()
}

fn data(data: impl Serialize) -> Answer {
    #[derive(Serialize)]
    struct Wrapped<T> {
        data: T,
        metadata: Value,
    }
    let metadata = json!({ "fetched_at": date(Some(&clock::wall_time().to_proto())) });
    json(&Wrapped { data, metadata })
}

pub(super) fn date(time: Option<&proto::Timestamp>) -> Option<String> {
    jiff::Timestamp::from_nanosecond(Timestamp::from_proto(time?).0.into())
        .ok()
        .map(|time| time.to_string())
}

/// A date, or milliseconds since the epoch.
fn time(text: Option<&String>) -> Result<Option<proto::Timestamp>, Refusal> {
    let parse = |text: &String| match (text.parse::<jiff::Timestamp>(), text.parse()) {
        (Ok(date), _) => {
            Ok(proto::Timestamp { seconds: date.as_second(), nanos: date.subsec_nanosecond() })
        }
        (_, Ok(millis)) => Ok(Timestamp::from_millis(millis).to_proto()),
        _ => match text::typed::moment(text, jiff::Timestamp::now(), &jiff::tz::TimeZone::UTC) {
            Ok(date) => Ok(Timestamp::from_millis(date.as_millisecond()).to_proto()),
            Err(mistake) => Err(Refusal::invalid(mistake.to_string())),
        },
    };
    text.map(parse).transpose()
}

impl Client {
    pub(super) async fn event(&self, id: String) -> Result<own::Event, Refusal> {
        Ok(self
            .call(|namespace| own::DescribeEventRequest { namespace, id })
            .await?
            .event
            .unwrap_or_default())
    }
}

fn shown_event(event: own::Event) -> Fields {
    let added =
        json!({ "internal_id": event.id, "received_at": date(event.receive_time.as_ref()) });
    fields(&event.json).into_iter().chain(fields(&added.to_string())).collect()
}

pub(super) async fn events(client: Client, RawQuery(asked): RawQuery) -> Answer {
    let asked = query(asked.as_deref());
    let get =
        |name| asked.get(name).and_then(|values| values.first()).filter(|value| !value.is_empty());
    let mut request = own::ListEventsRequest {
        name: get("name").cloned().unwrap_or_default(),
        received_after: time(get("received_after"))?,
        received_before: time(get("received_before"))?,
        page_size: get("limit")
            .and_then(|limit| limit.parse().ok())
            .filter(|limit| *limit > 0)
            .unwrap_or(EVENTS_DEFAULT),
        includes_internal: true,
        includes_large: true,
        ..own::ListEventsRequest::default()
    };
    if let Some(cursor) = get("cursor") {
        request.received_before = client.event(cursor.clone()).await?.receive_time;
    }
    let listed = client.call(|namespace| own::ListEventsRequest { namespace, ..request }).await?;
    data(Vec::from_iter(listed.events.into_iter().map(shown_event)))
}

pub(super) async fn event(client: Client, Path(id): Path<String>) -> Answer {
    data(shown_event(client.event(id).await?))
}

pub(super) fn status_word(status: Status) -> &'static str {
    match status {
        Status::Unspecified | Status::Running => "Running",
        Status::Completed => "Completed",
        Status::Failed => "Failed",
        Status::Canceled => "Cancelled",
    }
}

fn shown_run(run: &own::FunctionRun, namespace: &str) -> Fields {
    let own = json!({
        "run_id": run.id,
        "run_started_at": date(run.start_time.or(run.create_time).as_ref()),
        "ended_at": date(run.close_time.as_ref()),
        "status": status_word(run.status()),
        "function_id": run.function_id,
        "function_version": 1,
        "environment_id": namespace,
        "event_id": run.event_ids.first(),
    });
    let output = RawValue::from_string(run.output_json.clone()).unwrap_or_default();
    fields(&own.to_string()).into_iter().chain([("output".to_owned(), output)]).collect()
}

pub(super) async fn runs_of_event(client: Client, Path(id): Path<String>) -> Answer {
    let mut runs = Vec::new();
    for outcome in client
        .event(id)
        .await?
        .outcomes
        .into_iter()
        .filter(|outcome| outcome.kind() == OutcomeKind::Started)
        .take(RUNS_MAX)
    {
        match client.run(outcome.run_id).await {
            // Its start is on its way, or its retention is over.
            Err(refusal) if refusal.status == StatusCode::NOT_FOUND => {}
            run => runs.push(shown_run(&run?, &client.namespace)),
        }
    }
    data(runs)
}

pub(super) async fn run(client: Client, Path(id): Path<String>) -> Answer {
    data(shown_run(&client.run(id).await?, &client.namespace))
}

/// The open steps of a run.
pub(super) async fn jobs(client: Client, Path(id): Path<String>) -> Answer {
    let run = client.run(id).await?;
    let open = run.steps.iter().filter(|step| step.end_time.is_none() && run.close_time.is_none());
    let job = |(position, step): (usize, &own::FunctionStep)| json!({ "at": date(step.due_time.or(step.begin_time).as_ref()), "position": position, "attempt": step.failed_attempts, "name": step.name });
    data(Vec::from_iter(open.enumerate().map(job)))
}

pub(super) async fn cancel(client: Client, Path(function_run_id): Path<String>) -> Answer {
    client
        .call(|namespace| own::CancelFunctionRunRequest {
            namespace,
            function_run_id,
            reason: String::new(),
        })
        .await?;
    data(Value::Null)
}

pub(super) async fn invoke(client: Client, Path(function_id): Path<String>, body: Body) -> Answer {
    let event =
        Some(body.events()?).filter(|text| !text.trim().is_empty()).unwrap_or_else(|| "{}".into());
    let sent = client
        .call(|namespace| own::SendEventsRequest {
            namespace,
            json: event,
            function_id,
            ..Default::default()
        })
        .await?;
    json(&json!({ "id": sent.ids.first(), "status": 200 }))
}

fn shown_cancellation(cancellation: own::Cancellation) -> Value {
    json!({
        "id": cancellation.id,
        "function_id": cancellation.function_id,
        "started_after": date(cancellation.created_after.as_ref()),
        "started_before": date(cancellation.created_before.as_ref()),
        "if": Some(cancellation.condition).filter(|condition| !condition.is_empty()),
    })
}

/// Without its filter, a cancellation would take all runs of the function.
fn refuse_mistyped_filter(given: &Fields) -> Result<(), Refusal> {
    const FILTERS: [&str; 3] = ["started_after", "started_before", "if"];
    const OTHERS: [&str; 5] = ["id", "name", "reason", "app_id", "function_id"];
    let has_filter = FILTERS.iter().any(|filter| given.contains_key(*filter));
    let names = given.keys().map(String::as_str);
    let mut unknown = names.filter(|name| !FILTERS.contains(name) && !OTHERS.contains(name));
    match unknown.find(|name| !has_filter || !text::mistyped::similar(name, FILTERS).is_empty()) {
        Some(name) => Err(Refusal::invalid(format!(
            "There is no filter {:?}. The filters are {}.",
            text::cut(name, 60),
            FILTERS.join(", ")
        ))),
        None => Ok(()),
    }
}

pub(super) async fn create_cancellation(client: Client, body: Body) -> Answer {
    #[derive(Deserialize)]
    struct Asked {
        app_id: Option<String>,
        function_id: String,
        started_after: Option<String>,
        started_before: Option<String>,
        r#if: Option<String>,
    }
    let asked: Asked = body.parse()?;
    refuse_mistyped_filter(&body.parse()?)?;
    // People give the function's id with or without that of its app.
    let whole_id = format!("{}-{}", asked.app_id.unwrap_or_default(), asked.function_id);
    let functions = client
        .call(|namespace| own::ListFunctionsRequest { namespace, includes_counts: false })
        .await?
        .functions;
    let cancellation = Some(own::Cancellation {
        id: String::new(),
        function_id: if functions.iter().any(|function| function.id == whole_id) {
            whole_id
        } else {
            asked.function_id
        },
        created_after: time(asked.started_after.as_ref())?,
        created_before: time(asked.started_before.as_ref())?,
        condition: asked.r#if.unwrap_or_default(),
    });
    let created =
        client.call(|namespace| own::CreateCancellationRequest { namespace, cancellation }).await?;
    json(&created.cancellation.map(shown_cancellation))
}

pub(super) async fn cancellations(client: Client) -> Answer {
    let listed = client.call(|namespace| own::ListCancellationsRequest { namespace }).await?;
    data(Vec::from_iter(listed.cancellations.into_iter().map(shown_cancellation)))
}

pub(super) async fn delete_cancellation(client: Client, Path(id): Path<String>) -> Answer {
    client.call(|namespace| own::DeleteCancellationRequest { namespace, id }).await?;
    data(json!({ "ok": true }))
}
