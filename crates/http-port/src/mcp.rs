//! The Model Context Protocol at `/mcp` (docs/guides/mcp.md). Its tools call the same table as all other clients, as their caller.

use std::sync::Arc;

use ::mcp::{BoxFuture, CLIENT_NAME, Failure, Method, REQUEST_MAX, Service, Transport, Writes};
use api::{Caller, Frontend, Metadata, STEADFAST_SERVICE};
use axum::body::{Body, to_bytes};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Request, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use axum::{Extension, Router};
use bytes::Bytes;
use proto::Request as _;
use proto::steadfast::api::v1::DescribeCallerRequest;
use rpc::error::WireError;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio::time::Instant;
use tonic::Code;

use crate::{json_api, pages};

pub(crate) fn router(frontend: Arc<Frontend>, allows_writes: bool) -> Router {
    let writes =
        Writes { are_allowed: allows_writes, command: "steadfast start --mcp-allow-writes" };
    let route = any(move |Extension(caller): Extension<Caller>, request: Request<Body>| {
        serve(Arc::clone(&frontend), writes, caller, request)
    });
    Router::new().route("/mcp", route.clone()).route("/mcp/", route)
}

async fn serve(
    frontend: Arc<Frontend>,
    writes: Writes,
    caller: Caller,
    request: Request<Body>,
) -> Response {
    let headers = json_api::forwarded(request.headers());
    let metadata = frontend.identify(caller, &headers, Instant::now()).await;
    // No header changes the name, so the audit log always shows this way in.
    let metadata = Metadata { client_name: CLIENT_NAME.into(), ..metadata };
    let method = DescribeCallerRequest::METHOD;
    if let Err(refusal) = frontend.refuse_before_invoke(STEADFAST_SERVICE, method, &metadata) {
        return challenge(refusal, &headers);
    }
    let service =
        Service { api: Arc::new(InProcess { frontend, metadata }), writes, namespace: None };
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, REQUEST_MAX).await else {
        let text = format!("The request is incomplete, or has more than {REQUEST_MAX} bytes.");
        return (StatusCode::PAYLOAD_TOO_LARGE, text).into_response();
    };
    if let Ok(batch) = serde_json::from_slice::<Vec<&RawValue>>(&body) {
        return answer_batch(service, head, batch).await;
    }
    service.answer(Request::from_parts(head, body)).await.map(Body::new)
}

/// Version 2025-03-26 of the protocol has batches, which its library does not take.
async fn answer_batch(service: Service, head: Parts, batch: Vec<&RawValue>) -> Response {
    const MESSAGES_MAX: usize = 100;
    if !(1..=MESSAGES_MAX).contains(&batch.len()) {
        let text = format!("A batch must have 1 to {MESSAGES_MAX} messages.");
        return (StatusCode::BAD_REQUEST, text).into_response();
    }
    let mut answers = Vec::new();
    for message in batch {
        let request = Request::from_parts(head.clone(), Bytes::from(message.get().to_owned()));
        let response = service.clone().answer(request).await;
        // A notification gets no answer.
        if response.status() != StatusCode::ACCEPTED {
            let body =
                to_bytes(Body::new(response.into_body()), usize::MAX).await.unwrap_or_default();
            answers.push(
                serde_json::from_slice(&body).unwrap_or_else(|_| invalid_request(message, &body)),
            );
        }
    }
    if answers.is_empty() {
        return StatusCode::ACCEPTED.into_response();
    }
    ([(CONTENT_TYPE, "application/json")], Value::Array(answers).to_string()).into_response()
}

fn invalid_request(message: &RawValue, why: &[u8]) -> Value {
    let message: Value = serde_json::from_str(message.get()).unwrap_or_default();
    let error = json!({ "code": -32600, "message": String::from_utf8_lossy(why) });
    json!({ "jsonrpc": "2.0", "id": message.get("id"), "error": error })
}

/// Clients of this protocol ask their user for a credential after 401, and not after 403.
fn challenge(refusal: WireError, headers: &HeaderMap) -> Response {
    if refusal.code != Code::PermissionDenied {
        return json_api::refusal(&refusal);
    }
    let text = format!(
        "Request unauthorized: {}. Send `Authorization: Bearer KEY`, with a key from `steadfast access create-key`.",
        pages::failure(refusal).message
    );
    let mut response = json_api::refusal(&WireError::new(Code::Unauthenticated, text));
    let scheme = match headers.contains_key(AUTHORIZATION) {
        true => r#"Bearer realm="steadfast", error="invalid_token""#,
        false => r#"Bearer realm="steadfast""#,
    };
    response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
    response
}

struct InProcess {
    frontend: Arc<Frontend>,
    metadata: Metadata,
}

impl Transport for InProcess {
    type Error = Failure;

    fn send(&self, method: Method, request: Bytes) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(async move {
            let metadata = Metadata { received: Instant::now(), ..self.metadata.clone() };
            let (_, reply) =
                self.frontend.invoke(method.service, method.name, metadata, request).await;
            let status = |ui::Failure { code, message }| Failure::Status { code, message };
            reply.map_err(|error| status(pages::failure(error)))
        })
    }
}
