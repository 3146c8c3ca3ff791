//! The stand-in's connections, and the frames of unary gRPC calls.

use std::convert::Infallible;
use std::future::ready;
use std::io::Read as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flate2::read::GzDecoder;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use tokio::net::{TcpListener, TcpStream};
use tonic::Status;
use tonic::body::Body;

use super::StandIn;

/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 0x16;
/// A flag for compression, and a length.
const PREFIX_BYTES: usize = 5;
const MESSAGE_BYTES_MAX: usize = 128 << 20;
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn serve(listener: TcpListener, stand_in: Arc<StandIn>) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => drop(tokio::spawn(serve_connection(stream, Arc::clone(&stand_in)))),
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// The errors of a connection show as a worker that does not poll or answer.
async fn serve_connection(stream: TcpStream, stand_in: Arc<StandIn>) {
    let mut first = [0];
    if stream.peek(&mut first).await.is_ok() && first == [TLS_HANDSHAKE] {
        return stand_in.seen.send_modify(|seen| seen.has_tls = true);
    }
    let _ = stream.set_nodelay(true);
    let service = service_fn(move |request| {
        let stand_in = Arc::clone(&stand_in);
        async move {
            Ok::<_, Infallible>(
                call(&stand_in, request).await.map_or_else(Status::into_http, response),
            )
        }
    });
    let mut server = http2::Builder::new(TokioExecutor::new());
    // A worker can have hundreds of open polls.
    let _ =
        server.max_concurrent_streams(None).serve_connection(TokioIo::new(stream), service).await;
}

async fn call(stand_in: &StandIn, request: Request<Incoming>) -> Result<Bytes, Status> {
    let (head, body) = request.into_parts();
    let (service, method) = head.uri.path().rsplit_once('/').unwrap_or_default();
    // The small SDK then makes plain calls in place of its stream.
    if !service.starts_with("/temporal.") && method != "Check" {
        return Err(Status::unimplemented("steadfast replay does not serve this"));
    }
    let client = head.headers.get("client-name").and_then(|name| name.to_str().ok());
    let frame =
        Limited::new(body, MESSAGE_BYTES_MAX).collect().await.map_err(Status::from_error)?;
    stand_in.answer(method, client.unwrap_or_default(), message(&frame.to_bytes())?).await
}

fn message(frame: &Bytes) -> Result<Bytes, Status> {
    match frame.split_at_checked(PREFIX_BYTES) {
        None => Err(Status::invalid_argument("the request has no message")),
        Some(([0, ..], _)) => Ok(frame.slice(PREFIX_BYTES..)),
        Some((_, compressed)) => {
            let mut message = Vec::new();
            GzDecoder::new(compressed).take(MESSAGE_BYTES_MAX as u64).read_to_end(&mut message)?;
            Ok(message.into())
        }
    }
}

fn response(message: Bytes) -> Response<Body> {
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX).to_be_bytes();
    let frame = Bytes::from([&[0][..], &length, &message].concat());
    let trailers = HeaderMap::from_iter([(Status::GRPC_STATUS, HeaderValue::from_static("0"))]);
    let mut response =
        Response::new(Body::new(Full::new(frame).with_trailers(ready(Some(Ok(trailers))))));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

pub(super) fn decode<M: Message + Default>(request: Bytes) -> Result<M, Status> {
    M::decode(request).map_err(|error| Status::invalid_argument(error.to_string()))
}

pub(super) fn encode(message: &impl Message) -> Result<Bytes, Status> {
    Ok(message.encode_to_vec().into())
}
