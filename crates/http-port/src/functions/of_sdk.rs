//! What an SDK calls by itself: events, registration, checkpoints, signals, metadata, and the parts of a call that is too large.

use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use axum::response::IntoResponse as _;
use engine::events::functions::id_bits;
use engine::events::functions::json::quoted;
use node::outbound::functions::Registration;
use proto::steadfast::api::v1 as own;
use rpc::error::WireError;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};
use uuid::Uuid;

use super::client::{Answer, Body, Client, Refusal, json, json_text, text};
use super::rest::fields;

pub(super) async fn send(client: Client, headers: HeaderMap, body: Body) -> Answer {
    let depth = text(&headers, "tracestate")
        .split(',')
        .find_map(|entry| entry.trim().strip_prefix("steadfast=")?.parse().ok());
    let (events, id_seed) = (body.events()?, text(&headers, "x-inngest-event-id-seed").to_owned());
    let sent = client.call(|namespace| own::SendEventsRequest {
        namespace,
        json: events,
        id_seed,
        depth: depth.unwrap_or_default(),
        function_id: String::new(),
        outbox_rows: None,
    });
    let sent = sent.await?;
    let mut answer = json!({ "ids": sent.ids, "status": 200 });
    if let Some(warning) = warning(&sent) {
        answer["warning"] = warning.into();
    }
    json(&answer)
}

fn warning(sent: &own::SendEventsResponse) -> Option<String> {
    if sent.ids.is_empty() {
        return Some("The body has no event, so nothing was sent.".to_owned());
    }
    let lists = [
        (&sent.failing_rules, "An event lacks a part of the workflow id of these rules"),
        (&sent.dropped_fields, "These unknown fields are dropped, because they are too large"),
        (
            &sent.unknown_fields,
            "These fields are kept, but functions expect their input in the field `data`",
        ),
    ];
    let found = lists.into_iter().filter(|(names, _)| !names.is_empty());
    let sentences =
        Vec::from_iter(found.map(|(names, text)| format!("{text}: {}", names.join(", "))));
    (!sentences.is_empty()).then(|| sentences.join(". "))
}

pub(super) async fn register(client: Client, body: Body) -> Answer {
    let app = Registration::read(&body.0, client.signing_key.clone());
    let app = Some(app.map_err(Refusal::invalid)?);
    let registered = client.call(|namespace| own::RegisterAppRequest { namespace, app }).await?;
    json(
        &json!({ "ok": true, "status": 200, "modified": registered.has_changed, "sync_id": Uuid::new_v4().to_string() }),
    )
}

/// SDKs in development find the server by this path.
pub(super) async fn info(client: Client) -> Answer {
    let apps = client
        .call(|namespace| own::ListFunctionsRequest { namespace, includes_counts: false })
        .await?
        .apps;
    let functions = apps.iter().flat_map(|app| {
        serde_json::from_str::<Vec<&RawValue>>(&app.functions_json).unwrap_or_default()
    });
    let functions = to_raw_value(&Vec::from_iter(functions)).map_err(WireError::internal)?;
    let own = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "authed": client.frontend.access.is_on(),
        "startOpts": { "autodiscover": false, "urls": Vec::from_iter(apps.iter().map(|app| &app.url)) },
        "handlers": [],
    });
    let mut info = fields(&own.to_string());
    info.insert("functions".to_owned(), functions);
    json(&info)
}

pub(super) async fn checkpoint(
    client: Client,
    Path(function_run_id): Path<String>,
    body: Body,
) -> Answer {
    #[derive(Deserialize)]
    struct Checkpoint<'b> {
        qi_id: String,
        #[serde(borrow)]
        steps: &'b RawValue,
    }
    let Checkpoint { qi_id: token, steps } = body.parse()?;
    let steps_json = steps.get().to_owned();
    match client
        .call(|namespace| own::CheckpointFunctionRunRequest {
            namespace,
            function_run_id,
            token,
            steps_json,
            is_inline: false,
        })
        .await
    {
        // Only this status makes the SDK stop.
        Err(refusal) if refusal.status == StatusCode::NOT_FOUND => {
            Err(Refusal { status: StatusCode::CONFLICT, ..refusal })
        }
        // After a few tries, the SDK ends its call, and reports the steps in its answer.
        Ok(stored) if stored.is_draining => {
            Err(WireError::unavailable("the server drains its calls; end this one").into())
        }
        stored => stored.and_then(|_| json(&json!({ "data": null }))),
    }
}

pub(super) async fn signal(client: Client, body: Body) -> Answer {
    #[derive(Deserialize)]
    struct Signal<'b> {
        signal: String,
        #[serde(borrow)]
        data: Option<&'b RawValue>,
    }
    let Signal { signal, data } = body.parse()?;
    let data_json = data.map(|data| data.get().to_owned()).unwrap_or_default();
    match client
        .call(|namespace| own::SignalFunctionRunRequest { namespace, signal, data_json })
        .await?
        .function_run_id
    {
        none if none.is_empty() => Err(Refusal {
            status: StatusCode::NOT_FOUND,
            message: "no run waits for this signal".to_owned(),
        }),
        run_id => json(&json!({ "data": { "run_id": run_id } })),
    }
}

impl Client {
    pub(super) async fn run(&self, function_run_id: String) -> Result<own::FunctionRun, Refusal> {
        Ok(self
            .call(|namespace| own::DescribeFunctionRunRequest {
                namespace,
                function_run_id,
                includes_work_state: false,
            })
            .await?
            .run
            .unwrap_or_default())
    }

    /// For an app that needs a run which was too large for the server's call.
    async fn run_to_replay(mut self, function_run_id: String) -> Result<own::FunctionRun, Refusal> {
        self.metadata.is_replay = true;
        self.run(function_run_id).await
    }
}

pub(super) async fn steps(client: Client, Path(run): Path<String>) -> Answer {
    let mut steps = client.run_to_replay(run).await?.steps;
    // The SDK of a durable endpoint decides races by this order.
    steps.sort_by_key(|step| step.end_time.map(|time| (time.seconds, time.nanos)));
    let ended = steps.into_iter().filter(|step| step.end_time.is_some());
    Ok(json_text(format!(
        "{{{}}}",
        Vec::from_iter(ended.map(|step| format!("{}:{}", quoted(&step.id), step.result_json)))
            .join(",")
    )))
}

pub(super) async fn events(client: Client, Path(run): Path<String>) -> Answer {
    Ok(json_text(client.run_to_replay(run).await?.events_json))
}

pub(super) async fn metadata(client: Client, Path(run): Path<String>, body: Body) -> Answer {
    let (function_run_id, metadata_json) = (run.clone(), body.text()?.to_owned());
    if metadata_json.is_empty() {
        return Err(Refusal::invalid("the request needs a body with the metadata"));
    }
    let stored = client.call(|namespace| own::AnnotateFunctionRunRequest {
        namespace,
        function_run_id,
        metadata_json,
        spans: Vec::new(),
    });
    match stored.await {
        // An error would fail the run that gives a score, only because the retention of another one is over.
        Err(missing) if missing.status == StatusCode::NOT_FOUND && id_bits(&run).is_some() => {
            tracing::warn!(
                namespace = client.namespace,
                run,
                "metadata is not stored: there is no such run"
            );
            let answer = json(&json!({ "data": { "stored": false }, "warning": missing.message }))?;
            Ok((StatusCode::ACCEPTED, answer).into_response())
        }
        stored => stored.and_then(|_| json(&json!({ "data": { "stored": true } }))),
    }
}
