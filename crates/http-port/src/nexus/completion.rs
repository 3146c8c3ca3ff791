//! Completions of operations that ran elsewhere. They arrive by the callback that the handler was given.

use std::sync::Arc;
use std::time::SystemTime;

use access::{Grant, NEXUS_HANDLER, Place, Principal, Role};
use api::{About, COMPLETE_NEXUS_OPERATION, Caller, Completion, Frontend, In, Metadata};
use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::response::Response;
use engine::execution::{Kind, NexusCompletion, NexusOutcome};
use engine::workflows::nexus::callback::{CallbackToken, TOKEN_HEADER};
use engine::workflows::nexus::failure::{OPERATION_ERROR, from_json, from_nexus, operation_cause};
use engine::workflows::nexus::link;
use http::{HeaderMap, Method};
use node::outbound::nexus::{json, wire};
use tokio::time::Instant;
use uuid::Uuid;

use super::respond::Refused;
use super::{SERVICE, admit, supports_nested_failures, traced};

const TOKEN_MAX: usize = 4096;

/// The namespace may be in the path. It is in the callback token, too.
pub(crate) async fn serve(
    State(frontend): State<Arc<Frontend>>,
    namespace: Option<Path<String>>,
    Extension(caller): Extension<Caller>,
    method: Method,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let supports_nested_failures = supports_nested_failures(&headers);
    let named = namespace.as_deref().map(String::as_str);
    let mut metadata = frontend.identify(caller, &headers, Instant::now()).await;
    let span = frontend.begin_span(&mut metadata, SERVICE, COMPLETE_NEXUS_OPERATION.method, "http");
    let serving = async {
        match complete(&frontend, metadata, named, &method, &headers, body).await {
            Ok(()) => Response::default(),
            Err(refused) => refused.respond(supports_nested_failures),
        }
    };
    traced(span, serving).await
}

async fn complete(
    frontend: &Frontend,
    mut metadata: Metadata,
    named: Option<&str>,
    method: &Method,
    headers: &HeaderMap,
    body: Bytes,
) -> Result<(), Refused> {
    if method != Method::POST {
        return Err(Refused::bad_request(format!(
            "invalid request method: expected POST, got \"{method}\""
        )));
    }
    let outcome = outcome(headers, body)?;
    let operation_token = text(headers, "nexus-operation-token").to_owned();
    let start_time = time(headers, "nexus-operation-start-time")
        .map_err(|()| Refused::bad_request("failed to parse operation start time header"))?;
    let links = wire::links(headers)
        .ok_or_else(|| Refused::bad_request("failed to decode links from request headers"))?;
    let token = CallbackToken::decode_header(text(headers, TOKEN_HEADER))
        .ok_or_else(|| Refused::bad_request("invalid callback token"))?;
    let id = Uuid::parse_str(&token.namespace_id).unwrap_or_default();
    let about = About::Execution(token.kind().unwrap_or(Kind::Workflow), &token.workflow_id);
    let unknown = || format!("namespace {:?} not found", token.namespace_id);
    if frontend.holds_callback_token(&metadata, text(headers, TOKEN_HEADER)) {
        // The handler needs no role here, because this server gave it the token for this one operation.
        let grant = Grant { place: Place::Id(id), role: Role::Write };
        let name = match metadata.principal.unknown {
            None => Arc::clone(&metadata.principal.name),
            Some(_) => NEXUS_HANDLER.into(),
        };
        metadata.principal = Principal::known(name, vec![grant]);
    }
    let entry = admit(frontend, &metadata, COMPLETE_NEXUS_OPERATION, In::Id(id), &about, unknown)?;
    if named.is_some_and(|name| *name != *entry.namespace.name) {
        return Err(Refused::bad_request("invalid callback token"));
    }
    if operation_token.len() > TOKEN_MAX {
        return Err(Refused::bad_request(format!(
            "operation token length exceeds allowed limit ({}/{TOKEN_MAX})",
            operation_token.len()
        )));
    }
    let result = NexusCompletion {
        caller_run_id: token.run_id.clone(),
        scheduled_event_id: token.scheduled_event_id,
        request_id: token.request_id.clone(),
        operation_token,
        start_time,
        close_time: None,
        links: link::from_nexus(&links),
        outcome,
    };
    // `outcome` has checked that it is one of three words.
    let state = text(headers, "nexus-operation-state").to_owned();
    Ok(frontend.complete_operation(metadata, Completion { token, result, state }).await?)
}

fn outcome(headers: &HeaderMap, body: Bytes) -> Result<NexusOutcome, Refused> {
    let state = text(headers, "nexus-operation-state");
    match state {
        "succeeded" => {
            let payload = wire::payload(headers, body)
                .ok_or_else(|| Refused::bad_request("invalid result content"))?;
            Ok(NexusOutcome::Succeeded(Some(payload)))
        }
        "failed" | "canceled" => {
            if !wire::is_json(headers) {
                return Err(Refused::bad_request(format!(
                    "invalid request content type: \"{}\"",
                    text(headers, "content-type")
                )));
            }
            let json = engine::values::json_tree::parse(&body).ok();
            let failure = json.as_ref().and_then(from_json).ok_or_else(|| {
                Refused::bad_request("failed to decode Failure from request body")
            })?;
            // The wrapper around the failure has no information of its own.
            let wrapper = failure.metadata.get("type").map(String::as_str) == Some(OPERATION_ERROR)
                && failure.metadata.get("unwrap-error").map(String::as_str) == Some("true");
            let failure = match &failure.cause {
                Some(cause) if wrapper => from_nexus(cause, &json::read_failure),
                _ => from_nexus(&failure, &json::read_failure),
            };
            Ok(if state == "canceled" {
                NexusOutcome::Canceled(operation_cause(failure, true))
            } else {
                NexusOutcome::Failed(failure)
            })
        }
        _ => Err(Refused::bad_request(format!("invalid request operation state: {state:?}"))),
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    let value = headers.get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default()
}

fn time(headers: &HeaderMap, name: &str) -> Result<Option<i64>, ()> {
    let given = text(headers, name);
    if given.is_empty() {
        return Ok(None);
    }
    let time = httpdate::parse_http_date(given).map_err(|_| ())?;
    let span = time.duration_since(SystemTime::UNIX_EPOCH).map_err(|_| ())?;
    i64::try_from(span.as_nanos()).map(Some).map_err(|_| ())
}
