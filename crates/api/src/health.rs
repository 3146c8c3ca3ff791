//! grpc.health.v1: clients ask for the status of the service before they continue. It is the status of `/readyz`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, Stream};
use http::{Request, Response};
use hyper::body::Incoming;
use proto::grpc::health::v1::health_check_response::ServingStatus;
use proto::grpc::health::v1::{HealthCheckRequest, HealthCheckResponse};
use rpc::connections::Connection;
use rpc::error::WireError;
use rpc::frames;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::Code;

use super::receive::message_to_service;
use super::reply::{ReplyBody, failure, success};
use super::rule::HEALTH;
use super::table::{OPERATOR_SERVICE, WORKFLOW_SERVICE};
use super::{Frontend, Metadata, reply};
use crate::schemas::grpc_port::HealthListResponse;

const SERVICES: [&str; 3] = ["", WORKFLOW_SERVICE, OPERATOR_SERVICE];
/// How often a watched status is checked. The stop of the server is reported at once.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// All watchers share a check that is not older than this, so that many of them cost no more than one.
const CHECK_AGE_MAX: Duration = Duration::from_secs(1);

/// The last check for watchers, and its time.
#[derive(Default)]
pub(crate) struct LastCheck(Mutex<Option<(Instant, HealthCheckResponse)>>);

impl LastCheck {
    async fn status(&self, frontend: &Arc<Frontend>) -> HealthCheckResponse {
        // The lock is held during the check, so that others wait for it instead of checking, too.
        let mut last = self.0.lock().await;
        if let Some((at, status)) = *last
            && at.elapsed() < CHECK_AGE_MAX
            && !*frontend.stopping.borrow()
        {
            return status;
        }
        let status = status(frontend).await;
        *last = Some((Instant::now(), status));
        status
    }
}

pub(crate) async fn serve(
    frontend: Arc<Frontend>,
    metadata: Metadata,
    method: String,
    connection: Arc<Connection>,
    request: Request<Incoming>,
) -> Response<ReplyBody> {
    let read = message_to_service(&frontend, (&metadata, HEALTH), &connection, request).await;
    // The request of List is empty.
    let service = match read.and_then(|(message, _)| frames::decode::<HealthCheckRequest>(message))
    {
        Ok(request) => request.service,
        Err(error) => return failure(&error),
    };
    let known = SERVICES.contains(&service.as_str());
    match method.as_str() {
        "Check" if known => success(frames::frame(&status(&frontend).await)),
        "Check" => failure(&WireError::new(Code::NotFound, "unknown service")),
        "List" => {
            let status = status(&frontend).await;
            let statuses = SERVICES.map(|service| (service.to_owned(), status));
            success(frames::frame(&HealthListResponse { statuses: statuses.into() }))
        }
        "Watch" => reply::stream(watch(frontend, known)),
        _ => failure(&WireError::unimplemented(format!(
            "unknown method {method} for service grpc.health.v1.Health"
        ))),
    }
}

async fn status(frontend: &Arc<Frontend>) -> HealthCheckResponse {
    let status = match frontend.ready().await {
        Ok(()) => ServingStatus::Serving,
        Err(_) => ServingStatus::NotServing,
    };
    HealthCheckResponse { status: status.into() }
}

/// A stream of the status: first the present one, then each change. It ends when the server stops.
pub(crate) fn watch(frontend: Arc<Frontend>, known: bool) -> impl Stream<Item = Bytes> {
    stream::unfold(None, move |last| {
        let frontend = frontend.clone();
        async move {
            let mut stopping = frontend.stopping.clone();
            loop {
                let is_last = *stopping.borrow();
                let status = if known {
                    frontend.watched_health.status(&frontend).await
                } else {
                    HealthCheckResponse { status: ServingStatus::ServiceUnknown.into() }
                };
                if last != Some(status) {
                    return Some((frames::frame(&status), Some(status)));
                }
                if is_last {
                    return None;
                }
                let stops = stopping.wait_for(|stopping| *stopping);
                if let Ok(Err(_)) = tokio::time::timeout(CHECK_EVERY, stops).await {
                    // Nothing is left that could stop the server, so it no longer runs.
                    return None;
                }
            }
        }
    })
}
