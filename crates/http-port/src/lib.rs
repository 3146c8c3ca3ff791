//! The HTTP ports: the API as JSON, its documents, the protocols of jobs, functions, streams and Nexus, health, readiness and metrics. One of
//! them also serves the web UI.
//!
//! May use `api`, `ui` and all below them. It changes an execution only through `api`.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

mod body;
mod callers;
mod codec;
mod connection;
mod functions;
mod jobs;
pub(crate) mod json_api;
mod mcp;
mod metrics;
mod nexus;
mod pages;
mod strangers;
mod streams;
pub mod waiting;
mod web_socket;

use std::sync::Arc;

use api::wrong_port::{misdirected, refuse_grpc};
use api::{Caller, Frontend, METRICS};
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use futures_util::future::BoxFuture;
use net::web_client::VIA_APP_CLIENT;
use node::Fault;
use rpc::connections::{ClientConnection, Connections, Listener, Port, accept};
use tokio::sync::watch;
use tokio::time::Instant;

use self::callers::Callers;
use self::strangers::Strangers;
pub use codec::{CodecServer, EndpointError};
pub use json_api::message_from_json;
pub use pages::{PageOptions, split_url};

/// What a port serves besides health and metrics.
#[derive(Debug, Clone)]
pub enum PortKind {
    /// Nothing.
    Metrics,
    /// The API as JSON, its documents, and the protocols of jobs, functions, streams and Nexus.
    Api,
    /// The web UI, and the Nexus protocol and documents of `Api`.
    Pages(PageOptions),
}

/// What health, readiness and metrics need.
#[derive(Clone)]
struct HealthState {
    frontend: Arc<Frontend>,
    /// The metrics name all namespaces. Only the port that the operator has opened for them serves them to everybody.
    metrics_are_open: bool,
}

/// Refuses requests for a host that is not allowed.
async fn guard_hosts(
    State(callers): State<Arc<Callers>>,
    request: Request<Body>,
    next: Next,
) -> Response {
    match callers.host_refusal(request.headers()) {
        Some(reason) => refused(reason),
        None => next.run(request).await,
    }
}

/// Refuses requests of the pages of other web sites.
async fn guard_pages(
    State((callers, frontend)): State<(Arc<Callers>, Arc<Frontend>)>,
    request: Request<Body>,
    next: Next,
) -> Response {
    let headers = request.headers();
    // A WebSocket begins with a GET, but it can change things, and a browser opens one for any page.
    let method =
        if headers.contains_key(header::UPGRADE) { &Method::POST } else { request.method() };
    let connection = request.extensions().get().and_then(Caller::connection);
    let has_certificate = connection.is_some_and(ClientConnection::has_certificate);
    let refusal = callers.page_refusal(method, headers, has_certificate);
    match refusal.filter(|_| !functions::is_for_all_pages(&frontend, &request, has_certificate)) {
        Some(reason) => refused(reason),
        None => next.run(request).await,
    }
}

fn refused(reason: &str) -> Response {
    let text = format!(r#"{{"code": 7, "message": "{reason}"}}"#);
    (StatusCode::FORBIDDEN, text).into_response()
}

/// Serves until `stopping` is true.
pub fn serve(
    listener: Listener,
    kind: PortKind,
    frontend: Arc<Frontend>,
    connections: Arc<Connections>,
    allowed_hosts: Option<Vec<String>>,
    mcp_allows_writes: bool,
    stopping: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let address = listener.local_addr();
        let mut callers = Callers {
            loopback: address.is_ok_and(|address| address.ip().to_canonical().is_loopback()),
            allowed: allowed_hosts,
        };
        let pages = match &kind {
            PortKind::Pages(options) => Some(options.clone()),
            PortKind::Api | PortKind::Metrics => None,
        };
        if let Some(host) = pages.as_ref().and_then(PageOptions::host) {
            callers.also_serve(host);
        }
        let strangers = frontend
            .access
            .is_on()
            .then(|| Arc::new(Strangers { frontend: Arc::clone(&frontend), pages }));
        let peers = frontend.node.peers.clone();
        let body_max = body_max(&frontend);
        let router = router(kind, Arc::clone(&frontend), Arc::new(callers), mcp_allows_writes);
        let until = stopping.clone();
        accept(listener, Port::Http, connections, stopping, move |stream| {
            let retires = connection::retire_when_due(stream.connection().clone(), peers.clone());
            let (router, strangers) = (router.clone(), strangers.clone());
            let (frontend, mut until) = (Arc::clone(&frontend), until.clone());
            let served = async move {
                if let Some(stream) =
                    Box::pin(refuse_grpc(stream, &frontend.addresses, &mut until)).await
                {
                    connection::serve(stream, router, strangers, body_max, until).await;
                }
            };
            async {
                tokio::select! { () = served => {}, () = retires => {} }
            }
        })
        .await;
    })
}

/// The most bytes of a body that a route may accept.
fn body_max(frontend: &Frontend) -> usize {
    let limits = &frontend.limits;
    rpc::frames::receive_max(limits.blob_size_error.max(limits.stream_append_size_max))
}

fn router(
    kind: PortKind,
    frontend: Arc<Frontend>,
    callers: Arc<Callers>,
    mcp_allows_writes: bool,
) -> Router {
    let metrics_are_open = matches!(kind, PortKind::Metrics);
    let state = HealthState { frontend: frontend.clone(), metrics_are_open };
    let health = Router::new()
        .route("/health", get(health))
        .route("/healthz", get(health))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics_text))
        .with_state(state);
    // `frontend.httpAllowedHosts` does not apply to these: probes call the server by its address. Nexus handlers call it by
    // the callback URL that they were given, and need the token that came with it.
    let for_all_hosts = match &kind {
        PortKind::Metrics => health,
        PortKind::Api | PortKind::Pages(_) => health.merge(nexus::callbacks(frontend.clone())),
    };
    let documents_and_nexus = || {
        Router::new()
            .route("/openapi.yaml", get(json_api::openapi_v3))
            .route("/swagger.json", get(json_api::openapi_v2))
            .merge(nexus::handlers(frontend.clone()))
    };
    let for_allowed_hosts = match &kind {
        PortKind::Metrics => Router::new(),
        PortKind::Pages(options) => {
            let pages = pages::router(frontend.clone(), options.clone());
            documents_and_nexus().merge(misdirected_clients(&frontend)).merge(pages)
        }
        PortKind::Api => documents_and_nexus()
            .route(
                "/",
                get(format!("This is Steadfast's HTTP port. {}\n", frontend.addresses.of_ports())),
            )
            .merge(jobs::router(frontend.clone()))
            .merge(mcp::router(frontend.clone(), mcp_allows_writes))
            .merge(with_short_keep_alive(functions::router(frontend.clone()), &frontend))
            .fallback({
                let frontend = frontend.clone();
                move |Extension(caller), request| json_api::serve(frontend.clone(), caller, request)
            }),
    };
    let loopback = callers.loopback;
    let hosts = from_fn_with_state(Arc::clone(&callers), guard_hosts);
    let guarded = match loopback {
        true => for_all_hosts.merge(for_allowed_hosts).layer(hosts),
        false => for_all_hosts.merge(for_allowed_hosts.layer(hosts)),
    };
    let guard_pages = from_fn_with_state((Arc::clone(&callers), frontend.clone()), guard_pages);
    let subscribers = || functions::subscribers(frontend.clone());
    let guarded = match &kind {
        PortKind::Api if frontend.access.is_on() => guarded.layer(guard_pages).merge(subscribers()),
        PortKind::Api => guarded.merge(subscribers()).layer(guard_pages),
        PortKind::Pages(_) | PortKind::Metrics => guarded.layer(guard_pages),
    };
    match &kind {
        PortKind::Pages(options) => {
            let guarded = ui::under_path(guarded, &options.path);
            pages::protect(pages::accept_own_origin(guarded, options), options)
        }
        PortKind::Api => guarded.merge(streams::router(frontend, callers)),
        PortKind::Metrics => guarded,
    }
}

/// The first requests of BullMQ and of Inngest's SDKs, on the port of the web UI.
fn misdirected_clients(frontend: &Frontend) -> Router {
    let refusal = misdirected("port for the web UI", &frontend.addresses);
    let refuse = axum::routing::any(move || std::future::ready(refusal.clone()));
    let paths = ["/jobs/v1/{*rest}", "/e/{key}", "/fn/register", "/v0/connect/start"];
    paths.into_iter().fold(Router::new(), |router, path| router.route(path, refuse.clone()))
}

/// A worker of Connect leaves a silent node after 2 to 3 seconds, with a request that has no time limit. Node.js must have closed its idle
/// connections to that node by then, which it does a second or two before the time in this header.
fn with_short_keep_alive(router: Router, frontend: &Frontend) -> Router {
    if frontend.node.peers.is_none() {
        return router;
    }
    router.layer(map_response(|mut response: Response| async {
        response.headers_mut().insert("keep-alive", HeaderValue::from_static("timeout=3"));
        response
    }))
}

/// Whether the process works. If not, its supervisor should restart it.
async fn health(State(state): State<HealthState>) -> impl IntoResponse {
    answer(state.frontend.alive())
}

/// Whether the server accepts work.
async fn ready(State(state): State<HealthState>) -> impl IntoResponse {
    answer(state.frontend.ready().await)
}

fn answer(condition: Result<(), Fault>) -> (StatusCode, String) {
    match condition {
        Ok(()) => (StatusCode::OK, "ok\n".to_owned()),
        Err(fault) => (StatusCode::SERVICE_UNAVAILABLE, format!("{fault}\n")),
    }
}

async fn metrics_text(
    State(state): State<HealthState>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Response {
    // A step of a function can make a node send a request, and a firewall does not stop that.
    let is_of_step =
        |via: &HeaderValue| String::from_utf8_lossy(via.as_bytes()).contains(VIA_APP_CLIENT);
    if !state.metrics_are_open || headers.get_all(header::VIA).iter().any(is_of_step) {
        let metadata = state.frontend.identify(caller, &headers, Instant::now()).await;
        if let Err(refusal) = state.frontend.admit_to_service(&metadata, METRICS) {
            return json_api::refusal(&refusal);
        }
    }
    let format = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    match metrics::scrape(state.frontend).await {
        Ok(text) => (format, text).into_response(),
        // The panic hook has logged why.
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

#[cfg(test)]
mod tests {
    use api::test_env::env;
    use tower_service::Service as _;

    use super::*;

    const HEALTH: [&str; 2] = ["/healthz", "/metrics"];
    const CALLBACK: &str = "/nexus/callback";
    const API: [&str; 5] = [
        "/api/v1/namespaces",
        "/swagger.json",
        "/nexus/endpoints/e/services/s/o",
        "/namespaces/default/task-queues/q/nexus-services/s/o",
        "/mcp",
    ];

    /// The status of a GET request for this host. The Nexus protocol has only POST requests, so it answers 400.
    async fn status(router: &mut Router, host: &str, path: &str) -> u16 {
        let request = Request::builder().uri(path).header(header::HOST, host);
        let request = request.extension(Caller::Program).body(Body::empty()).unwrap();
        router.call(request).await.unwrap().status().as_u16()
    }

    #[tokio::test]
    async fn a_port_for_metrics_serves_nothing_else() {
        let env = env().await;
        for (kind, serves_api) in [
            (PortKind::Metrics, false),
            (PortKind::Api, true),
            (PortKind::Pages(PageOptions::default()), true),
        ] {
            let callers = Arc::new(Callers { loopback: true, allowed: None });
            let mut router = router(kind.clone(), env.frontend.clone(), callers, false);
            for path in HEALTH {
                assert_eq!(status(&mut router, "localhost", path).await, 200, "{kind:?} {path}");
            }
            for path in [CALLBACK, API[1], API[3]] {
                let served = status(&mut router, "localhost", path).await != 404;
                assert_eq!(served, serves_api, "{kind:?} {path}");
            }
        }
    }

    #[tokio::test]
    async fn what_starts_work_is_only_for_allowed_hosts() {
        let env = env().await;
        let allowed = Some(vec!["jobs.example.com".to_owned()]);
        let callers = Arc::new(Callers { loopback: false, allowed });
        let mut router = router(PortKind::Api, env.frontend.clone(), callers, false);
        for path in API {
            assert_eq!(status(&mut router, "10.0.0.1:7243", path).await, 403, "{path}");
            assert_ne!(status(&mut router, "jobs.example.com", path).await, 403, "{path}");
        }
        for path in HEALTH.into_iter().chain([CALLBACK]) {
            assert_ne!(status(&mut router, "10.0.0.1:7243", path).await, 403, "{path}");
        }
    }

    #[tokio::test]
    async fn pages_of_other_web_sites_change_nothing() {
        let env = env().await;
        // The web UI has no JSON API, but the Nexus protocol.
        for (kind, paths) in
            [(PortKind::Api, &API[..]), (PortKind::Pages(PageOptions::default()), &API[2..])]
        {
            let callers = Arc::new(Callers { loopback: false, allowed: None });
            let mut router = router(kind, env.frontend.clone(), callers, false);
            let requests = paths.iter().map(|path| (*path, "https://example.com", true));
            let callbacks =
                [(CALLBACK, "https://example.com", true), (CALLBACK, "http://n:8080", false)];
            for (path, origin, refused) in requests.chain(callbacks) {
                let request = Request::post(path).header(header::HOST, "n:7243");
                let request = request.header(header::ORIGIN, origin);
                let request = request.extension(Caller::Program).body(Body::empty()).unwrap();
                let status = router.call(request).await.unwrap().status();
                assert_eq!(status == StatusCode::FORBIDDEN, refused, "{path} {origin}");
            }
        }
    }
}
