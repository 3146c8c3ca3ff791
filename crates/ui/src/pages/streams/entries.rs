//! The next entries of a stream, as the script shows them. Each request is admitted anew, so a sign-out or a lost role
//! ends the reading.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::payload;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{size, time};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use jiff::tz::TimeZone;
use proto::steadfast::api::v1::{StreamEntry, StreamMessage};
use serde_json::{Value, json};

use super::message::{self, Content, hex};
use super::{address, delta};

/// How long a request with `wait` waits for an entry.
const WAIT: Duration = Duration::from_secs(10);
/// Characters of a message as it is stored, and of text. The download has all.
const RAW_MAX: usize = 2000;
const TEXT_MAX: usize = 50_000;
/// Bytes of binary data.
const BINARY_MAX: usize = 32;

pub(super) async fn get(view: View, query: Values) -> Response {
    let wait = if query.has("wait") { WAIT } else { Duration::ZERO };
    let page = match message::read(&view, &address::read(&query), query.raw("offset"), wait).await {
        Ok(page) => page,
        // The offset is one of an earlier stream with this address.
        Err(failure) if failure.code == Failure::OUT_OF_RANGE => {
            return StatusCode::GONE.into_response();
        }
        Err(failure) => return (failure.status(), failure.message).into_response(),
    };
    let entries = page.entries.iter().map(|it| entry(it, &page.content_type, &view.zone));
    let messages = page.entries.iter().filter_map(|entry| entry.message.as_ref());
    let undecoded = view.decoding().problem;
    let answer = json!({
        "entries": Vec::from_iter(entries),
        "bytes": messages.map(|message| message.data.len()).sum::<usize>(),
        "offset": page.next_offset,
        "upToDate": page.up_to_date,
        "closed": page.closed,
        "notice": match undecoded.is_empty() {
            true => page.notice.clone(),
            false => format!("The codec server did not decode all messages: {undecoded}"),
        },
    });
    ([(CONTENT_TYPE, "application/json")], answer.to_string()).into_response()
}

/// A mark has no `raw`. Messages go to the browser as strings, because JavaScript would change their large numbers.
fn entry(entry: &StreamEntry, content_type: &str, zone: &TimeZone) -> Value {
    let mut shown =
        entry.message.as_ref().map_or_else(|| json!({}), |it| message(it, content_type));
    if let Some(time) = time(entry.time.as_ref()) {
        shown["time"] = time.to_zoned(zone.clone()).strftime("%H:%M:%S%.3f").to_string().into();
        shown["at"] = time.as_millisecond().into();
    }
    if let Some(producer) = entry.producer.as_ref().filter(|producer| !producer.id.is_empty()) {
        shown["producer"] = producer.id.as_str().into();
        shown["attempt"] = producer.attempt.into();
    }
    if !entry.topic.is_empty() {
        shown["topic"] = text::cut(&entry.topic, 100).into();
    }
    shown
}

/// `text` and `hex` are joined with the text before them. Messages without either are folded by their `kind`.
fn message(message: &StreamMessage, content_type: &str) -> Value {
    let raw = |text: &str| text::cut(text, RAW_MAX);
    let data = &message.data;
    match message::content(message, content_type) {
        Content::Text(text) => json!({ "raw": raw(text), "text": text::cut(text, TEXT_MAX) }),
        Content::SplitText if data.len() <= TEXT_MAX => {
            json!({ "raw": raw(&String::from_utf8_lossy(data)), "hex": hex(data) })
        }
        Content::SplitText => {
            let text = String::from_utf8_lossy(data);
            json!({ "raw": raw(&text), "text": text::cut(&text, TEXT_MAX) })
        }
        Content::Json(stored) => {
            let value = payload::small_json(Some(&payload::json(stored)));
            match delta::text(&value) {
                Some(text) => json!({ "raw": raw(stored), "text": text::cut(text, TEXT_MAX) }),
                None => json!({ "raw": raw(stored), "kind": kind(&value) }),
            }
        }
        Content::Binary => {
            let encoding = message.metadata.get("encoding").map(|it| String::from_utf8_lossy(it));
            let kind = text::cut(encoding.as_deref().unwrap_or("binary data"), 100);
            let begin = hex(&data[..data.len().min(BINARY_MAX)]);
            let more = if data.len() > BINARY_MAX { "…" } else { "" };
            let raw = format!("{} of {kind}: {begin}{more}", size(data.len() as u64));
            json!({ "raw": raw, "kind": kind })
        }
    }
}

/// The type of a piece that is no text, such as a piece of a tool's arguments. Hundreds of them follow one another.
fn kind(message: &Value) -> Option<String> {
    let mut types =
        ["type", "event_kind", "object"].iter().filter_map(|it| message.get(it)?.as_str());
    let is_piece = |kind: &&str| kind.contains("delta") || kind.contains("chunk");
    types.find(is_piece).map(|kind| text::cut(kind, 100))
}
