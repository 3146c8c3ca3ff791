//! Turns a request into a WebSocket, whose large messages count as used memory while they arrive.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::BoxFuture;
use futures_util::{SinkExt as _, StreamExt as _};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use rpc::connections::{Connection, Held, Sender};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

/// The library fills this buffer with zeros before each read.
const READ_BYTES: usize = 16 << 10;
/// The most that the server sends in one frame. The library copies each frame into a buffer, which never becomes smaller.
const FRAME_BYTES: usize = 16 << 10;
/// A message takes room in parts of this size. The first part of a known sender needs none, as for other small messages.
const PART_BYTES: usize = 80 << 10;
/// This many bytes of a stranger need no room.
const STRANGER_BYTES: usize = 16 << 10;
/// The header of a client's ping or pong.
const CONTROL_HEADER_BYTES: usize = 6;

pub(crate) struct Socket(WebSocketStream<Counted>);

impl Socket {
    /// No frame may be under way. A message may have `size_max` bytes.
    async fn over(
        io: TokioIo<Upgraded>,
        connection: Arc<Connection>,
        sender: Sender,
        size_max: usize,
    ) -> Self {
        let io = Counted { io, connection, sender, size_max, received: 0, parts: Vec::new() };
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BYTES)
            .max_message_size(Some(size_max))
            .max_frame_size(Some(size_max));
        Self(WebSocketStream::from_raw_socket(io, Role::Server, Some(config)).await)
    }

    /// The socket of a stranger who has become known, and whose messages may now have `size_max` bytes. No frame may be under way.
    pub(crate) async fn of_known(self, size_max: usize) -> Self {
        let Counted { io, connection, .. } = self.0.into_inner();
        Self::over(io, connection, Sender::Known, size_max).await
    }

    /// Fails with [`io::ErrorKind::OutOfMemory`] if the server has no room for a large message. It is safe to cancel.
    pub(crate) async fn next(&mut self) -> Option<Result<Message, Error>> {
        // The library would collect pongs without a limit for a client that does not read them.
        if let Err(error) = self.0.flush().await {
            return Some(Err(error));
        }
        let message = self.0.next().await?;
        let counted = self.0.get_mut();
        match &message {
            // They may come between the frames of a message.
            Ok(Message::Ping(bytes) | Message::Pong(bytes)) => {
                counted.received =
                    counted.received.saturating_sub(CONTROL_HEADER_BYTES + bytes.len());
            }
            _ => counted.received = 0,
        }
        Some(message)
    }

    /// Whether a large message is on its way. The client's pings wait behind it.
    pub(crate) fn is_receiving(&self) -> bool {
        self.0.get_ref().received > READ_BYTES
    }

    /// If it is cancelled, the socket can only be closed.
    pub(crate) async fn send(&mut self, message: Message) -> Result<(), Error> {
        if message.len() <= FRAME_BYTES {
            return self.0.send(message).await;
        }
        let mut kind = if message.is_text() { Data::Text } else { Data::Binary };
        let mut rest = message.into_data();
        while !rest.is_empty() {
            let part = rest.split_to(rest.len().min(FRAME_BYTES));
            let frame = Frame::message(part, OpCode::Data(kind), rest.is_empty());
            self.0.send(Message::Frame(frame)).await?;
            kind = Data::Continue;
        }
        Ok(())
    }

    pub(crate) async fn close(&mut self, frame: Option<CloseFrame>) -> Result<(), Error> {
        self.0.close(frame).await
    }
}

/// Takes room for the largest message so far: the library never makes its buffer smaller.
struct Counted {
    io: TokioIo<Upgraded>,
    connection: Arc<Connection>,
    sender: Sender,
    size_max: usize,
    /// The bytes of the message that is under way, with the headers of its frames.
    received: usize,
    parts: Vec<Held>,
}

impl AsyncRead for Counted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        // A message of empty frames never reaches its size limit.
        if self.received > 2 * (self.size_max + READ_BYTES) {
            return Poll::Ready(Err(io::ErrorKind::InvalidData.into()));
        }
        let free = match self.sender {
            Sender::Known => PART_BYTES,
            Sender::Stranger => STRANGER_BYTES,
        };
        while free + self.parts.len() * PART_BYTES < self.received {
            let part = self.connection.try_hold_part(PART_BYTES, self.sender);
            self.parts.push(part.ok_or(io::ErrorKind::OutOfMemory)?);
        }
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.io).poll_read(context, buffer))?;
        self.received += buffer.filled().len() - before;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Counted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

/// The extension of each request by which a route changes the protocol of its connection.
#[derive(Clone)]
pub(crate) struct Upgrade(pub mpsc::UnboundedSender<Protocol>);

pub(crate) type Protocol = Box<dyn FnOnce(Arc<Connection>) -> BoxFuture<'static, ()> + Send>;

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
pub(crate) fn accept<F>(
    mut request: Request,
    sender: Sender,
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
        let socket =
            Socket::over(TokioIo::new(upgraded), Arc::clone(&connection), sender, size_max);
        serve(socket.await, connection).await;
    });
    response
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
