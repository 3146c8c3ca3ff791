//! The HTTP ports of a node that may not work yet. It has no store, so it answers probes, refuses all else, and says why.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::map_response;
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;
use futures_util::future::BoxFuture;
use net::tls::TlsPort;
use rpc::connections::{Connections, Listener, Port, accept};
use rpc::frames::RECEIVE_MAX;
use serde_json::json;
use telemetry::metrics::{Exposition, Labels, names};
use tokio::sync::watch;
use tonic::Code;

use crate::{connection, streams};

type Reason = watch::Receiver<api::waiting::Reason>;

const UNAVAILABLE: StatusCode = StatusCode::SERVICE_UNAVAILABLE;

/// Serves a `port` with the present `reason`, until `stopping` is true.
pub fn serve(
    listener: Listener,
    port: TlsPort,
    reason: Reason,
    connections: Arc<Connections>,
    stopping: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (router, until) = (router(port, reason), stopping.clone());
        accept(listener, Port::Http, connections, stopping, move |stream| {
            connection::serve(stream, router.clone(), None, RECEIVE_MAX, until.clone())
        })
        .await;
    })
}

fn router(port: TlsPort, reason: Reason) -> Router {
    let health = Router::new()
        .route("/health", get(|| async { "ok\n" }))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(not_ready))
        .route("/metrics", get(metrics));
    let all = match port {
        TlsPort::Metrics => health,
        TlsPort::Ui => health.fallback(page),
        TlsPort::Grpc | TlsPort::Http => health.fallback(refusal),
    };
    all.layer(map_response(closing)).with_state(reason)
}

/// With its next connection, the client may reach a node that works.
async fn closing(mut response: Response) -> Response {
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}

async fn not_ready(State(reason): State<Reason>) -> (StatusCode, String) {
    (UNAVAILABLE, format!("{}\n", reason.borrow().text))
}

/// They tell no more than `/readyz`, so they need no credential.
async fn metrics(State(reason): State<Reason>) -> Response {
    let mut out = Exposition::default();
    out.count(&names::READY, &Labels::NONE, 0);
    out.count(&names::SITE_WAITING, &Labels::NONE, reason.borrow().is_regular.into());
    let format = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    (format, out.to_string()).into_response()
}

/// Each protocol has its own form of the error after which its clients try again.
async fn refusal(State(reason): State<Reason>, head: Parts) -> Response {
    let (message, status) = (reason.borrow().text.clone(), UNAVAILABLE.as_u16());
    if let Some(answer) = streams::while_waiting(&head, &message) {
        return answer;
    }
    let body = match head.uri.path().starts_with("/jobs/") {
        true => json!({ "code": "unavailable", "message": message }),
        // The JSON API and Nexus have the first two fields, and Inngest has the others.
        false => {
            json!({ "code": Code::Unavailable as i32, "message": message, "error": message, "status": status })
        }
    };
    let headers = [(header::CONTENT_TYPE, "application/json"), (header::RETRY_AFTER, "1")];
    (UNAVAILABLE, headers, format!("{body}\n")).into_response()
}

async fn page(State(reason): State<Reason>) -> Response {
    let reason = reason.borrow().text.replace('&', "&amp;").replace('<', "&lt;");
    let page = format!(
        "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\"><meta name=\"color-scheme\" content=\"light dark\">\
         <meta name=\"viewport\" content=\"width=device-width\"><meta http-equiv=\"refresh\" content=\"5\">\
         <title>This node waits · Steadfast</title></head><body><main><h1>This node waits</h1><p>The reason: {reason}.</p>\
         <p>It starts by itself when it may. This page loads again every 5 seconds.</p>\
         <p>With a second site, <code>steadfast site status</code> shows both sites, and \
         <code>steadfast runbook lost-site</code> says how to switch.</p></main></body></html>"
    );
    let mut response = (UNAVAILABLE, Html(page)).into_response();
    ui::add_security_headers(response.headers_mut());
    response
}
