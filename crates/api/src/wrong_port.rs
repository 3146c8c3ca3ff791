//! Tells a client that has come to the wrong port which one is right, in its own protocol.

use std::convert::Infallible;
use std::time::Duration;

use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rpc::connections::Stream;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::Addresses;

/// How the preface of HTTP/2 begins. No method of HTTP/1 does.
const HTTP_2: &[u8] = b"PRI";
/// How long such a connection stays open.
const OPEN_FOR: Duration = Duration::from_secs(10);

impl Addresses {
    /// What each port is for.
    pub fn of_ports(&self) -> String {
        let ui =
            self.ui.map(|ui| format!(" The web UI is on port {}.", ui.port())).unwrap_or_default();
        format!(
            "Temporal's SDKs, the small SDK and the command line use the gRPC port, {}. \
             BullMQ, Inngest's SDKs and the JSON API use the HTTP port, {}.{ui}",
            self.grpc.port(),
            self.http.port()
        )
    }
}

/// The answer of another `port` to a client of the HTTP port. It has the form of a refusal of the job protocol, and a status for which
/// Inngest's SDKs show the body.
pub fn misdirected(port: &str, addresses: &Addresses) -> http::Response<String> {
    let message =
        format!("This is Steadfast's {port}, and not its HTTP port. {}", addresses.of_ports());
    let body = serde_json::json!({ "code": "wrong-port", "message": message });
    let mut response = http::Response::new(body.to_string());
    *response.status_mut() = http::StatusCode::MISDIRECTED_REQUEST;
    let json = http::HeaderValue::from_static("application/json");
    response.headers_mut().insert(http::header::CONTENT_TYPE, json);
    response
}

/// The first bytes of a connection. None if the server stops before they come.
async fn first_bytes(stream: &mut Stream, stopping: &mut watch::Receiver<bool>) -> Vec<u8> {
    tokio::select! {
        biased;
        first = stream.first_bytes() => first.to_vec(),
        _ = stopping.wait_for(|stopping| *stopping) => Vec::new(),
    }
}

/// For the gRPC port. Returns the connection, unless it has ended or has spoken HTTP/1.
pub(crate) async fn refuse_http(
    mut stream: Stream,
    addresses: &Addresses,
    stopping: &mut watch::Receiver<bool>,
) -> Option<Stream> {
    let first = first_bytes(&mut stream, stopping).await;
    if first == HTTP_2 || !first.iter().all(u8::is_ascii_uppercase) {
        return Some(stream);
    }
    if !first.is_empty() {
        let refusal = misdirected("gRPC port", addresses);
        let answer = service_fn(|_| std::future::ready(Ok::<_, Infallible>(refusal.clone())));
        let mut builder = hyper::server::conn::http1::Builder::new();
        let _ = timeout(
            OPEN_FOR,
            builder.keep_alive(false).serve_connection(TokioIo::new(stream), answer),
        )
        .await;
    }
    None
}

/// For the other ports. Returns the connection, unless it has ended or has spoken HTTP/2.
pub async fn refuse_grpc(
    mut stream: Stream,
    addresses: &Addresses,
    stopping: &mut watch::Receiver<bool>,
) -> Option<Stream> {
    let first = first_bytes(&mut stream, stopping).await;
    if first != HTTP_2 {
        return (!first.is_empty()).then_some(stream);
    }
    let message = format!(
        "This is an HTTP port of Steadfast, and not its gRPC port. {}",
        addresses.of_ports()
    );
    // SDKs retry UNAVAILABLE, and take UNIMPLEMENTED for the answer of an old server.
    let refusal = || tonic::Status::failed_precondition(message.clone()).into_http::<String>();
    let answer = service_fn(|_| std::future::ready(Ok::<_, Infallible>(refusal())));
    let mut builder = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    let served = builder.max_concurrent_streams(16).serve_connection(TokioIo::new(stream), answer);
    let _ = timeout(OPEN_FOR, served).await;
    None
}
