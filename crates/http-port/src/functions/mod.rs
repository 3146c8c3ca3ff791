//! The paths that Inngest's SDKs and tools call (docs/reference/functions.md#rest-api). Each becomes a call of the API, which checks roles and quotas, and
//! finds the right node.
//!
//! - [`client`]: who calls, and in which namespace. [`of_sdk`]: what an SDK needs. [`rest`], [`graphql`]: what people and tools read.
//! - [`connect`], [`realtime`]: the two WebSockets. [`browsers`]: events from web pages.
//! - [`endpoints`]: durable endpoints and their clients. [`endpoint_streams`]: what they stream. [`traces`]: the spans of apps.
//!
//! May use `api`, and what the routes of this crate share.

mod browsers;
mod client;
mod connect;
mod endpoint_streams;
mod endpoints;
mod graphql;
mod of_sdk;
mod realtime;
mod rest;
mod traces;

use std::sync::Arc;

use api::Frontend;
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::handler::Handler as _;
use axum::http::request::Parts;
use axum::middleware::map_response;
use axum::routing::{any, delete, get, post};
use rpc::frames;

pub(super) use self::browsers::is_for_all_pages;
pub(super) use self::client::has_key;

/// The most bytes of events in one request. They are stored in one commit.
const SEND_MAX: usize = frames::REPORT_RECEIVE_MAX;

/// The limit for the body of a request to this path, in bytes. Paths that take no events have the `usual` one.
pub(crate) fn body_max(path: &str, usual: usize) -> usize {
    if path.starts_with("/e/") { SEND_MAX } else { usual }
}

pub(crate) fn router(frontend: Arc<Frontend>) -> Router {
    Router::new()
        .route(
            "/e/{key}",
            post(of_sdk::send.layer(DefaultBodyLimit::max(SEND_MAX)))
                .options(browsers::preflight)
                .layer(map_response(browsers::allow_origin)),
        )
        .route("/fn/register", post(of_sdk::register))
        .route("/dev", get(of_sdk::info))
        .route("/invoke/{function}", post(rest::invoke))
        .route("/v0/connect", get(connect::accept))
        .route("/v0/connect/start", post(connect::start))
        .route("/v0/connect/flush", post(connect::flush))
        .route("/v0/gql", post(graphql::answer))
        .route("/v0/runs/{run}/actions", get(of_sdk::steps))
        .route("/v0/runs/{run}/batch", get(of_sdk::events))
        .route("/v1/cancellations", get(rest::cancellations).post(rest::create_cancellation))
        .route("/v1/cancellations/{id}", delete(rest::delete_cancellation))
        .route("/v1/checkpoint", post(endpoints::start))
        .route("/v1/checkpoint/{run}/async", post(of_sdk::checkpoint))
        .route("/v1/checkpoint/{run}/steps", post(endpoints::checkpoint))
        .route("/v1/events", get(rest::events))
        .route("/v1/events/{id}", get(rest::event))
        .route("/v1/events/{id}/runs", get(rest::runs_of_event))
        .route(realtime::PUBLISH_PATH, post(realtime::publish))
        .route(endpoint_streams::PUBLISH_PATH, post(endpoint_streams::publish))
        .route("/v1/realtime/token", post(realtime::token))
        .route("/v1/runs/{run}", get(rest::run).delete(rest::cancel))
        .route("/v1/runs/{run}/jobs", get(rest::jobs))
        .route("/v1/runs/{run}/metadata", post(of_sdk::metadata))
        .route("/v1/signals", post(of_sdk::signal))
        .route("/v1/traces/userland", post(traces::export))
        .layer(DefaultBodyLimit::max(frames::RECEIVE_MAX))
        .with_state(frontend)
}

/// Whether the route of a request reads the body while it arrives.
pub(crate) fn is_stream(head: &Parts) -> bool {
    realtime::is_stream(head) || head.uri.path() == endpoint_streams::PUBLISH_PATH
}

/// Pages of other sites subscribe here. With access control, their token is all that counts.
pub(crate) fn subscribers(frontend: Arc<Frontend>) -> Router {
    Router::new()
        .route("/v1/realtime/connect", get(realtime::accept))
        .route("/v1/realtime/sse", get(endpoint_streams::subscribe))
        .route("/v1/http/runs/{run}/output", any(endpoints::output))
        .with_state(frontend)
}
