//! The loop behind each port: it accepts connections until the server stops, and serves each in a task of its own.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use socket2::SockRef;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

use super::handshake::Handshakes;
use super::socket::Socket;
use super::{Connections, Port, Stream};
use net::tls::{Tls, TlsPort};

/// How long calls may continue when the server stops.
pub const STOP_GRACE: Duration = Duration::from_secs(5);
/// How many bytes of an HTTP/1 answer the system buffers before the client reads them. The default is about 4 MB. To
/// copy so much for thousands of clients that read nothing would delay all others for seconds.
const HTTP_SEND_BUFFER: usize = 128 << 10;

/// An open port, with TLS or without.
pub struct Listener {
    socket: TcpListener,
    handshakes: Option<Arc<Handshakes>>,
}

impl Listener {
    pub fn new(socket: TcpListener, port: TlsPort, tls: Option<&Arc<Tls>>) -> Self {
        let handshakes = tls.map(|tls| Arc::new(Handshakes::new(Arc::clone(tls), port)));
        Self { socket, handshakes }
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}

/// Accepts connections until `stopping` becomes true. Then waits for the open ones, but at most [`STOP_GRACE`]. `serve`
/// ends with its connection.
pub async fn accept<S, F>(
    listener: Listener,
    port: Port,
    connections: Arc<Connections>,
    mut stopping: watch::Receiver<bool>,
    serve: S,
) where
    S: Fn(Stream) -> F + Send + Sync + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    // Closed when the last connection's task has dropped its sender.
    let (alive, mut all_gone) = mpsc::channel::<()>(1);
    let serve = Arc::new(serve);
    loop {
        let accepted = tokio::select! {
            accepted = listener.socket.accept() => accepted,
            _ = stopping.wait_for(|stopping| *stopping) => break,
        };
        match accepted {
            Ok((stream, peer)) => {
                // Answers are small, and clients need them at once.
                let _ = stream.set_nodelay(true);
                if port == Port::Http {
                    let _ = SockRef::from(&stream).set_send_buffer_size(HTTP_SEND_BUFFER);
                }
                let guard = connections.open(port);
                let (serve, handshakes) = (Arc::clone(&serve), listener.handshakes.clone());
                let (alive, mut stopping) = (alive.clone(), stopping.clone());
                tokio::spawn(async move {
                    let connection = guard.connection();
                    let served = async {
                        let socket = match &handshakes {
                            None => Some(Socket::Plain(stream)),
                            // Boxed, so that a connection does not keep the memory of its handshake.
                            Some(tls) => tokio::select! {
                                socket = Box::pin(tls.accept(stream, peer, connection.client())) => socket,
                                _ = stopping.wait_for(|stopping| *stopping) => None,
                            },
                        };
                        if let Some(socket) = socket {
                            tokio::select! {
                                () = serve(Stream::new(socket, peer, connection.clone())) => {}
                                () = connection.client().certificate_expired() => {}
                            }
                        }
                    };
                    tokio::select! {
                        () = served => {}
                        () = connection.closed() => {}
                    }
                    drop((guard, alive));
                });
            }
            Err(error) => {
                // Most likely there are no free file descriptors. Connections that end will free some.
                tracing::warn!(%error, "a connection could not be accepted");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
    drop((listener, alive));
    let _ = tokio::time::timeout(STOP_GRACE, all_gone.recv()).await;
}
