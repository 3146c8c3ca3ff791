//! The stream of a durable endpoint (docs/reference/functions.md#endpoint-streams): the app posts server-sent events during each call, and the client
//! reads them.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use api::{Caller, Frontend};
use axum::Extension;
use axum::body::{Body, BodyDataStream};
use axum::extract::{RawQuery, Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use engine::events::function_run::CALL_TIME_MAX;
use futures_util::{StreamExt as _, stream};
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::FunctionRunStatus as Status;
use rpc::error::WireError;
use rpc::frames::RECEIVE_MAX;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::client::{Answer, Client, Refusal, json, query};
use super::endpoints::{Outcome, Reader, for_pages};

pub(super) const PUBLISH_PATH: &str = "/v1/realtime/publish/tee";
/// The first lines of the event with the endpoint's response, and of those that end a step.
const RESPONSE: &str = "event: inngest.response\n";
const STEP_ENDS: [&str; 2] = ["event: inngest.commit\n", "event: inngest.rollback\n"];
/// The call ends with its step, but the SDK leaves its stream open.
const SILENCE_AFTER_STEP_MAX: Duration = Duration::from_secs(10);
/// How often a part is sent to a run that is unavailable, and the pause in between.
const TRIES: (u32, Duration) = (10, Duration::from_millis(500));
const KEEP_ALIVE: &str = ":\n\n";
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(15);
/// The app posts its response while it answers the call. So a reader waits this long for it after the end of the run, and polls so often.
const RESPONSE_WAIT: (Duration, Duration) = (Duration::from_secs(5), Duration::from_millis(50));

fn has_event(events: &str, first_line: &str) -> bool {
    events.split("\n\n").any(|event| event.starts_with(first_line))
}

pub(super) async fn publish(client: Client, request: Request) -> Answer {
    let run_id = query(request.uri().query()).remove("channel").and_then(|mut given| given.pop());
    let run_id = run_id.ok_or_else(|| Refusal::invalid("the query needs a run as its channel"))?;
    let mut stopping = client.frontend.stopping.clone();
    let writer = Writer { client, run_id, id: Uuid::new_v4().as_u64_pair().1 };
    let source = Source {
        body: Some(request.into_body().into_data_stream()),
        unsent: Vec::new(),
        silence_max: CALL_TIME_MAX,
    };
    // In a task of its own, so that what has arrived is stored if the app disconnects.
    let copying = tokio::spawn(async move {
        tokio::select! {
            biased;
            copied = writer.copy(source) => copied,
            () = async { drop(stopping.wait_for(|stopping| *stopping).await) } => {
                Err(Refusal { status: StatusCode::SERVICE_UNAVAILABLE, message: "the server stops".to_owned() })
            }
        }
    });
    copying.await.map_err(WireError::internal)??;
    json(&json!({ "ok": true }))
}

/// The body that the app posts.
struct Source {
    /// `None` after its end.
    body: Option<BodyDataStream>,
    unsent: Vec<u8>,
    silence_max: Duration,
}

impl Source {
    fn can_read(&self) -> bool {
        self.body.is_some() && self.unsent.len() < RECEIVE_MAX
    }

    /// A body that breaks off or is silent for too long has ended.
    async fn read(&mut self) {
        let Some(body) = &mut self.body else { return };
        match timeout(self.silence_max, body.next()).await {
            Ok(Some(Ok(bytes))) => self.unsent.extend_from_slice(&bytes),
            _ => self.body = None,
        }
    }

    /// Takes only whole events, because the streams of parallel steps are mixed.
    fn take_events(&mut self) -> String {
        let end = self.unsent.windows(2).rposition(|pair| pair == b"\n\n").map_or(0, |at| at + 2);
        let rest = self.unsent.split_off(end);
        let events =
            String::from_utf8_lossy(&std::mem::replace(&mut self.unsent, rest)).into_owned();
        if let Some(last) = events.rsplit_terminator("\n\n").next() {
            let has_step_ended = STEP_ENDS.iter().any(|first_line| last.starts_with(first_line));
            self.silence_max = if has_step_ended { SILENCE_AFTER_STEP_MAX } else { CALL_TIME_MAX };
        }
        events
    }
}

struct Writer {
    client: Client,
    run_id: String,
    id: u64,
}

impl Writer {
    /// What arrives while one part is being stored becomes the next part. So a fast stream needs few commits.
    async fn copy(&self, mut source: Source) -> Result<(), Refusal> {
        let mut number = 0;
        loop {
            let events = source.take_events();
            if !events.is_empty() {
                number += 1;
                let mut storing = pin!(self.store(number, events));
                loop {
                    tokio::select! {
                        biased;
                        stored = &mut storing => break stored?,
                        () = source.read(), if source.can_read() => {}
                    }
                }
            } else if source.can_read() {
                source.read().await;
            } else if source.unsent.is_empty() {
                return Ok(());
            } else {
                return Err(Refusal::invalid(format!(
                    "the stream must consist of server-sent events of at most {RECEIVE_MAX} bytes"
                )));
            }
        }
    }

    async fn store(&self, number: u32, text: String) -> Result<(), Refusal> {
        let mut tries = 0;
        loop {
            let stored = self.client.call(|namespace| own::AppendEndpointStreamRequest {
                namespace,
                function_run_id: self.run_id.clone(),
                writer: self.id,
                number,
                text: text.clone(),
            });
            tries += 1;
            match stored.await {
                Err(it) if it.status == StatusCode::SERVICE_UNAVAILABLE && tries < TRIES.0 => {}
                stored => return stored.map(drop),
            }
            sleep(TRIES.1).await;
        }
    }
}

pub(super) async fn subscribe(
    State(frontend): State<Arc<Frontend>>,
    Extension(caller): Extension<Caller>,
    RawQuery(asked): RawQuery,
) -> Response {
    for_pages(Reader::of(&frontend, caller, asked.as_deref()).map(|reader| {
        let subscriber = Subscriber { reader, offset: 0, ended: None, has_response: false };
        let events = stream::unfold(subscriber, |mut subscriber| async move {
            let events = timeout(KEEP_ALIVE_EVERY, subscriber.next()).await;
            Some((events.unwrap_or_else(|_| Some(KEEP_ALIVE.to_owned()))?, subscriber))
        });
        // The first comment makes proxies pass the head on.
        let events = stream::iter([KEEP_ALIVE.to_owned()]).chain(events).map(Ok::<_, Infallible>);
        ([(header::CONTENT_TYPE, "text/event-stream")], Body::from_stream(events)).into_response()
    }))
}

struct Subscriber {
    reader: Reader,
    /// How many parts it has.
    offset: u32,
    /// When it has first seen that the run has ended.
    ended: Option<Instant>,
    has_response: bool,
}

impl Subscriber {
    /// `None` after the response, or if the run cannot be read.
    async fn next(&mut self) -> Option<String> {
        while !self.has_response {
            let seen = self.reader.next(Some(self.offset)).await.ok()?;
            if !seen.parts.is_empty() {
                self.offset += seen.parts.len() as u32;
                self.has_response = seen.parts.iter().any(|part| has_event(part, RESPONSE));
                return Some(seen.parts.concat());
            }
            // The app sends no response if the run is canceled, or has used up its attempts.
            if self.ended.get_or_insert_with(Instant::now).elapsed() >= RESPONSE_WAIT.0 {
                self.has_response = true;
                let status =
                    if seen.status() == Status::Completed { "succeeded" } else { "failed" };
                let data = json!({ "status": status, "response": Outcome::of(seen) });
                return Some(format!("{RESPONSE}data: {data}\n\n"));
            }
            sleep(RESPONSE_WAIT.1).await;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_events_are_taken() {
        let text = "event: a\ndata: 1\n\nevent: inngest.commit\ndata: \"é\"\n\n".as_bytes();
        let (first, second) = text.split_at(text.len() - 4);
        let mut source = Source { body: None, unsent: first.into(), silence_max: CALL_TIME_MAX };
        assert_eq!(source.take_events(), "event: a\ndata: 1\n\n");
        assert_eq!((source.take_events().as_str(), source.silence_max), ("", CALL_TIME_MAX));
        source.unsent.extend(second);
        assert_eq!(source.take_events(), "event: inngest.commit\ndata: \"é\"\n\n");
        assert_eq!(source.silence_max, SILENCE_AFTER_STEP_MAX);
    }
}
