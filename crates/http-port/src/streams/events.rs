//! Serves a stream as server-sent events (docs/reference/stream-protocol.md#server-sent-events).
//!
//! An EventSource comes back after an answer with the status 200, and after no other.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use rpc::connections::Held;
use rpc::error::WireError;
use serde_json::json;

use super::feed::{Form, Page};
use super::query::{EVENT_STREAM, Query, last_id};
use super::reader::Reader;
use super::view::event;
use super::{failure, set};

/// After how many milliseconds an EventSource connects again.
const RETRY: &str = "retry: 1000\n";
const HEARTBEAT: &str = ": heartbeat\n\n";

/// Tells an EventSource why it gets nothing now, and lets it come back.
pub(super) fn try_again(head: &Parts, reason: &str) -> Response {
    // Some clients forget their last id at an event without one.
    let id = last_id(head).unwrap_or_default();
    response(Body::from(RETRY.to_owned() + &notice(reason, id)))
}

pub(super) fn serve(reader: Reader, query: Query, first: Arc<Page>, room: Held) -> Response {
    let is_binary = query.view.is_binary(&first.reply.content_type);
    let form = Form { view: query.view.clone(), rest: query.from.rest.clone(), cursor: 0 };
    let events = Events {
        reader: Some(reader),
        first: Some((first, room)),
        query,
        form,
        is_binary,
        is_up_to_date: false,
        notice: String::new(),
    };
    let parts =
        stream::unfold(events, |mut events| async move { Some((events.next().await?, events)) });
    let parts = stream::iter([Bytes::from(RETRY)]).chain(parts);
    let mut response = response(Body::from_stream(parts.map(Ok::<_, Infallible>)));
    if is_binary {
        set(response.headers_mut(), "stream-sse-data-encoding", "base64");
    }
    response
}

fn response(body: Body) -> Response {
    let headers = [
        ("content-type", EVENT_STREAM),
        ("cache-control", "no-cache, no-store, no-transform"),
        // Otherwise nginx collects the events.
        ("x-accel-buffering", "no"),
        // With its next connection, the reader may reach a node that works.
        ("connection", "close"),
    ];
    (headers, body).into_response()
}

fn notice(text: &str, id: &str) -> String {
    event("notice", &json!({ "message": text }).to_string(), id)
}

/// The body of an answer. The connection asks for its next part when the client has taken enough of the earlier ones.
struct Events {
    /// `None` after the last part.
    reader: Option<Reader>,
    first: Option<(Arc<Page>, Held)>,
    /// Its position moves on.
    query: Query,
    form: Form,
    // What the client has been told.
    is_binary: bool,
    is_up_to_date: bool,
    notice: String,
}

impl Events {
    async fn next(&mut self) -> Option<Bytes> {
        let reader = self.reader.as_mut()?;
        let (page, _room) = match self.first.take() {
            Some(first) => first,
            None => match reader.next(&self.query.from.offset).await {
                Ok(next) => next,
                Err(error) => return Some(self.end(&error).into()),
            },
        };
        let reply = &page.reply;
        if self.query.view.is_binary(&reply.content_type) != self.is_binary {
            // The stream has been created meanwhile. The next answer has the header for its encoding.
            return None;
        }
        let has_moved =
            !reply.next_offset.is_empty() && reply.next_offset != self.query.from.offset;
        let part = match has_moved || reply.closed || !self.is_up_to_date {
            true => self.events(&page).await,
            false => Bytes::from(HEARTBEAT),
        };
        if reply.notice == self.notice {
            return Some(part);
        }
        self.notice.clone_from(&reply.notice);
        Some(match reply.notice.as_str() {
            "" => part,
            text => [notice(text, "").as_bytes(), &part].concat().into(),
        })
    }

    async fn events(&mut self, page: &Arc<Page>) -> Bytes {
        self.form.cursor = self.query.cursor();
        let encoded = page.events(&self.form).await;
        self.form.rest.clone_from(&encoded.next.rest);
        self.query.from = encoded.next;
        self.is_up_to_date = page.reply.up_to_date;
        if page.reply.closed {
            self.reader = None;
        }
        encoded.bytes
    }

    /// The last part. The client connects again, and then either goes on or gets the error with its status.
    fn end(&mut self, error: &WireError) -> String {
        self.reader = None;
        match failure::is_passing(error) {
            true => format!(": {}\n\n", error.message.replace(['\r', '\n'], " ")),
            false => event("error", &failure::body(error), ""),
        }
    }
}
