//! The protocol of job queues (docs/reference/job-protocol.md): one operation in a request, or many on a WebSocket. Both become calls of the
//! API's job methods, which check roles and quotas, and find the right node.
//!
//! - [`call`]: an operation from JSON, to the API, and back. [`socket`]: one WebSocket. [`pipeline`]: the order of its calls.
//! - [`deliveries`]: whether its workers have begun their jobs. [`pings`]: when it pings its client.
//!
//! May use `api`, and what the routes of this crate share.

mod call;
mod deliveries;
mod pings;
mod pipeline;
mod socket;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{Caller, Frontend};
use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use base::gzip::UnpackError;
use base::offload;
use engine::jobs::api::{Batch, Operation, Refusal, operation, outcome};
use engine::jobs::request::OWN_SESSION;
use rpc::frames;
use serde_json::value::RawValue;
use tokio::time::Instant;

use self::call::{Client, invalid, kind_of, refusal_of};
use crate::json_api::forwarded;

pub(crate) fn router(frontend: Arc<Frontend>) -> Router {
    Router::new()
        .route("/jobs/v1/{namespace}/connect", get(socket::accept))
        .route("/jobs/v1/{namespace}/queues", post(of_namespace))
        .route("/jobs/v1/{namespace}/{queue}/{operation}", post(of_queue))
        .layer(DefaultBodyLimit::max(frames::RECEIVE_MAX))
        .with_state(frontend)
}

async fn of_namespace(
    frontend: State<Arc<Frontend>>,
    caller: Extension<Caller>,
    Path(namespace): Path<String>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Response {
    of_queue(frontend, caller, Path((namespace, String::new(), "queues".to_owned())), headers, body)
        .await
}

async fn of_queue(
    State(frontend): State<Arc<Frontend>>,
    Extension(caller): Extension<Caller>,
    Path((namespace, queue, name)): Path<(String, String, String)>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Response {
    let metadata = frontend.identify(caller, &forwarded(&headers), Instant::now()).await;
    let client = Client { frontend, metadata, namespace };
    if let Err(error) = client.refuse_stranger() {
        return refused(&refusal_of(&error));
    }
    let Ok(body) = body else {
        let message = format!("a request may have {} bytes", frames::RECEIVE_MAX);
        return refused(&Refusal { code: "too-large".to_owned(), message });
    };
    let body = match crate::body::decoded(&headers, body).await {
        Ok(body) => body,
        Err(error @ UnpackError::TooLarge(_)) => {
            return refused(&Refusal { code: "too-large".to_owned(), message: error.to_string() });
        }
        Err(error) => return refused(&invalid(error)),
    };
    let key = headers.get("idempotency-key").map(|key| String::from_utf8_lossy(key.as_bytes()));
    let session = key.map(|key| format!("{OWN_SESSION}{name} {queue:?} {key}")).unwrap_or_default();
    let kind = match offload::JSON.run(body.len(), move || read(&name, &body)).await {
        Ok(kind) => Some(kind),
        Err(refusal) => return refused(&refusal),
    };
    let operations = vec![Operation { queue, number: 1, is_repeat: !session.is_empty(), kind }];
    answer(&client, Batch { operations, session, ..Batch::default() }).await
}

/// A repeat with other arguments gets the first answer, with a warning. A refusal would make a caller whose retry only has a newer
/// time in its data try again with a new key.
async fn answer(client: &Client, batch: Batch) -> Response {
    #[derive(serde::Serialize)]
    struct Warned {
        #[serde(flatten)]
        outcome: Option<outcome::Kind>,
        warning: String,
    }
    let repeat = (!batch.session.is_empty()).then(|| batch.clone());
    let outcome = client.call(Batch { compares_repeats: true, ..batch }).await.pop();
    let (warning, repeat) = match (outcome, repeat) {
        (Some(outcome::Kind::Refusal(refusal)), Some(repeat)) if refusal.code == "key-reused" => {
            (refusal.message, repeat)
        }
        (Some(outcome::Kind::Refusal(refusal)), _) => return refused(&refusal),
        (outcome, _) => return json(StatusCode::OK, &outcome),
    };
    match client.call(repeat).await.pop() {
        Some(outcome::Kind::Refusal(Refusal { code, message })) => {
            refused(&Refusal { code, message: format!("{message}; {warning}") })
        }
        outcome => json(StatusCode::OK, &Warned { outcome, warning }),
    }
}

/// Reads the operation with this name from a body. An empty body gives no arguments.
fn read(name: &str, body: &[u8]) -> Result<operation::Kind, Refusal> {
    if body.trim_ascii().is_empty() {
        return kind_of(name, None);
    }
    let mended;
    let arguments: &RawValue = match serde_json::from_slice(body) {
        Ok(arguments) => arguments,
        Err(_) => {
            mended = crate::body::mended(body).map_err(invalid)?;
            serde_json::from_str(&mended).map_err(invalid)?
        }
    };
    kind_of(name, Some(arguments)).map_err(|refusal| match wrong_field(name, arguments, &refusal) {
        Some(field) => invalid(format!("field {field:?}: {}", refusal.message)),
        None => refusal,
    })
}

/// The first argument that is refused for its value. The parser only says what it expected.
fn wrong_field(name: &str, arguments: &RawValue, refusal: &Refusal) -> Option<String> {
    /// In bytes. Larger arguments are not worth a second reading.
    const SIZE_MAX: usize = 64 << 10;
    let text = Some(arguments.get()).filter(|text| text.len() <= SIZE_MAX)?;
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
    let is_about_value = |it: &&str| it.starts_with("expected ") || it.starts_with("invalid ");
    let cause = refusal.message.split(" at line ").next().filter(is_about_value)?;
    let is_wrong = |field: &(String, &RawValue)| {
        let alone = serde_json::value::to_raw_value(&BTreeMap::from([field.clone()]));
        alone.is_ok_and(|it| {
            kind_of(name, Some(&*it)).is_err_and(|it| it.message.starts_with(cause))
        })
    };
    fields.into_iter().find(is_wrong).map(|(field, _)| field)
}

fn refused(refusal: &Refusal) -> Response {
    let status = match refusal.code.as_str() {
        "invalid" => StatusCode::BAD_REQUEST,
        "permission-denied" => StatusCode::FORBIDDEN,
        "job-not-found" | "parent-not-found" | "namespace-not-found" => StatusCode::NOT_FOUND,
        "too-large" => StatusCode::PAYLOAD_TOO_LARGE,
        "quota" | "group-full" => StatusCode::TOO_MANY_REQUESTS,
        "internal" => StatusCode::INTERNAL_SERVER_ERROR,
        "unavailable" => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::CONFLICT,
    };
    json(status, refusal)
}

fn json(status: StatusCode, value: &impl serde::Serialize) -> Response {
    match serde_json::to_string(value) {
        Ok(text) => {
            (status, [(header::CONTENT_TYPE, "application/json")], text + "\n").into_response()
        }
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}
