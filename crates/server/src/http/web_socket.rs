//! Turns a request into a WebSocket.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::BoxFuture;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use tokio::sync::mpsc;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};

use crate::connections::Connection;

/// The library fills this buffer with zeros before each read.
const READ_BYTES: usize = 16 << 10;

pub(super) type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// The extension of each request by which a route changes the protocol of its connection.
#[derive(Clone)]
pub(super) struct Upgrade(pub(super) mpsc::UnboundedSender<Protocol>);

pub(super) type Protocol = Box<dyn FnOnce(Arc<Connection>) -> BoxFuture<'static, ()> + Send>;

impl Upgrade {
    /// Runs `serve` after the answer, in the connection's own task. So the limits for connections still apply.
    fn then<F>(self, serve: impl FnOnce(Arc<Connection>) -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        // The connection may have ended.
        let _ = self.0.send(Box::new(|connection| Box::pin(serve(connection))));
    }
}

/// Answers a request for a WebSocket, and then runs `serve`. A message may have `size_max` bytes.
pub(super) fn accept<F>(
    mut request: Request,
    size_max: usize,
    serve: impl FnOnce(Socket, Arc<Connection>) -> F + Send + 'static,
) -> Response
where
    F: Future<Output = ()> + Send + 'static,
{
    let Some((response, upgrade)) =
        handshake(request.headers()).zip(request.extensions_mut().remove::<Upgrade>())
    else {
        let needed = [(header::SEC_WEBSOCKET_VERSION, "13")];
        return (StatusCode::UPGRADE_REQUIRED, needed, "This path is for WebSockets.\n")
            .into_response();
    };
    let upgraded = hyper::upgrade::on(&mut request);
    upgrade.then(move |connection| async move {
        // The client may have disconnected.
        let Ok(upgraded) = upgraded.await else { return };
        serve(over(TokioIo::new(upgraded), size_max).await, connection).await;
    });
    response
}

/// A socket on a connection that has no frame under way. A message may have `size_max` bytes.
pub(super) async fn over(connection: TokioIo<Upgraded>, size_max: usize) -> Socket {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .max_message_size(Some(size_max))
        .max_frame_size(Some(size_max));
    Socket::from_raw_socket(connection, Role::Server, Some(config)).await
}

/// The answer that RFC 6455 demands. The library's own would add a second library for cryptography.
fn handshake(headers: &HeaderMap) -> Option<Response> {
    const GUID: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    let is = |name, value: &[u8]| {
        headers.get(name).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(value))
    };
    let is_asked = is(header::UPGRADE, b"websocket") && is(header::SEC_WEBSOCKET_VERSION, b"13");
    let key = headers.get(header::SEC_WEBSOCKET_KEY).filter(|_| is_asked)?;
    let accept =
        STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, &[key.as_bytes(), GUID].concat()));
    let headers = [
        (header::CONNECTION, "upgrade"),
        (header::UPGRADE, "websocket"),
        (header::SEC_WEBSOCKET_ACCEPT, &accept),
    ];
    Some((StatusCode::SWITCHING_PROTOCOLS, headers).into_response())
}
