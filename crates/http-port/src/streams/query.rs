//! What a read asks for.

use axum::http::request::Parts;
use axum::http::{Method, header};
use clock::wall_time;
use rpc::error::WireError;

use super::client::Client;
use super::position::{BEGINNING, Position};
use super::view::View;
use super::{parameter, parameters};

pub(super) const EVENT_STREAM: &str = "text/event-stream";
/// Cursors count intervals of this length from this time on, both in milliseconds.
const CURSOR_INTERVAL: i64 = 20_000;
const CURSOR_EPOCH: i64 = 1_728_432_000_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    CatchUp,
    LongPoll,
    Events,
}

/// What a GET request asks for.
pub(super) struct Query {
    pub(super) mode: Mode,
    pub(super) from: Position,
    pub(super) view: View,
    /// The answer's cursor must be above that of the request.
    cursor_min: u64,
}

impl Query {
    pub(super) fn of(client: &Client, head: &Parts) -> Result<Self, WireError> {
        let is_event_source = is_from_event_source(head);
        let mode = match parameter(&head.uri, "live")?.as_deref() {
            None if !is_event_source => Mode::CatchUp,
            None | Some("sse") => Mode::Events,
            Some("long-poll") => Mode::LongPoll,
            Some(_) => {
                return Err(WireError::invalid("The parameter live must be sse or long-poll."));
            }
        };
        let offset = parameter(&head.uri, "offset")?;
        let from = match last_id(head).filter(|_| mode == Mode::Events).or(offset.as_deref()) {
            Some(offset) => Position::parse(offset)?,
            None if mode == Mode::CatchUp || is_event_source => Position::new(BEGINNING, &[]),
            None => {
                return Err(WireError::invalid("A live read needs an offset, such as -1 or now."));
            }
        };
        let cursor = parameters(&head.uri, "cursor").pop().and_then(|it| it.parse::<u64>().ok());
        let cursor_min = cursor.map_or(0, |cursor| cursor.saturating_add(1));
        Ok(Self { mode, from, view: view(client, head)?, cursor_min })
    }

    pub(super) fn cursor(&self) -> u64 {
        let interval = (wall_time().millis() - CURSOR_EPOCH) / CURSOR_INTERVAL;
        u64::try_from(interval).unwrap_or_default().max(self.cursor_min)
    }
}

pub(super) fn view(client: &Client, head: &Parts) -> Result<View, WireError> {
    let shows_entries = match parameter(&head.uri, "view")?.as_deref() {
        None => false,
        Some("entries") => true,
        Some(_) => return Err(WireError::invalid("The parameter view must be entries.")),
    };
    let (has_topics, topics) = (client.stream.name.is_empty(), parameters(&head.uri, "topic"));
    if !has_topics && !topics.is_empty() {
        let text = "Only the stream of Workflow Streams has topics. Its path has no name.";
        return Err(WireError::invalid(text));
    }
    Ok(View { shows_entries, has_topics, topics })
}

pub(super) fn is_from_event_source(head: &Parts) -> bool {
    let mut lists = head.headers.get_all(header::ACCEPT).iter().filter_map(|it| it.to_str().ok());
    head.method == Method::GET && lists.any(|it| it.to_ascii_lowercase().contains(EVENT_STREAM))
}

pub(super) fn last_id(head: &Parts) -> Option<&str> {
    head.headers.get("last-event-id")?.to_str().ok().filter(|id| !id.is_empty())
}
