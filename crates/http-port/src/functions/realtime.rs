//! Publishes to channels, and serves their subscribers (docs/reference/functions.md#realtime).

use std::sync::Arc;
use std::time::Duration;

use api::{Caller, Frontend, Metadata};
use axum::Extension;
use axum::extract::{FromRequest as _, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use clock::wall_time;
use engine::events::functions::json::quoted;
use futures_util::StreamExt as _;
use node::outbound::functions::realtime::Subscription;
use proto::steadfast::api::v1 as own;
use rpc::connections::{Connection, Sender};
use rpc::error::WireError;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;
use subtle::ConstantTimeEq as _;
use telemetry::audit::{Event, action};
use tokio::time::{interval, timeout};
use tokio_tungstenite::tungstenite::Message;
use uuid::Uuid;

use super::client::{Answer, Body, Client, Refusal, json, query, text};
use super::rest::date;
use crate::web_socket;
use crate::web_socket::Socket;

pub(super) const PUBLISH_PATH: &str = "/v1/realtime/publish";
/// How long a token opens a subscription.
const TOKEN_TIME: Duration = Duration::from_secs(60);
const TOPICS_MAX: usize = 100;
const MESSAGE_MAX: usize = 1 << 20;
/// A language model may think for minutes before its next word.
const STREAM_SILENCE_MAX: Duration = Duration::from_secs(300);
const PING_EVERY: Duration = Duration::from_secs(20);

/// What a subscriber may read.
#[derive(Serialize, Deserialize)]
struct Token {
    namespace: String,
    topics: Vec<Topic>,
    /// In nanoseconds since the epoch.
    expires: i64,
}

#[derive(Serialize, Deserialize)]
struct Topic {
    channel: String,
    name: String,
}

/// Empty without access control: then everybody can get a token.
pub(super) fn signature(frontend: &Frontend, content: &str) -> String {
    frontend
        .access
        .callback_tokens()
        .map(|tokens| tokens.of_subscription(content))
        .unwrap_or_default()
}

pub(super) async fn token(client: Client, body: Body) -> Answer {
    let topics: Vec<Topic> = body.parse()?;
    if !(1..=TOPICS_MAX).contains(&topics.len()) {
        return Err(Refusal::invalid(format!("a token needs from 1 to {TOPICS_MAX} topics")));
    }
    // Who may read the namespace may read its channels.
    client.call(|namespace| own::ListEventRulesRequest { namespace }).await?;
    // The token works on all nodes, but a node without its database may have missed a revocation.
    if let Some(peers) = &client.frontend.node.peers {
        peers.confirm().await.map_err(WireError::from)?;
    }
    let token = Token {
        namespace: client.namespace_id().unwrap_or_default().to_string(),
        topics,
        expires: wall_time().after(TOKEN_TIME).0,
    };
    let content = URL_SAFE_NO_PAD.encode(serde_json::to_vec(&token).map_err(WireError::internal)?);
    json(&json!({ "jwt": format!("{content}.{}", signature(&client.frontend, &content)) }))
}

fn read_token(frontend: &Frontend, text: &str) -> Option<Token> {
    let (content, _) = text.split_once('.').filter(|(content, given)| {
        signature(frontend, content).as_bytes().ct_eq(given.as_bytes()).into()
    })?;
    let token: Token = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(content).ok()?).ok()?;
    (wall_time().0 < token.expires && token.topics.len() <= TOPICS_MAX).then_some(token)
}

pub(super) async fn accept(
    State(frontend): State<Arc<Frontend>>,
    Extension(caller): Extension<Caller>,
    request: Request,
) -> Answer {
    let token = query(request.uri().query())
        .get("token")
        .and_then(|given| read_token(&frontend, given.first()?));
    let Some(token) = token else {
        let message = "the token is not valid, or has expired".to_owned();
        if frontend.access.is_on() {
            let event = Metadata::of(caller).audit_event(action::SUBSCRIBE_REALTIME);
            frontend.audit_refusal(Event { detail: message.clone(), ..event }, false);
        }
        return Err(Refusal { status: StatusCode::UNAUTHORIZED, message });
    };
    // Before the answer, because the subscriber may publish as soon as it has that.
    let namespace = token.namespace.parse().unwrap_or_default();
    let subscription = frontend.node.functions.realtime.subscribe(
        token.topics.into_iter().map(|topic| (namespace, topic.channel, topic.name)).collect(),
    );
    Ok(web_socket::accept(request, Sender::Known, 4 << 10, move |socket, connection| async move {
        let _call = connection.call();
        deliver(&frontend, &connection, subscription, socket).await;
    }))
}

async fn deliver(
    frontend: &Frontend,
    connection: &Arc<Connection>,
    mut subscription: Subscription,
    mut socket: Socket,
) -> Option<()> {
    let (mut stopping, mut pings) = (frontend.stopping.clone(), interval(PING_EVERY));
    loop {
        let message = tokio::select! {
            biased;
            () = async { drop(stopping.wait_for(|stopping| *stopping).await) } => Message::Close(None),
            text = subscription.next() => text.map_or(Message::Close(None), Message::text),
            _ = pings.tick() => Message::Ping(Default::default()),
            received = socket.next() => {
                received?.ok()?;
                continue;
            }
        };
        let is_last = message.is_close();
        let _held = connection.answer(message.len()).await.ok()?;
        timeout(PING_EVERY, socket.send(message)).await.ok()?.ok().filter(|()| !is_last)?;
    }
}

/// Whether a request publishes a stream. Its route reads the body while it arrives.
pub(super) fn is_stream(head: &Parts) -> bool {
    head.uri.path() == PUBLISH_PATH && text(&head.headers, "content-type") == "text/stream"
}

pub(super) async fn publish(client: Client, request: Request) -> Answer {
    let (head, body) = request.into_parts();
    let mut asked = query(head.uri.query());
    let mut take = |name| asked.remove(name).unwrap_or_default();
    let publisher = Publisher {
        client,
        channel: take("channel").pop().unwrap_or_default(),
        topics: take("topic"),
        run_id: take("run_id").pop(),
    };
    if is_stream(&head) {
        // In a task of its own, so that subscribers get the end of the stream if the publisher disconnects.
        let streaming = tokio::spawn(publisher.stream(body));
        streaming.await.map_err(WireError::internal)??;
    } else {
        let Body(body) = Body::from_request(Request::from_parts(head, body), &()).await?;
        publisher.message(&body).await?;
    }
    json(&json!({ "ok": true }))
}

struct Publisher {
    client: Client,
    channel: String,
    topics: Vec<String>,
    run_id: Option<String>,
}

impl Publisher {
    async fn message(&self, body: &[u8]) -> Result<(), Refusal> {
        if body.len() > MESSAGE_MAX {
            let message = format!("a message may have {MESSAGE_MAX} bytes");
            return Err(Refusal { status: StatusCode::PAYLOAD_TOO_LARGE, message });
        }
        let data = String::from_utf8_lossy(body);
        match serde_json::from_str::<IgnoredAny>(&data) {
            Ok(_) => self.send("data", &data, None).await,
            // The SDK sends a text without quotes.
            Err(_) => self.send("data", &quoted(&data), None).await,
        }
    }

    async fn stream(mut self, body: axum::body::Body) -> Result<(), Refusal> {
        let id = Uuid::new_v4().to_string();
        self.send("datastream-start", &quoted(&id), Some(&id)).await?;
        let namespace = self.client.namespace_id();
        let sent = self.chunks(body, &id).await;
        // Another namespace may have the name by now.
        if self.client.namespace_id() != namespace {
            return sent;
        }
        // Subscribers wait for the end, also if the publisher has lost its role meanwhile.
        self.client.metadata = Metadata::of(Caller::Program);
        sent.and(self.send("datastream-end", &quoted(&id), Some(&id)).await)
    }

    async fn chunks(&self, body: axum::body::Body, id: &str) -> Result<(), Refusal> {
        let silent = |_| Refusal {
            status: StatusCode::REQUEST_TIMEOUT,
            message: format!("the stream was silent for {} s", STREAM_SILENCE_MAX.as_secs()),
        };
        let (mut parts, mut unsent) = (body.into_data_stream(), Vec::new());
        while let Some(part) = timeout(STREAM_SILENCE_MAX, parts.next()).await.map_err(silent)? {
            unsent.extend(part.map_err(Refusal::invalid)?);
            self.chunk(&take_text(&mut unsent), id).await?;
        }
        self.chunk(&String::from_utf8_lossy(&unsent), id).await
    }

    async fn chunk(&self, text: &str, id: &str) -> Result<(), Refusal> {
        if text.is_empty() { Ok(()) } else { self.send("chunk", &quoted(text), Some(id)).await }
    }

    /// `data` is JSON.
    async fn send(&self, kind: &str, data: &str, stream_id: Option<&str>) -> Result<(), Refusal> {
        let mut message = format!(
            r#"{{"kind":"{kind}","data":{data},"created_at":{}"#,
            json!(date(Some(&wall_time().to_proto())))
        );
        message.extend([("run_id", self.run_id.as_deref()), ("stream_id", stream_id)].map(
            |(name, value)| {
                value.map(|value| format!(r#","{name}":{}"#, quoted(value))).unwrap_or_default()
            },
        ));
        let (channel, topics, messages) =
            (self.channel.clone(), self.topics.clone(), vec![message + "}"]);
        self.client
            .call(|namespace| own::PublishRealtimeRequest { namespace, channel, topics, messages })
            .await
            .map(drop)
    }
}

/// Takes the text out of `bytes`, except for a character at their end that the next part may complete.
fn take_text(bytes: &mut Vec<u8>) -> String {
    let open = bytes.utf8_chunks().last().map_or(0, |last| last.invalid().len());
    let rest = bytes.split_off(bytes.len() - open);
    String::from_utf8_lossy(&std::mem::replace(bytes, rest)).into_owned()
}
