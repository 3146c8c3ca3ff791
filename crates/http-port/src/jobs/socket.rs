//! One WebSocket of the job protocol (docs/reference/job-protocol.md#websocket).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use api::jobs::SESSION_MAX;
use api::message_count::MessageCount;
use api::{Caller, Frontend};
use axum::Extension;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use base::offload;
use engine::jobs::Class;
use engine::jobs::api::operation::Kind;
use engine::jobs::api::{AddMany, Batch, Extend, NewJob, Operation, Refusal, StageFlow, outcome};
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use rpc::connections::{Connection, STOP_GRACE, Sender};
use rpc::frames;
use serde::{Deserialize, Serialize, de};
use serde_json::value::RawValue;
use tokio::sync::Semaphore;
use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{Error, Message, Utf8Bytes};

use super::call::{Client, invalid, kind_of, refusal_of};
use super::deliveries::Deliveries;
use super::pings::{self, Pings};
use super::pipeline::{Begun, Call, Pipeline};
use super::refused;
use crate::json_api::forwarded;
use crate::web_socket;
use crate::web_socket::Socket;

/// How often a connection looks for jobs that no worker has begun, while it has delivered some.
const CHECK_EVERY: Duration = Duration::from_millis(100);
const WAITS_MAX: usize = 10_000;
const WAIT_BYTES_MAX: usize = 8 << 10;
const FRAME_CALLS_MAX: usize = 10_000;
/// How many calls read the events of one queue at a time, or any list of clients. Each gets its own copy. Further calls wait for a place.
const LISTENERS_MAX: usize = 32;
/// A frame takes no further answer beyond this many bytes. Clients close the connection if a frame is too large for them.
const ANSWER_FRAME_BYTES: usize = 1 << 20;
/// Each call, job and lock counts this many bytes in addition to its JSON.
const MESSAGE_BYTES: usize = 64;

type Outcomes = Vec<(u64, outcome::Kind)>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Frame<'f> {
    #[serde(default)]
    confirmed: u64,
    now: Option<i64>,
    #[serde(default, deserialize_with = "proto::bounded_list")]
    begun: Vec<String>,
    #[serde(borrow, deserialize_with = "proto::bounded_list")]
    calls: Vec<FrameCall<'f>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FrameCall<'f> {
    id: u64,
    #[serde(default)]
    queue: String,
    #[serde(borrow)]
    op: Cow<'f, str>,
    #[serde(borrow)]
    args: Option<&'f RawValue>,
    #[serde(default)]
    again: bool,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Answer<'a> {
    Result { id: u64, result: &'a outcome::Kind },
    Error { id: u64, error: &'a Refusal },
}

pub(super) async fn accept(
    State(frontend): State<Arc<Frontend>>,
    Extension(caller): Extension<Caller>,
    Path(namespace): Path<String>,
    request: Request,
) -> Response {
    let metadata = frontend.identify(caller, &forwarded(request.headers()), Instant::now()).await;
    let client = Client { frontend, metadata, namespace };
    if let Err(error) = client.refuse_stranger() {
        return refused(&refusal_of(&error));
    }
    let query = request.uri().query().unwrap_or_default();
    let session = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "session");
    let session = session.map(|(_, session)| session.into_owned()).unwrap_or_default();
    // Each call copies the session and the namespace, so both must be short.
    if session.len() > SESSION_MAX || client.namespace.len() > client.frontend.limits.id_length_max
    {
        return refused(&invalid("the session or the name of the namespace is too long"));
    }
    web_socket::accept(
        request,
        Sender::Known,
        frames::REPORT_RECEIVE_MAX,
        move |socket, connection| async move {
            Session::new(&client, session, connection).run(socket).await;
        },
    )
}

struct Session<'c> {
    client: &'c Client,
    id: String,
    connection: Arc<Connection>,
    confirmed: u64,
    pipeline: Pipeline,
    batches: FuturesUnordered<BoxFuture<'c, (Begun, Outcomes)>>,
    /// Calls that may wait for a job or an event. They begin at once.
    waits: FuturesUnordered<BoxFuture<'c, Outcomes>>,
    /// By queue.
    listeners: BTreeMap<String, Arc<Semaphore>>,
    deliveries: Deliveries,
    /// The queues from which it has asked for jobs.
    worked: BTreeSet<String>,
    /// The operations that mark locks as untouched, or their workers as gone.
    marks: FuturesUnordered<BoxFuture<'c, ()>>,
    outcomes: Outcomes,
}

fn closing(code: CloseCode, reason: &str) -> Option<CloseFrame> {
    /// The protocol allows no more.
    const REASON_MAX: usize = 123;
    Some(CloseFrame { code, reason: reason[..reason.floor_char_boundary(REASON_MAX)].into() })
}

impl<'c> Session<'c> {
    fn new(client: &'c Client, id: String, connection: Arc<Connection>) -> Self {
        let (batches, waits) = (FuturesUnordered::new(), FuturesUnordered::new());
        Self {
            client,
            id,
            connection,
            confirmed: 0,
            pipeline: Pipeline::default(),
            batches,
            waits,
            listeners: BTreeMap::new(),
            deliveries: Deliveries::default(),
            worked: BTreeSet::new(),
            marks: FuturesUnordered::new(),
            outcomes: Vec::new(),
        }
    }

    async fn run(mut self, mut socket: Socket) {
        let frame = self.serve(&mut socket).await;
        self.waits.clear();
        let end = async {
            // It may be gone. Otherwise it sends its open calls again on its next connection.
            let _ = socket.close(frame).await;
            // A producer may exit without waiting for its answers.
            while let Some((begun, outcomes)) = self.batches.next().await {
                self.pipeline.end(begun);
                outcomes.iter().for_each(|(id, outcome)| self.deliveries.answer(*id, outcome));
                self.begin();
            }
            self.mark_untouched(None);
            // After a stop of the server, the worker connects again.
            if !*self.client.frontend.stopping.borrow() {
                std::mem::take(&mut self.worked)
                    .into_iter()
                    .for_each(|queue| self.mark_connected(queue, false));
            }
            while self.marks.next().await.is_some() {}
        };
        let _ = timeout(STOP_GRACE, end).await;
    }

    /// Returns why the server closes the connection, unless the client has.
    async fn serve(&mut self, socket: &mut Socket) -> Option<CloseFrame> {
        let frontend = &self.client.frontend;
        let mut stopping = frontend.stopping.clone();
        let mut stop = Box::pin(async move { drop(stopping.wait_for(|stopping| *stopping).await) });
        let mut ticks = interval_at(Instant::now() + pings::TICK, pings::TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut checks = interval_at(Instant::now(), CHECK_EVERY);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut pings = Pings::default();
        loop {
            tokio::select! {
                biased;
                () = &mut stop => return closing(CloseCode::Restart, "the server stops"),
                Some(outcomes) = self.waits.next() => self.outcomes.extend(outcomes),
                Some((begun, outcomes)) = self.batches.next() => {
                    self.pipeline.end(begun);
                    self.outcomes.extend(outcomes);
                }
                message = socket.next(), if self.pipeline.has_room() => {
                    pings.heard();
                    match message? {
                        Ok(Message::Text(text)) => {
                            if let Err(error) = self.receive(text).await {
                                return closing(CloseCode::Invalid, &error.to_string());
                            }
                        }
                        Ok(Message::Binary(_)) => return closing(CloseCode::Unsupported, "frames must be text"),
                        Ok(_) => {}
                        Err(Error::Capacity(error)) => return closing(CloseCode::Size, &error.to_string()),
                        Err(Error::Io(error)) if error.kind() == ErrorKind::OutOfMemory => return closing(CloseCode::Again, "the server has no room for this frame now"),
                        Err(_) => return None,
                    }
                }
                Some(()) = self.marks.next() => {}
                // A report cannot arrive while the server does not read.
                _ = checks.tick(), if !self.deliveries.is_empty() && self.pipeline.has_room() => {
                    self.mark_untouched(Some(Instant::now()));
                }
                _ = ticks.tick() => {
                    let ping = pings.tick(pings::Situation {
                        is_reading: self.pipeline.has_room(),
                        is_receiving: socket.is_receiving(),
                        is_retired: self.connection.client().is_retired(),
                    });
                    if pings.is_client_gone() {
                        return closing(CloseCode::Away, "the client does not answer");
                    }
                    if let Some(text) = ping {
                        socket.send(Message::Ping(text.into())).await.ok()?;
                    }
                }
            }
            // The commit of an `add` may also have a job for a worker on this connection. One frame has both.
            while let Some(Some(outcomes)) = self.waits.next().now_or_never() {
                self.outcomes.extend(outcomes);
            }
            while let Some(Some((begun, outcomes))) = self.batches.next().now_or_never() {
                self.pipeline.end(begun);
                self.outcomes.extend(outcomes);
            }
            self.begin();
            if !self.outcomes.is_empty() {
                let is_denied = |(_, outcome): &(u64, _)| matches!(outcome, outcome::Kind::Refusal(it) if it.code == "permission-denied");
                if self.outcomes.iter().any(is_denied) && self.client.is_unknown_now() {
                    return closing(CloseCode::Policy, "the credential is no longer valid");
                }
                self.send(socket).await?;
            }
        }
    }

    async fn receive(&mut self, text: Utf8Bytes) -> Result<(), serde_json::Error> {
        // Also after a pause. Otherwise a thousand sockets with one frame each would stop the workflows of others.
        self.connection.turn().await;
        let (confirmed, begun, calls) =
            offload::JSON.run(text.len(), move || read_frame(&text)).await?;
        self.confirmed = self.confirmed.max(confirmed);
        begun.iter().for_each(|token| self.deliveries.begin(token));
        for (id, call) in calls {
            if let Err(refusal) = call.and_then(|call| self.take(call)) {
                self.outcomes.push((id, outcome::Kind::Refusal(refusal)));
            }
        }
        Ok(())
    }

    fn take(&mut self, call: Call) -> Result<(), Refusal> {
        self.deliveries.ask(&call.operation);
        self.note_worker(&call.operation);
        if !matches!(call.class(), Class::Poll | Class::Watch) {
            self.pipeline.push(call);
            return Ok(());
        }
        if self.waits.len() >= WAITS_MAX || call.bytes > WAIT_BYTES_MAX {
            return Err(invalid(format!(
                "a connection may have {WAITS_MAX} calls that wait, each of {WAIT_BYTES_MAX} bytes"
            )));
        }
        let listener = match call.operation.kind {
            Some(Kind::Events(_)) => Some(self.places(&call.operation.queue).acquire_owned()),
            // All these calls share the places of the empty name, which no queue has.
            Some(Kind::Clients(_)) => Some(self.places("").acquire_owned()),
            _ => None,
        };
        let outcomes = self.call(vec![call]);
        self.waits.push(Box::pin(async move {
            let _place = OptionFuture::from(listener).await;
            outcomes.await
        }));
        Ok(())
    }

    /// A worker whose slots are full asks for no job on a new connection, but it still announces itself.
    fn note_worker(&mut self, Operation { queue, kind, .. }: &Operation) {
        let is_of_worker = match kind {
            Some(Kind::Take(_) | Kind::Extend(_)) => true,
            Some(Kind::Attend(attend)) => attend.client.as_ref().is_some_and(|it| it.is_worker),
            _ => false,
        };
        let is_new = is_of_worker && !self.id.is_empty() && !self.worked.contains(queue);
        if is_new && self.worked.len() < WAITS_MAX && queue.len() <= WAIT_BYTES_MAX {
            self.worked.insert(queue.clone());
            self.mark_connected(queue.clone(), true);
        }
    }

    fn mark_connected(&mut self, queue: String, is_connected: bool) {
        let kind =
            Some(Kind::Extend(Extend { connected: Some(is_connected), ..Extend::default() }));
        self.mark(Operation { queue, kind, ..Operation::default() });
    }

    fn mark(&mut self, operation: Operation) {
        let mark = self.call(vec![Call { operation, now: None, bytes: 0 }]);
        self.marks.push(mark.map(drop).boxed());
    }

    fn mark_untouched(&mut self, now: Option<Instant>) {
        self.deliveries.overdue(now).into_iter().for_each(|operation| self.mark(operation));
    }

    fn places(&mut self, queue: &str) -> Arc<Semaphore> {
        if self.listeners.len() > 2 * self.waits.len() {
            self.listeners.retain(|_, places| places.available_permits() < LISTENERS_MAX);
        }
        let places = self.listeners.entry(queue.to_owned());
        Arc::clone(places.or_insert_with(|| Semaphore::new(LISTENERS_MAX).into()))
    }

    fn begin(&mut self) {
        for (begun, calls) in self.pipeline.begin() {
            self.batches.push(self.call(calls).map(|outcomes| (begun, outcomes)).boxed());
        }
    }

    fn call(&self, calls: Vec<Call>) -> impl Future<Output = Outcomes> + use<'c> {
        let (client, now) = (self.client, calls.first().and_then(|first| first.now));
        let ids = Vec::from_iter(calls.iter().map(|call| call.operation.number));
        let operations = calls.into_iter().map(|call| call.operation).collect();
        let batch = Batch {
            operations,
            session: self.id.clone(),
            confirmed: self.confirmed,
            now,
            ..Batch::default()
        };
        async move { ids.into_iter().zip(client.call(batch).await).collect() }
    }

    async fn send(&mut self, socket: &mut Socket) -> Option<()> {
        self.outcomes.iter().for_each(|(id, outcome)| self.deliveries.answer(*id, outcome));
        let mut outcomes = std::mem::take(&mut self.outcomes).into_iter();
        let mut frames = Vec::new();
        while outcomes.len() > 0 {
            let text = write_frame(&mut outcomes).inspect_err(
                |error| tracing::error!(%error, "the outcomes of job operations are no JSON"),
            );
            let text = text.ok()?;
            frames.push((self.connection.hold(None, text.len()), text));
        }
        for (_held, text) in frames {
            socket.send(Message::text(text)).await.ok()?;
        }
        Some(())
    }
}

/// Takes outcomes until the frame is full. There must be at least one.
fn write_frame(
    outcomes: &mut impl Iterator<Item = (u64, outcome::Kind)>,
) -> Result<String, Box<dyn std::error::Error>> {
    let mut text = Vec::new();
    while text.len() < ANSWER_FRAME_BYTES
        && let Some((id, outcome)) = outcomes.next()
    {
        let answer = match &outcome {
            outcome::Kind::Refusal(error) => Answer::Error { id, error },
            result => Answer::Result { id, result },
        };
        text.push(if text.is_empty() { b'[' } else { b',' });
        serde_json::to_writer(&mut text, &answer)?;
    }
    text.push(b']');
    Ok(String::from_utf8(text)?)
}

/// What the client has confirmed, the tokens of the jobs that it has begun, and the calls by their ids.
type Calls = (u64, Vec<String>, Vec<(u64, Result<Call, Refusal>)>);

/// How many lines and stack traces a job brings from another system.
fn past_texts(job: &NewJob) -> usize {
    job.history.as_ref().map_or(0, |past| past.logs.len() + past.stack_traces.len())
}

fn read_frame(text: &str) -> Result<Calls, serde_json::Error> {
    let Frame { confirmed, now, begun, calls } = serde_json::from_str(text)?;
    if calls.len().max(begun.len()) > FRAME_CALLS_MAX {
        return Err(de::Error::custom(format_args!("a frame may have {FRAME_CALLS_MAX} calls")));
    }
    let count = MessageCount::default();
    let read = |FrameCall { id, queue, op, args, again }| {
        let kind = kind_of(&op, args)?;
        let messages = 1 + match &kind {
            Kind::Add(job) => past_texts(job),
            Kind::AddMany(AddMany { jobs }) | Kind::StageFlow(StageFlow { jobs, .. }) => {
                jobs.iter().map(|job| 1 + past_texts(job)).sum()
            }
            Kind::Extend(extend) => extend.locks.len(),
            _ => 0,
        };
        count.add(messages).map_err(invalid)?;
        let bytes =
            messages * MESSAGE_BYTES + queue.len() + args.map_or(0, |args| args.get().len());
        let operation = Operation { queue, number: id, is_repeat: again, kind: Some(kind) };
        Ok(Call { operation, now, bytes })
    };
    Ok((confirmed, begun, calls.into_iter().map(|call| (call.id, read(call))).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_frame_cannot_fill_the_memory() {
        let frame = |calls: usize, op: &str, field: &str, length: usize| {
            let list = vec!["{}"; length].join(",");
            let call = format!(r#"{{"id":1,"op":"{op}","args":{{"{field}":[{list}]}}}}"#);
            let read = read_frame(&format!(r#"{{"calls":[{}]}}"#, vec![call; calls].join(",")));
            read.ok().map(|(.., calls)| Vec::from_iter(calls.into_iter().map(|(_, call)| call)))
        };
        assert!(frame(FRAME_CALLS_MAX + 1, "addMany", "jobs", 0).is_none());
        for (op, field) in [("addMany", "jobs"), ("extend", "locks")] {
            let calls = frame(12, op, field, 10_000).unwrap();
            assert_eq!(calls.iter().flatten().count(), 9);
            assert!(calls.iter().flatten().all(|call| call.bytes > 10_000 * MESSAGE_BYTES));
            let refusal = frame(1, op, field, 100_001).unwrap().remove(0).err().unwrap();
            assert!(refusal.message.starts_with("a list has more than"), "{refusal:?}");
        }
    }

    #[test]
    fn large_answers_go_into_several_frames() {
        let large = outcome::Kind::Refusal(invalid("x".repeat(ANSWER_FRAME_BYTES / 2)));
        let mut outcomes = (1..=3).map(|id| (id, large.clone()));
        for expected in [&[1, 2][..], &[3]] {
            let frame: Vec<serde_json::Value> =
                serde_json::from_str(&write_frame(&mut outcomes).unwrap()).unwrap();
            assert_eq!(Vec::from_iter(frame.iter().map(|answer| answer["id"].clone())), expected);
        }
    }
}
