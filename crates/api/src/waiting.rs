//! The gRPC port of a node that may not work yet. It has no store, so it refuses each call, and says why.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use proto::grpc::health::v1::HealthCheckResponse;
use proto::grpc::health::v1::health_check_response::ServingStatus;
use rpc::connections::{CallExecutor, Connections, Listener, STOP_GRACE, Stream};
use rpc::error::WireError;
use rpc::frames;
use tokio::sync::watch;
use tokio::time::timeout;

use super::listener::{HEADERS_MAX, serve_with};
use super::reply::{ReplyBody, failure, success};

/// After this time, a client must connect again. Its balancer or its DNS may lead it to a node that works.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(1);

/// Why a node does not work.
#[derive(Debug, Clone)]
pub struct Reason {
    pub text: String,
    /// Whether all is as it should be, because it is the turn of another site.
    pub is_regular: bool,
}

impl Reason {
    pub fn fault(text: String) -> Self {
        Self { text, is_regular: false }
    }
}

/// Answers each call with UNAVAILABLE and the present `reason`, until `stopping` is true.
pub fn serve(
    listener: Listener,
    reason: watch::Receiver<Reason>,
    connections: Arc<Connections>,
    stopping: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(serve_with(listener, reason, connections, stopping, connection))
}

async fn connection(
    stream: Stream,
    executor: CallExecutor,
    reason: watch::Receiver<Reason>,
    mut stopping: watch::Receiver<bool>,
) {
    let service = hyper::service::service_fn(move |request: Request<Incoming>| {
        std::future::ready(Ok::<_, Infallible>(answer(request.uri().path(), &reason.borrow().text)))
    });
    let mut builder = hyper::server::conn::http2::Builder::new(executor);
    // A client with a large token must get the reason, too.
    builder.max_header_list_size(HEADERS_MAX);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let stops = async { drop(stopping.wait_for(|stopping| *stopping).await) };
    tokio::select! {
        // Disconnected clients are normal.
        _ = connection.as_mut() => return,
        _ = timeout(CONNECTION_AGE_MAX, stops) => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ = timeout(STOP_GRACE, connection).await;
}

fn answer(path: &str, reason: &str) -> Response<ReplyBody> {
    if path == "/grpc.health.v1.Health/Check" {
        let status = HealthCheckResponse { status: ServingStatus::NotServing.into() };
        return success(frames::frame(&status));
    }
    failure(&WireError::unavailable(reason))
}
