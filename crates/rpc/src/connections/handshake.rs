//! The TLS handshake of a new connection. It is limited in time, in bytes and in its share of the cores, and its connection
//! counts like any other from the start.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use base::sync::{Mutex, lock};
use futures_util::future::BoxFuture;
use jiff::Timestamp;
use rustls::server::Acceptor;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use tokio_rustls::LazyConfigAcceptor;

use super::retirement::{ClientConnection, Encryption};
use super::socket::{Metered, Socket};
use net::tls::{Chain, Tls, TlsPort, first_to_end};

const HANDSHAKE_TIME: Duration = Duration::from_secs(10);
/// In bytes. A client with a chain of three large certificates sends about 8 KB, and its first request may follow at once.
const HANDSHAKE_MAX: usize = 32 << 10;
/// A port warns of a failed handshake at most this often. The others are in the debug log.
const WARN_EVERY: Duration = Duration::from_secs(10);

/// The first byte of a TLS handshake.
const HANDSHAKE_RECORD: u8 = 22;
const NEEDS_TLS: &str = "this port needs TLS, but the client sent plain text";

/// The handshakes of one port.
pub(super) struct Handshakes {
    tls: Arc<Tls>,
    port: TlsPort,
    turns: Semaphore,
    warned_at: Mutex<Option<Instant>>,
}

impl Handshakes {
    pub(super) fn new(tls: Arc<Tls>, port: TlsPort) -> Self {
        Self { tls, port, turns: Semaphore::new(1), warned_at: Mutex::default() }
    }

    /// Returns the encrypted socket, and tells `client` what the handshake has shown. `None` if the handshake fails.
    pub(super) async fn accept(
        &self,
        socket: TcpStream,
        peer: SocketAddr,
        client: &ClientConnection,
    ) -> Option<Socket> {
        let shaken = timeout(HANDSHAKE_TIME, self.shake(socket, peer, client)).await;
        match shaken.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())) {
            Ok(socket) => return socket,
            Err(error) => match error.kind() {
                ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::Other => {
                    self.warn(peer, &error);
                }
                // Probes connect and leave.
                _ => tracing::debug!(%peer, %error, "a TLS handshake was not finished"),
            },
        }
        None
    }

    fn shake<'a>(
        &'a self,
        socket: TcpStream,
        peer: SocketAddr,
        client: &'a ClientConnection,
    ) -> BoxFuture<'a, io::Result<Option<Socket>>> {
        Box::pin(async move {
            let mut first = [0];
            if socket.peek(&mut first).await? == 1 && first != [HANDSHAKE_RECORD] {
                self.warn(peer, &NEEDS_TLS);
                return close(socket, &plain_answer(self.port)).await.map(|()| None);
            }
            let socket = Metered { socket, left: Some(HANDSHAKE_MAX) };
            let hello = LazyConfigAcceptor::new(Acceptor::default(), socket).await?;
            let answering = async {
                // In the first turn, because the settings may change during the wait for it.
                let ((config, client_cas), began) = (self.tls.config(self.port), Timestamp::now());
                (hello.into_stream(config).into_fallible().await, client_cas, began)
            };
            let (answered, client_cas, began) = self.in_turns(answering).await;
            let mut stream = match answered {
                Ok(stream) => stream,
                Err((error, _)) if error.kind() != ErrorKind::InvalidData => return Err(error),
                Err((error, metered)) => {
                    self.warn(peer, &error);
                    return close(metered.socket, &[]).await.map(|()| None);
                }
            };
            let (metered, session) = stream.get_mut();
            metered.left = None;
            let chain =
                session.peer_certificates().and_then(|shown| Chain::new(shown, &client_cas));
            if chain.is_some() && first_to_end(&client_cas, began).is_none() {
                return Err(io::Error::other("all client CAs have expired"));
            }
            client.encrypt(Encryption {
                certificate_name: chain.as_ref().and_then(Chain::client_name).map(Arc::from),
                certificate_end: chain.as_ref().and_then(|chain| chain.end(began)),
                lacks_certificate: chain.is_none() && self.tls.requires_certificate(self.port),
            });
            Ok(Some(Socket::Tls(Box::new(stream))))
        })
    }

    /// Each step of a handshake may cost the server milliseconds, and the client nothing. So the steps take turns, and calls run
    /// between two turns. A handshake that waits for its client holds no turn.
    async fn in_turns<F: Future>(&self, handshake: F) -> F::Output {
        let mut handshake = pin!(handshake);
        loop {
            let turn = self.turns.acquire().await;
            // Yield before the step. After it, the yield could swallow the socket's wake-up, which `until_woken` needs.
            tokio::task::yield_now().await;
            let step = poll_fn(|context| Poll::Ready(handshake.as_mut().poll(context))).await;
            drop(turn);
            match step {
                Poll::Ready(output) => return output,
                Poll::Pending => until_woken().await,
            }
        }
    }

    fn warn(&self, peer: SocketAddr, why: &dyn std::fmt::Display) {
        let mut warned_at = lock(&self.warned_at);
        if warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            *warned_at = Some(Instant::now());
            tracing::warn!(port = ?self.port, %peer, "a TLS handshake failed: {why}");
        } else {
            tracing::debug!(port = ?self.port, %peer, "a TLS handshake failed: {why}");
        }
    }
}

async fn until_woken() {
    let mut is_woken = false;
    poll_fn(
        |_| if std::mem::replace(&mut is_woken, true) { Poll::Ready(()) } else { Poll::Pending },
    )
    .await;
}

/// Sends the last bytes, and reads what the client has sent. A socket that closes with unread bytes is reset, and the
/// client would not learn why.
async fn close(mut socket: TcpStream, last: &[u8]) -> io::Result<()> {
    socket.write_all(last).await?;
    socket.shutdown().await?;
    let mut rest = socket.take(HANDSHAKE_MAX as u64);
    tokio::io::copy(&mut rest, &mut tokio::io::sink()).await.map(drop)
}

/// Tells a client without TLS what is wrong, in the protocol of the port.
fn plain_answer(port: TlsPort) -> Vec<u8> {
    if port != TlsPort::Grpc {
        let text = format!("{NEEDS_TLS}; use https://\n");
        let head = "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-type: text/plain";
        return format!("{head}\r\ncontent-length: {}\r\n\r\n{text}", text.len()).into_bytes();
    }
    // HTTP/2: empty settings, and then GOAWAY with no stream, PROTOCOL_ERROR and a text, which some clients show.
    let settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    let go_away = [0, 0, 8 + NEEDS_TLS.len() as u8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];
    [&settings[..], &go_away, NEEDS_TLS.as_bytes()].concat()
}
