//! Describes a stream, and reads it: at once, with a long poll, or as server-sent events.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use engine::values::time;
use futures_util::TryFutureExt as _;
use proto::steadfast::api::v1 as own;
use rpc::error::WireError;
use tokio::time::{Instant, timeout_at};

use super::catch_up::CatchUps;
use super::client::Client;
use super::feed::{self, Feeds, PAGE_BYTES, Page};
use super::position::{END, Position};
use super::query::{Mode, Query, last_id, view};
use super::reader::{Reader, within_room};
use super::view::{Encoded, View, date};
use super::{Answer, EXPIRES_AT, TTL, at_offset, events, failure, set};

pub(super) async fn describe(client: &Client, head: &Parts) -> Answer {
    let view = view(client, head)?;
    let reply = client.call(|namespace, stream| own::DescribeStreamRequest { namespace, stream });
    let info = reply.await?.info.unwrap_or_default();
    let mut response = at_offset(StatusCode::OK, info.end_offset, info.closed);
    let headers = response.headers_mut();
    set(headers, "content-type", view.content_type(&info.content_type));
    if let Some(ttl) = info.ttl {
        set(headers, TTL, ttl.seconds);
    } else if let Some(time) = info.expire_time.as_ref().and_then(date) {
        set(headers, EXPIRES_AT, time);
    }
    Ok(response)
}

pub(super) async fn get(
    client: Client,
    feeds: &Arc<Feeds>,
    catch_ups: &CatchUps,
    head: &Parts,
) -> Answer {
    let query = Query::of(&client, head)?;
    if query.mode == Mode::Events && last_id(head).is_some_and(|id| id.ends_with(END)) {
        // Nothing else keeps an EventSource from coming back for ever.
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    // Before the call that admits the reader: a later namespace may get the name.
    let entry = client.frontend.namespaces.by_name(&client.namespace);
    let first = || read(&client, query.mode, &query.from.offset).map_ok(Page::new);
    let (page, room) = within_room(&client.connection, first).await?;
    let is_complete = match query.mode {
        Mode::CatchUp => page.reply.up_to_date || page.reply.closed,
        Mode::LongPoll => ends_poll(&query.view, &page),
        Mode::Events => false,
    };
    if is_complete {
        return Ok(answer(query, &head.headers, page).await);
    }
    let entry = entry.ok_or_else(|| WireError::unavailable("the namespace is new; try again"))?;
    if query.mode == Mode::CatchUp {
        drop(room);
        let (end, body, _room) =
            catch_ups.read_on(&client, entry.namespace.id, &query, page).await?;
        return Ok(response(&query, &head.headers, &end, body));
    }
    let wait = feed::wait(&client.frontend);
    let reader = Reader::new(client, Arc::clone(&entry.namespace), feeds)?;
    if query.mode == Mode::Events {
        return Ok(events::serve(reader, query, page, room));
    }
    drop(room);
    long_poll(reader, query, &head.headers, page, wait).await
}

/// Reads with the roles and the quotas of the client, and does not wait for entries.
async fn read(
    client: &Client,
    mode: Mode,
    offset: &str,
) -> Result<own::ReadStreamResponse, WireError> {
    let request = |namespace, stream| own::ReadStreamRequest {
        namespace,
        stream,
        offset: offset.to_owned(),
        // Only a read that waits accepts a stream that its owner does not have yet.
        wait: (mode != Mode::CatchUp).then(|| time::wire(Duration::from_nanos(1))),
        bytes_max: if mode == Mode::Events { PAGE_BYTES } else { 0 },
        ..Default::default()
    };
    client.call(request).await
}

fn ends_poll(view: &View, page: &Page) -> bool {
    page.reply.closed || page.reply.entries.iter().any(|entry| view.shows(entry))
}

async fn long_poll(
    mut reader: Reader,
    query: Query,
    headers: &HeaderMap,
    mut page: Arc<Page>,
    wait: Duration,
) -> Answer {
    let until = Instant::now() + wait;
    loop {
        // The reader is shown none of its entries, and has no room for them while it waits.
        page = Page::new(page.end());
        let Position { offset, .. } = Position::new(&page.reply.next_offset, &[]);
        match timeout_at(until, reader.next(&offset)).await {
            Ok(Ok((next, _room))) if ends_poll(&query.view, &next) => {
                return Ok(answer(query, headers, next).await);
            }
            Ok(Ok((next, _))) => page = next,
            Ok(Err(error)) if !failure::is_passing(&error) => return Err(error),
            // The client polls again, perhaps on another node.
            Ok(Err(_)) | Err(_) => return Ok(answer(query, headers, page).await),
        }
    }
}

/// The answer of a catch-up read or a long poll.
async fn answer(query: Query, asked: &HeaderMap, page: Arc<Page>) -> Response {
    let body = page.body(&query.view, &query.from.rest).await;
    response(&query, asked, &page.reply, body)
}

fn response(
    query: &Query,
    asked: &HeaderMap,
    reply: &own::ReadStreamResponse,
    encoded: Encoded,
) -> Response {
    let from = &query.from;
    let is_poll = query.mode == Mode::LongPoll;
    let is_empty = !reply.entries.iter().any(|entry| query.view.shows(entry));
    let is_up_to_date = reply.up_to_date || reply.closed;
    let mut response = match is_poll && is_empty {
        true => at_offset(
            StatusCode::NO_CONTENT,
            Position::new(&reply.next_offset, &from.rest),
            reply.closed,
        ),
        false => at_offset(StatusCode::OK, &encoded.next, reply.closed),
    };
    let headers = response.headers_mut();
    if is_up_to_date {
        set(headers, "stream-up-to-date", true);
    }
    if is_poll && !reply.closed {
        set(headers, "stream-cursor", query.cursor());
    }
    if !reply.notice.is_empty() {
        set(headers, "stream-notice", &reply.notice);
    }
    if is_poll && is_empty {
        return response;
    }
    set(headers, "content-type", query.view.content_type(&reply.content_type));
    if from.offset != "now" {
        let state = u8::from(is_up_to_date) + u8::from(reply.closed);
        let tag = format!("\"{from}:{}:{state}\"", encoded.next);
        // A copy must not outlast a token or a role, so its holder asks each time.
        set(headers, "cache-control", "private, no-cache");
        set(headers, "etag", &tag);
        if has_copy(asked, &tag) {
            *response.status_mut() = StatusCode::NOT_MODIFIED;
            return response;
        }
    }
    response.map(|_| Body::from(encoded.bytes))
}

fn has_copy(asked: &HeaderMap, tag: &str) -> bool {
    let lists = asked.get_all(header::IF_NONE_MATCH).iter().filter_map(|list| list.to_str().ok());
    lists.flat_map(|list| list.split(',')).any(|it| it.trim().trim_start_matches("W/") == tag)
}
