//! The Nexus protocol on the HTTP port (docs/reference/behaviour.md#nexus-over-http): requests to handlers, by endpoint or by
//! task queue, and completions of operations that ran elsewhere. May use `grpc`.

mod completion;
mod operation;
mod respond;

use std::sync::Arc;

use api::{
    About, COMPLETE_NEXUS_OPERATION, Caller, DISPATCH_NEXUS_TASK, Frontend, In, Metadata,
    NEXUS_SERVICE as SERVICE, Rule, nexus_operation,
};
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::HeaderMap;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::any;
use axum::{Extension, Router};
use node::registry::namespaces::Entry;
use rpc::error::WireError;
use telemetry::call_context::CallContext;
use telemetry::traces::ServerSpan;
use tokio::time::Instant;
use tonic::Code;

use self::respond::Refused;
use super::strangers::Unread;

const BODY_MAX: usize = 4 << 20;

/// Requests to handlers.
pub(crate) fn handlers(frontend: Arc<Frontend>) -> Router {
    Router::new()
        .route(operation::BY_ENDPOINT, any(operation::by_endpoint))
        .route(operation::BY_TASK_QUEUE, any(operation::by_task_queue))
        .route_layer(from_fn_with_state((frontend.clone(), DISPATCH_NEXUS_TASK), refuse_unread))
        .layer(DefaultBodyLimit::max(BODY_MAX))
        .with_state(frontend)
}

/// Completions of operations that ran elsewhere.
pub(crate) fn callbacks(frontend: Arc<Frontend>) -> Router {
    Router::new()
        .route("/namespaces/{namespace}/nexus/callback", any(completion::serve))
        .route("/nexus/callback", any(completion::serve))
        .route_layer(from_fn_with_state(
            (frontend.clone(), COMPLETE_NEXUS_OPERATION),
            refuse_unread,
        ))
        .layer(DefaultBodyLimit::max(BODY_MAX))
        .with_state(frontend)
}

/// These routes read the body first. A stranger must learn that the credential is wrong, and not the body.
async fn refuse_unread(
    State((frontend, rule)): State<(Arc<Frontend>, Rule)>,
    Extension(caller): Extension<Caller>,
    request: Request,
    next: Next,
) -> Response {
    let (head, body) = request.into_parts();
    if head.extensions.get::<Unread>().is_some() {
        let metadata = frontend.identify(caller, &head.headers, Instant::now()).await;
        if let Err(refusal) = frontend.refuse_unknown(&metadata, rule) {
            return unauthorized(&frontend, rule, &refusal)
                .respond(supports_nested_failures(&head.headers));
        }
    }
    next.run(Request::from_parts(head, body)).await
}

/// The answer to a request that access control has refused. The metrics count it like the refusal of a call.
fn unauthorized(frontend: &Frontend, rule: Rule, refusal: &WireError) -> Refused {
    frontend.node.metrics.refused(nexus_operation(rule), refusal);
    match refusal.code {
        // The caller may succeed with its next token, or when the server has read the keys.
        Code::Unavailable => Refused::new("UNAVAILABLE", refusal.message.clone()),
        _ => Refused::unauthorized(),
    }
}

fn supports_nested_failures(headers: &HeaderMap) -> bool {
    headers.get("temporal-nexus-failure-support").is_some_and(|value| value == "true")
}

/// Serves a request within its span, if it has one.
async fn traced(span: Option<ServerSpan>, serving: impl Future<Output = Response>) -> Response {
    let Some(span) = span else { return serving.await };
    let context = CallContext { trace: Some(Arc::clone(span.call())), ..CallContext::default() };
    let response = context.scope(serving).await;
    span.call()
        .describe(|span| span.number("http.response.status_code", response.status().as_u16()));
    let code = match response.status().as_u16() {
        ..400 => Code::Ok,
        401 | 403 => Code::PermissionDenied,
        404 => Code::NotFound,
        429 => Code::ResourceExhausted,
        400..500 => Code::FailedPrecondition,
        500.. => Code::Unavailable,
    };
    span.end(code, response.status().is_server_error());
    response
}

/// Admits a request. `unknown` is the text for a namespace that does not exist.
fn admit(
    frontend: &Frontend,
    metadata: &Metadata,
    rule: Rule,
    named: In<'_>,
    about: &About<'_>,
    unknown: impl FnOnce() -> String,
) -> Result<Arc<Entry>, Refused> {
    match frontend.admit(metadata, rule, named, about) {
        Ok(Some(entry)) => Ok(entry),
        Err(refusal) if refusal.code == Code::PermissionDenied => {
            Err(unauthorized(frontend, rule, &refusal))
        }
        Ok(None) | Err(_) => Err(Refused::new("NOT_FOUND", unknown())),
    }
}
