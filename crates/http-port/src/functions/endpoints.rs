//! Durable endpoints (docs/guides/durable-endpoints.md): the checkpoints of the app, and the result for its client.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::{Caller, Frontend, Metadata};
use axum::Extension;
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::FunctionRunStatus as Status;
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::RawValue;
use subtle::ConstantTimeEq as _;
use telemetry::audit::{Event, action};
use tokio::time::{sleep, timeout};

use super::client::{Answer, Body, Client, Refusal, json, query};
use super::realtime::signature;

/// How long a request for the result waits.
const WAIT_MAX: Duration = Duration::from_secs(300);
/// The pause before the next try if the run cannot be read, for example while its shard moves.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

pub(super) async fn start(client: Client, body: Body) -> Answer {
    #[derive(Deserialize)]
    struct Checkpoint {
        run_id: String,
    }
    let (Checkpoint { run_id }, checkpoint_json) = (body.parse()?, body.text()?.to_owned());
    let started = client.call(|namespace| own::StartEndpointRunRequest {
        namespace,
        function_run_id: run_id.clone(),
        checkpoint_json,
        signing_key: client.signing_key.clone(),
    });
    let own::StartEndpointRunResponse { function_id, app } = started.await?;
    let content = format!("{}.{run_id}", client.namespace_id().unwrap_or_default());
    let token = format!("{content}.{}", run_signature(&client.frontend, &content));
    json(
        &json!({ "data": { "run_id": run_id, "fn_id": function_id, "app_id": app, "token": token, "realtime_token": token } }),
    )
}

pub(super) async fn checkpoint(
    client: Client,
    Path(function_run_id): Path<String>,
    body: Body,
) -> Answer {
    #[derive(Deserialize)]
    struct Checkpoint<'b> {
        #[serde(borrow)]
        steps: &'b RawValue,
    }
    let steps_json = body.parse::<Checkpoint<'_>>()?.steps.get().to_owned();
    let stored = client.call(|namespace| own::CheckpointFunctionRunRequest {
        namespace,
        function_run_id,
        token: String::new(),
        steps_json,
        is_inline: true,
    });
    stored.await?;
    json(&json!({ "data": null }))
}

/// The token of a subscription has no space, so it cannot have the same signature.
fn run_signature(frontend: &Frontend, content: &str) -> String {
    signature(frontend, &format!("run {content}"))
}

/// The client of a durable endpoint. Its token lets it read the stream and the result of one run.
pub(super) struct Reader {
    client: Client,
    run_id: String,
}

impl Reader {
    /// `asked` is the query of its request.
    pub(super) fn of(
        frontend: &Arc<Frontend>,
        caller: Caller,
        asked: Option<&str>,
    ) -> Result<Self, Refusal> {
        let read = |token: &String| {
            let (content, given) = token.rsplit_once('.')?;
            let is_signed: bool =
                run_signature(frontend, content).as_bytes().ct_eq(given.as_bytes()).into();
            let (namespace, run_id) = content.split_once('.').filter(|_| is_signed)?;
            Some(Self {
                client: Client::own(frontend, namespace.parse().ok()?)?,
                run_id: run_id.to_owned(),
            })
        };
        query(asked).get("token").and_then(|given| read(given.first()?)).ok_or_else(|| {
            let message = "the token is not that of a durable endpoint's run".to_owned();
            if frontend.access.is_on() {
                let event = Metadata::of(caller).audit_event(action::SUBSCRIBE_REALTIME);
                frontend.audit_refusal(Event { detail: message.clone(), ..event }, false);
            }
            Refusal { status: StatusCode::UNAUTHORIZED, message }
        })
    }

    /// Waits for parts of the stream after `stream_offset`, or for the end of the run. It outlasts an outage of the run's node.
    pub(super) async fn next(
        &self,
        stream_offset: Option<u32>,
    ) -> Result<own::PollEndpointRunResponse, Refusal> {
        let mut stopping = self.client.frontend.stopping.clone();
        loop {
            let polling = self.client.call(|namespace| own::PollEndpointRunRequest {
                namespace,
                function_run_id: self.run_id.clone(),
                stream_offset,
            });
            let polled = tokio::select! {
                biased;
                () = async { drop(stopping.wait_for(|stopping| *stopping).await) } => {
                    let message = "the server stops; ask again".to_owned();
                    return Err(Refusal { status: StatusCode::SERVICE_UNAVAILABLE, message });
                }
                polled = polling => polled,
            };
            match polled {
                Ok(seen) if seen.parts.is_empty() && seen.status() == Status::Running => {}
                Err(refusal) if [503, 429].contains(&refusal.status.as_u16()) => {
                    sleep(AGAIN_AFTER).await
                }
                polled => return polled,
            }
        }
    }
}

/// The HTTP response with which an endpoint has ended, with the names that a stream has for it.
#[derive(Deserialize, Serialize)]
pub(super) struct Outcome {
    #[serde(rename(serialize = "statusCode"))]
    status: u16,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default)]
    body: String,
}

impl Outcome {
    /// For a run that has ended.
    pub(super) fn of(ended: own::PollEndpointRunResponse) -> Self {
        #[derive(Deserialize)]
        struct Error {
            message: String,
        }
        if ended.status() == Status::Completed {
            return serde_json::from_str(&ended.output_json)
                .unwrap_or_else(|_| Self::json(200, ended.output_json));
        }
        // The stack is not for the client.
        let message = serde_json::from_str(&ended.output_json).map(|Error { message }| message);
        Self::json(500, json!(message.as_deref().unwrap_or("The run has failed.")).to_string())
    }

    fn json(status: u16, body: String) -> Self {
        let headers = BTreeMap::from([("content-type".to_owned(), "application/json".to_owned())]);
        Self { status, headers, body }
    }
}

impl IntoResponse for Outcome {
    /// The answer comes from the origin of the server, so the app chooses no header but its type.
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).ok().filter(|it| !it.is_informational());
        let kind = self.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
        let kind = kind.and_then(|(_, kind)| HeaderValue::try_from(kind).ok());
        let mut response = (status.unwrap_or(StatusCode::OK), self.body).into_response();
        if let Some(kind) = kind {
            response.headers_mut().insert(header::CONTENT_TYPE, kind);
        }
        response
    }
}

/// Lets each page read an answer: the token is all that counts. No cache keeps the answer, and a browser runs nothing in it.
pub(super) fn for_pages(answer: Answer) -> Response {
    let headers = [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::CACHE_CONTROL, "no-store"),
        (header::CONTENT_SECURITY_POLICY, "sandbox"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, answer).into_response()
}

/// For any method: a client that follows the redirect of a `PUT` or `DELETE` keeps its method.
pub(super) async fn output(
    method: Method,
    State(frontend): State<Arc<Frontend>>,
    Extension(caller): Extension<Caller>,
    Path(run_id): Path<String>,
    RawQuery(asked): RawQuery,
) -> Response {
    if method == Method::OPTIONS {
        let allowed = [
            (header::ACCESS_CONTROL_ALLOW_METHODS, "*"),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, "*"),
        ];
        return for_pages(Ok((StatusCode::NO_CONTENT, allowed).into_response()));
    }
    let waiting = async {
        let reader = Reader::of(&frontend, caller, asked.as_deref())?;
        if reader.run_id != run_id {
            let message = "the token is for another run".to_owned();
            return Err(Refusal { status: StatusCode::UNAUTHORIZED, message });
        }
        match timeout(WAIT_MAX, reader.next(None)).await {
            Ok(ended) => Ok(Outcome::of(ended?).into_response()),
            Err(_) => json(
                &json!({ "status": "running", "message": "the run has not ended yet; ask again" }),
            ),
        }
    };
    for_pages(waiting.await)
}
