//! The socket of a worker that dials in (docs/reference/functions.md#connect).

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use access::{Role, Target};
use api::{About, CONNECT, Caller, Frontend};
use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use engine::events::functions::id_of_bits;
use node::outbound::functions::connect::wire::{Frame, Kind};
use node::outbound::functions::connect::{self, EXTEND_EVERY, Progress, Ready, wire};
use prost::Message as _;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::KeyPurpose;
use rpc::connections::{ClientConnection, Sender};
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use uuid::Uuid;

use super::client::{Answer, Body, Client, Refusal, presented, text};
use crate::web_socket;
use crate::web_socket::Socket;

const PROTOCOL: &str = "v0.connect.inngest.com";
const HEARTBEAT_EVERY: Duration = Duration::from_secs(5);
/// The TypeScript SDK connects again when two heartbeats have had no answer. That only helps if there may be another node.
const HEARTBEAT_IN_CLUSTER_EVERY: Duration = Duration::from_secs(1);
/// A worker that says nothing for this long is gone.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The server knows nothing of a socket until its first message.
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);
/// The limit for that message, in bytes. It has the settings of all functions.
const GREETING_MAX: usize = 1 << 20;
const APPS_MAX: usize = 100;
/// The server stops reading a socket while this many bytes of its replies wait for their commits.
const UNCONFIRMED_MAX: usize = 64 << 20;
/// A small reply counts as this many bytes, because its task needs memory, too.
const REPLY_BYTES_MIN: usize = 32 << 10;

fn protobuf(message: &impl prost::Message) -> Answer {
    Ok(([(header::CONTENT_TYPE, "application/protobuf")], message.encode_to_vec()).into_response())
}

/// The socket may reach another node, so the token is all that it needs there: the worker's own key, and its namespace.
pub(super) async fn start(client: Client, request: Request) -> Answer {
    let (head, _) = request.into_parts();
    let is_secure =
        client.frontend.tls.is_some() || text(&head.headers, "x-forwarded-proto") == "https";
    let host = [text(&head.headers, "x-forwarded-host"), text(&head.headers, "host")]
        .into_iter()
        .find(|host| !host.is_empty());
    protobuf(&wire::StartResponse {
        connection_id: id_of_bits(Uuid::now_v7()),
        gateway_endpoint: format!(
            "{}://{}/v0/connect",
            if is_secure { "wss" } else { "ws" },
            host.unwrap_or("localhost")
        ),
        gateway_group: "steadfast".to_owned(),
        session_token: format!("{}\n{}", presented(&head).1, client.namespace),
        sync_token: "none".to_owned(),
    })
}

pub(super) async fn flush(client: Client, Body(reply): Body) -> Answer {
    protobuf(&record(&client, reply).await?)
}

/// Takes a reply to the owner of its run. Returns the confirmation for the worker when the reply is on disk, or is no longer wanted.
async fn record(client: &Client, reply: Bytes) -> Result<wire::RequestId, Refusal> {
    let id = wire::RequestId::decode(reply.clone()).unwrap_or_default();
    let frontend = &client.frontend;
    // Without the namespace or the role, the call below fails. It must not extend a lease, either.
    let namespace = (frontend.namespaces.by_name(&client.namespace))
        .filter(|it| client.metadata.principal.has(Role::Worker, Target::Namespace(&it.namespace)))
        .map(|entry| entry.namespace.id);
    let tell = |progress| {
        if let Some(namespace) = namespace {
            frontend.node.functions.workers.heard(namespace, id.request_id.clone(), progress);
        }
    };
    let function_run_id = connect::run_of(&id.request_id).to_owned();
    let mut recording = pin!(client.call(|namespace| own::RespondConnectCallRequest {
        namespace,
        reply,
        function_run_id
    }));
    loop {
        // The worker no longer extends the lease, and a large reply may have to wait for its turn.
        tell(Progress::Working);
        if let Ok(recorded) = timeout(EXTEND_EVERY, &mut recording).await {
            recorded?;
            tell(Progress::Replied);
            return Ok(id.clone());
        }
    }
}

pub(super) async fn accept(
    State(frontend): State<Arc<Frontend>>,
    Extension(caller): Extension<Caller>,
    request: Request,
) -> Response {
    let mut response = web_socket::accept(
        request,
        Sender::Stranger,
        GREETING_MAX,
        move |mut socket, connection| async move {
            let _call = connection.call();
            let greeted = timeout(HANDSHAKE_MAX, greet(&frontend, caller, &mut socket)).await;
            let Ok(Some((client, greeting))) = greeted else { return };
            let client = Arc::new(client);
            // The worker now waits for an answer, so nothing is on its way.
            let mut socket = socket.of_known(rpc::frames::REPORT_RECEIVE_MAX).await;
            let served = serve(&client, greeting, &mut socket, connection.client()).await;
            let is_final = served.as_ref().is_err_and(|refusal| refusal.status.is_client_error());
            if let Err(Refusal { status, message }) = served {
                tracing::warn!(
                    namespace = client.namespace,
                    why = message,
                    "a worker of an app is refused"
                );
                send(
                    &mut socket,
                    Frame::of(
                        Kind::SyncFailed,
                        &wire::SystemError { code: status.as_str().to_owned(), message },
                    ),
                )
                .await;
            }
            // The worker may have disconnected.
            let _ = timeout(HANDSHAKE_MAX, socket.close((!is_final).then(come_back))).await;
        },
    );
    response
        .headers_mut()
        .insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(PROTOCOL));
    response
}

/// Go's SDK only connects again after a close with a reason that it knows.
fn come_back() -> CloseFrame {
    CloseFrame { code: CloseCode::Normal, reason: "connect_gateway_closing".into() }
}

/// `None` if the worker is gone.
async fn send(socket: &mut Socket, frame: Bytes) -> Option<()> {
    timeout(SILENCE_MAX, socket.send(Message::Binary(frame))).await.ok()?.ok()
}

/// `None` if the worker is gone, or sends something else.
async fn receive(socket: &mut Socket) -> Option<Frame> {
    loop {
        match socket.next().await?.ok()? {
            Message::Binary(bytes) => return Frame::decode(bytes).ok(),
            Message::Ping(_) | Message::Pong(_) => {}
            _ => return None,
        }
    }
}

async fn greet(
    frontend: &Arc<Frontend>,
    caller: Caller,
    socket: &mut Socket,
) -> Option<(Client, Bytes)> {
    // A frame with nothing but defaults would be empty.
    send(socket, Bytes::from_static(&[8, Kind::Hello as u8])).await?;
    let first = receive(socket).await.filter(|frame| frame.kind == Kind::WorkerConnect as i32)?;
    let tokens = wire::WorkerCredential::decode(first.payload.clone()).ok()?.tokens?;
    let (key, namespace) = tokens.session_token.split_once('\n')?;
    Some((
        Client::identify(frontend, caller, HeaderMap::new(), (KeyPurpose::Signing, key), namespace)
            .await,
        first.payload,
    ))
}

/// Registers the worker's apps, and then passes calls and replies on until one side ends.
///
/// # Errors
/// An app is refused.
async fn serve(
    client: &Arc<Client>,
    greeting: Bytes,
    socket: &mut Socket,
    connection: &ClientConnection,
) -> Result<(), Refusal> {
    // Any call refuses a stranger.
    client.call(|namespace| own::ListEventRulesRequest { namespace }).await?;
    let worker = wire::WorkerConnect::decode(greeting).map_err(Refusal::invalid)?;
    if !(1..=APPS_MAX).contains(&worker.apps.len()) {
        return Err(Refusal::invalid(format!("a worker must have from 1 to {APPS_MAX} apps")));
    }
    for app in &worker.apps {
        let app = Some(own::App {
            name: app.name.clone(),
            version: app.version.clone(),
            sdk: format!("{}:{}", worker.sdk_language, worker.sdk_version),
            functions_json: String::from_utf8_lossy(&app.functions).into_owned(),
            ..own::App::default()
        });
        client.call(|namespace| own::RegisterAppRequest { namespace, app }).await?;
    }
    exchange(client, &worker, socket, connection).await;
    Ok(())
}

/// Returns when the worker should connect again. One that is not ready may be shutting down, so it stays. So does each worker while
/// the database is away for all nodes, because the Python SDK ends if it finds no node for 20 seconds. The caller asks again each second.
async fn is_to_move(frontend: &Frontend, connection: &ClientConnection, ready: Option<&Ready<'_>>) {
    connection.retired().await;
    let may_find_node = (frontend.node.peers.as_ref())
        .is_some_and(|peers| peers.membership.holds_lease() || peers.is_isolated());
    match ready.filter(|_| may_find_node) {
        Some(ready) => ready.end_when_idle().await,
        None => std::future::pending().await,
    }
}

/// Tells the worker how often to report.
fn intervals(heartbeat_every: Duration) -> Bytes {
    let seconds = |span: Duration| format!("{}s", span.as_secs());
    let intervals = wire::ConnectionReady {
        heartbeat_interval: seconds(heartbeat_every),
        extend_lease_interval: seconds(EXTEND_EVERY),
    };
    Frame::of(Kind::ConnectionReady, &intervals)
}

async fn exchange(
    client: &Arc<Client>,
    worker: &wire::WorkerConnect,
    socket: &mut Socket,
    connection: &ClientConnection,
) -> Option<()> {
    let (frontend, functions) = (&client.frontend, &client.frontend.node.functions);
    let namespace = Arc::clone(&frontend.namespaces.by_name(&client.namespace)?.namespace);
    let (frames, mut outgoing) = mpsc::unbounded_channel();
    let become_ready = || {
        let ready = functions.workers.add(
            namespace.id,
            worker.apps.iter().flat_map(wire::AppConfiguration::function_ids).collect(),
            worker.calls_max.try_into().unwrap_or(0),
            frames.clone(),
        );
        worker.apps.iter().for_each(|app| functions.outages.end_all(namespace.id, &app.name));
        ready
    };
    let heartbeat_every =
        if frontend.node.peers.is_some() { HEARTBEAT_IN_CLUSTER_EVERY } else { HEARTBEAT_EVERY };
    send(socket, intervals(heartbeat_every)).await?;
    let mut ticks = interval(heartbeat_every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut ready = (!worker.says_when_ready).then(become_ready);
    let unconfirmed = Arc::new(Semaphore::new(UNCONFIRMED_MAX));
    let has_failed = Arc::new(Notify::new());
    let (mut stopping, mut heard) = (frontend.stopping.clone(), Instant::now());
    loop {
        let may_work = || {
            let mut metadata = client.metadata.of_caller();
            frontend.update_principal(&mut metadata);
            let target = Target::Namespace(&namespace);
            frontend.authorize(&metadata, CONNECT, target, &About::Nothing).is_ok()
        };
        let frame = tokio::select! {
            biased;
            () = async { drop(stopping.wait_for(|stopping| *stopping).await) } => return send(socket, Frame::of(Kind::Closing, &())).await,
            frame = receive(socket) => frame.filter(|_| may_work())?,
            Some(frame) = outgoing.recv() => {
                send(socket, may_work().then_some(frame)?).await?;
                continue;
            }
            () = is_to_move(frontend, connection, ready.as_ref()) => return send(socket, Frame::of(Kind::Closing, &())).await,
            // The worker's heartbeats wait behind a large reply.
            _ = ticks.tick() => {
                if socket.is_receiving() {
                    send(socket, Frame::of(Kind::Heartbeat, &())).await?;
                }
                continue;
            }
            // The SDKs send their unconfirmed replies again only when they connect or close.
            () = has_failed.notified() => return None,
            () = sleep_until(heard + SILENCE_MAX) => return None,
        };
        heard = Instant::now();
        let id = || wire::RequestId::decode(frame.payload.clone()).unwrap_or_default();
        match Kind::try_from(frame.kind) {
            Ok(Kind::WorkerReady) => ready = ready.or_else(|| Some(become_ready())),
            Ok(Kind::WorkerPause) => ready = None,
            Ok(Kind::WorkerHeartbeat) => send(socket, Frame::of(Kind::Heartbeat, &())).await?,
            Ok(Kind::RequestAck) => {
                functions.workers.heard(namespace.id, id().request_id, Progress::Working);
            }
            Ok(Kind::ExtendLease) => {
                let request_id = id().request_id;
                functions.workers.heard(namespace.id, request_id.clone(), Progress::Working);
                send(
                    socket,
                    Frame::of(
                        Kind::ExtendLeaseAck,
                        &wire::ExtendLeaseAck {
                            new_lease_id: Some(request_id.clone()),
                            request_id,
                        },
                    ),
                )
                .await?;
            }
            Ok(Kind::Reply) => {
                let bytes =
                    frame.payload.len().clamp(REPLY_BYTES_MIN, UNCONFIRMED_MAX).try_into().ok()?;
                let permit = Arc::clone(&unconfirmed).acquire_many_owned(bytes).await.ok()?;
                let (client, frames, has_failed) =
                    (Arc::clone(client), frames.clone(), Arc::clone(&has_failed));
                // The reply also counts if the socket closes now.
                tokio::spawn(async move {
                    match record(&client, frame.payload).await {
                        Ok(id) => drop(frames.send(Frame::of(Kind::ReplyAck, &id))),
                        Err(Refusal { message, .. }) => {
                            tracing::warn!(
                                namespace = client.namespace,
                                why = message,
                                "the reply of a worker was not recorded"
                            );
                            has_failed.notify_one();
                        }
                    }
                    drop(permit);
                });
            }
            _ => {}
        }
    }
}
