//! The transport between processes: HTTP/2 with mutual TLS, and one connection from each node to each other one.

use std::collections::{BTreeMap, VecDeque};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use bytes::Bytes;
use clock::wall_time;
use engine::values::level;
use futures_util::future::BoxFuture;
use http::{Method, Request, Response, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http2::SendRequest;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use prost::Message;
use rustls::pki_types::ServerName;
use store::{Member, Membership};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use uuid::Uuid;

use super::keys::Key;
use super::transport::{PeerHandler, Transport, TransportError};
pub use crate::schemas::membership::Contact;

/// The time for a connection and its handshake.
const CONNECT_TIME: Duration = Duration::from_secs(3);
/// How many connections may be open whose key is not checked yet. A further one ends the oldest.
const STRANGERS_MAX: usize = 64;
/// Strangers can make a node read the members only this often.
const REFRESH_FOR_STRANGERS_EVERY: Duration = Duration::from_millis(250);
const PING_EVERY: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// Each forwarded long poll has a stream. The node that has got it from its client has applied the limits.
const STREAMS_MAX: u32 = 1 << 20;
const STREAM_WINDOW: u32 = 4 << 20;
const CONNECTION_WINDOW: u32 = 64 << 20;

/// One of the [`Contact::settings`]. Only a node with access control has it.
pub const AUTH: &str = "--auth";

impl Contact {
    /// Whether the member can own shards, and has a lower level.
    pub fn is_below(&self, level: u32) -> bool {
        !self.address.is_empty() && self.level < level
    }

    /// Empty for a member that takes no requests, such as an import.
    pub fn of(member: &Member) -> Self {
        Self::decode(member.contact.clone()).unwrap_or_default()
    }
}

/// The cluster port of a node that has not joined yet.
pub struct Endpoint {
    listener: TcpListener,
    address: String,
    key: Key,
    acceptor: TlsAcceptor,
}

impl Endpoint {
    /// `address` is the `HOST:PORT` under which other nodes reach the listener.
    ///
    /// # Errors
    /// No key can be made.
    pub fn new(listener: TcpListener, address: String) -> Result<Self, rustls::Error> {
        let key = Key::generate()?;
        Ok(Self { listener, address, acceptor: Arc::new(key.server_config()?).into(), key })
    }

    /// For [`Member::contact`].
    pub fn contact(&self, settings: BTreeMap<String, String>) -> Bytes {
        let (address, key) = (self.address.clone(), self.key.public.clone());
        Contact {
            address,
            key,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started: Some(wall_time().0),
            settings,
            level: level::OWN,
        }
        .encode_to_vec()
        .into()
    }

    pub fn into_transport(self, membership: Arc<dyn Membership>) -> Arc<dyn Transport> {
        let refresh_at = tokio::sync::Mutex::new(Instant::now());
        Arc::new(Network(Arc::new(Shared {
            endpoint: self,
            membership,
            connections: Mutex::default(),
            refresh_at,
        })))
    }
}

struct Network(Arc<Shared>);

struct Shared {
    endpoint: Endpoint,
    membership: Arc<dyn Membership>,
    connections: Mutex<BTreeMap<Uuid, Arc<Connection>>>,
    /// When a stranger may next cause a refresh of the members.
    refresh_at: tokio::sync::Mutex<Instant>,
}

/// The open connection to a peer, or when and why the last attempt failed. Its lock is held while a request connects.
type Connection = tokio::sync::Mutex<Option<Result<Sender, (Instant, ConnectError)>>>;
type Sender = SendRequest<Full<Bytes>>;

/// Why there is no connection to a peer.
#[derive(Debug, Clone, thiserror::Error)]
enum ConnectError {
    #[error("{address}: {cause}")]
    Failed { address: String, cause: Arc<dyn std::error::Error + Send + Sync> },
    #[error("{address} does not answer")]
    TimedOut { address: String },
}

impl Transport for Network {
    fn send(
        &self,
        to: &Member,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let (shared, id, contact) = (Arc::clone(&self.0), to.id, to.contact.clone());
        Box::pin(async move {
            let sender = shared.sender(id, contact).await;
            let mut sender =
                sender.map_err(|error| TransportError::Unreachable(error.to_string()))?;
            let mut request = Request::new(Full::new(request));
            (*request.method_mut(), *request.uri_mut()) =
                (Method::POST, Uri::from_static("https://peer/"));
            let broken = |error: hyper::Error| TransportError::Broken(error.to_string());
            match sender.try_send_request(request).await {
                Ok(response) => {
                    Ok(response.into_body().collect().await.map_err(broken)?.to_bytes())
                }
                Err(error) if error.message().is_some() => {
                    Err(TransportError::Unreachable(error.into_error().to_string()))
                }
                Err(error) => Err(broken(error.into_error())),
            }
        })
    }

    fn serve(&self, handler: PeerHandler) -> BoxFuture<'static, ()> {
        let shared = Arc::clone(&self.0);
        Box::pin(async move {
            let (mut connections, mut strangers) = (JoinSet::new(), VecDeque::new());
            loop {
                let Ok((stream, _)) = shared.endpoint.listener.accept().await else {
                    // The process may be out of file descriptors.
                    sleep(Duration::from_millis(100)).await;
                    continue;
                };
                while connections.try_join_next().is_some() {}
                strangers.retain(|place: &oneshot::Sender<()>| !place.is_closed());
                strangers.drain(..(strangers.len() + 1).saturating_sub(STRANGERS_MAX));
                let (place, displaced) = oneshot::channel();
                strangers.push_back(place);
                let (shared, handler) = (Arc::clone(&shared), Arc::clone(&handler));
                connections.spawn(async move {
                    let admitted = tokio::select! {
                        biased;
                        admitted = timeout(CONNECT_TIME, shared.admit(stream)) => admitted.ok().flatten(),
                        _ = displaced => None,
                    };
                    if let Some((stream, key)) = admitted {
                        shared.serve_member(stream, &key, handler).await;
                    }
                });
            }
        })
    }
}

impl Shared {
    async fn sender(&self, peer: Uuid, contact: Bytes) -> Result<Sender, ConnectError> {
        let asked = Instant::now();
        let connection = Arc::clone(lock(&self.connections).entry(peer).or_default());
        let mut connection = connection.lock().await;
        match &*connection {
            Some(Ok(sender)) if !sender.is_closed() => return Ok(sender.clone()),
            // All requests that have waited for an attempt share its failure.
            Some(Err((failed, why))) if asked < *failed => return Err(why.clone()),
            _ => {}
        }
        let view = self.membership.views().borrow().clone();
        lock(&self.connections).retain(|id, _| view.member(*id).is_some());
        let Contact { address, key, .. } = Contact::decode(contact).unwrap_or_default();
        let connected = timeout(CONNECT_TIME, self.connect(&address, key)).await;
        let connected = match connected {
            Ok(connected) => {
                connected.map_err(|error| ConnectError::Failed { address, cause: error.into() })
            }
            Err(_) => Err(ConnectError::TimedOut { address }),
        };
        *connection = Some(connected.clone().map_err(|why| (Instant::now(), why)));
        connected
    }

    async fn connect(
        &self,
        address: &str,
        key: Bytes,
    ) -> Result<Sender, Box<dyn std::error::Error + Send + Sync>> {
        let connector = TlsConnector::from(Arc::new(self.endpoint.key.client_config(key)?));
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        // The key says who the peer is, so its name does not matter.
        let stream = connector.connect(ServerName::from(Ipv4Addr::UNSPECIFIED), stream).await?;
        let (sender, connection) = hyper::client::conn::http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .initial_max_send_streams(STREAMS_MAX as usize)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .keep_alive_interval(PING_EVERY)
            .keep_alive_timeout(PING_TIMEOUT)
            .handshake(TokioIo::new(stream))
            .await?;
        tokio::spawn(connection);
        Ok(sender)
    }

    /// The connection and the client's key, if the client is a member.
    async fn admit(&self, stream: TcpStream) -> Option<(TlsStream<TcpStream>, Bytes)> {
        stream.set_nodelay(true).ok()?;
        let stream = self.endpoint.acceptor.accept(stream).await.ok()?;
        let key = Bytes::copy_from_slice(stream.get_ref().1.peer_certificates()?.first()?);
        let (came, is_member) = (Instant::now(), || self.is_member(&key));
        // It may have just joined.
        if !is_member() {
            let mut refresh_at = self.refresh_at.lock().await;
            if *refresh_at < came + REFRESH_FOR_STRANGERS_EVERY {
                sleep_until(*refresh_at).await;
                *refresh_at = Instant::now() + REFRESH_FOR_STRANGERS_EVERY;
                self.membership.heartbeat().await.ok()?;
            }
        }
        is_member().then_some((stream, key))
    }

    fn is_member(&self, key: &[u8]) -> bool {
        self.membership.views().borrow().members.iter().any(|member| Contact::of(member).key == key)
    }

    /// Serves a connection until it ends, or its node is gone.
    async fn serve_member(&self, stream: TlsStream<TcpStream>, key: &[u8], handler: PeerHandler) {
        let service = hyper::service::service_fn(move |request: Request<Incoming>| {
            let handler = Arc::clone(&handler);
            async move {
                let request = request.into_body().collect().await?.to_bytes();
                Ok::<_, hyper::Error>(Response::new(Full::new(handler(request).await)))
            }
        });
        let serving = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .auto_date_header(false)
            .max_concurrent_streams(STREAMS_MAX)
            .max_pending_accept_reset_streams(STREAMS_MAX as usize)
            .max_local_error_reset_streams(None)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .keep_alive_interval(PING_EVERY)
            .keep_alive_timeout(PING_TIMEOUT)
            .serve_connection(TokioIo::new(stream), service);
        let gone = async {
            let mut views = self.membership.views();
            while self.is_member(key) && views.changed().await.is_ok() {}
        };
        tokio::select! {
            biased;
            () = gone => {}
            // The peer notices an error, too, and connects again.
            _ = serving => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use store::{StoreFuture, View};
    use tokio::sync::watch;

    use super::*;

    /// All nodes see the same members.
    struct Members(watch::Sender<Arc<View>>);

    impl Membership for Members {
        fn id(&self) -> Uuid {
            Uuid::nil()
        }

        fn is_promised(&self) -> bool {
            true
        }

        fn views(&self) -> watch::Receiver<Arc<View>> {
            self.0.subscribe()
        }

        fn look(&self) -> StoreFuture<()> {
            Box::pin(async { Ok(()) })
        }

        fn fence(&self, member: Uuid, _: u64) -> StoreFuture<()> {
            self.0.send_modify(|view| Arc::make_mut(view).members.retain(|it| it.id != member));
            self.look()
        }

        fn hand_over(&self, _: Vec<u32>, _: Uuid) -> StoreFuture<()> {
            self.look()
        }
    }

    /// A node that answers each request with its bytes.
    async fn join(members: &Arc<Members>) -> (Member, Arc<dyn Transport>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let endpoint = Endpoint::new(listener, address).unwrap();
        let id = Uuid::from_u128(members.0.borrow().members.len() as u128);
        let member = Member {
            id,
            name: String::new(),
            contact: endpoint.contact(BTreeMap::new()),
            commits: 0,
            promise_end: Instant::now(),
        };
        members.0.send_modify(|view| Arc::make_mut(view).members.push(member.clone()));
        let transport = endpoint.into_transport(members.clone());
        tokio::spawn(transport.serve(Arc::new(|request| Box::pin(async { request }))));
        (member, transport)
    }

    fn cluster() -> Arc<Members> {
        Arc::new(Members(watch::Sender::default()))
    }

    #[tokio::test]
    async fn only_members_are_served() {
        let members = cluster();
        let ((server, _), (client, transport)) = (join(&members).await, join(&members).await);
        assert_eq!(transport.send(&server, "hello".into()).await.unwrap(), "hello");
        let (_, stranger) = join(&cluster()).await;
        stranger.send(&server, "hello".into()).await.unwrap_err();
        members.fence(client.id, 0).await.unwrap();
        tokio::task::yield_now().await;
        transport.send(&server, "hello".into()).await.unwrap_err();
    }

    #[tokio::test]
    async fn a_request_goes_only_to_the_holder_of_the_key() {
        let members = cluster();
        let ((server, _), (client, transport)) = (join(&members).await, join(&members).await);
        let contact = Contact { key: Contact::of(&client).key, ..Contact::of(&server) };
        let earlier = Member { contact: contact.encode_to_vec().into(), ..server };
        let sent = transport.send(&earlier, "secret".into()).await;
        assert!(matches!(sent, Err(TransportError::Unreachable(_))), "{sent:?}");
    }

    #[tokio::test]
    async fn silent_strangers_do_not_keep_members_out() {
        let members = cluster();
        let ((server, _), (_, transport)) = (join(&members).await, join(&members).await);
        let mut strangers = Vec::new();
        for _ in 0..2 * STRANGERS_MAX {
            strangers.push(TcpStream::connect(Contact::of(&server).address).await.unwrap());
        }
        assert_eq!(transport.send(&server, "hello".into()).await.unwrap(), "hello");
    }
}
