//! A stream as a file: all that it has now, with its failed attempts.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::payload::attachment;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::time;
use axum::body::Body;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use proto::steadfast::api::v1::{ReadStreamResponse, StreamEntry};
use serde_json::Value;

use super::address;
use super::message::{self, Content, hex, is_json};

/// Sends page after page, so a long stream needs little memory.
pub(super) async fn get(view: View, query: Values) -> Result<Response, Failure> {
    let address = address::read(&query);
    let first = message::read(&view, &address, "", Duration::ZERO).await?;
    let name = if address.name.is_empty() { &address.workflow_id } else { &address.name };
    let ending = match &*first.content_type {
        content_type if is_json(content_type) => "jsonl",
        content_type if content_type.starts_with("text/") => "txt",
        _ => "bin",
    };
    // A browser must not show it as a page: the stream may be HTML.
    let headers = [
        (CONTENT_TYPE, "application/octet-stream".to_owned()),
        (CONTENT_DISPOSITION, attachment(&format!("{}.{ending}", text::cut(name, 80)))),
    ];
    // `None` after the last page.
    let parts = stream::try_unfold(Some((view, address, first)), |state| async move {
        let Some((view, address, page)) = state else { return Ok(None) };
        if page.up_to_date || page.closed {
            return Ok(Some((bytes(&page), None)));
        }
        let next = message::read(&view, &address, &page.next_offset, Duration::ZERO).await;
        let next = next.map_err(|failure| failure.message)?;
        Ok::<_, String>(Some((bytes(&page), Some((view, address, next)))))
    });
    Ok((headers, Body::from_stream(parts)).into_response())
}

/// A line for each entry of a JSON stream, and the bytes of any other stream.
fn bytes(page: &ReadStreamResponse) -> Vec<u8> {
    if is_json(&page.content_type) {
        return page
            .entries
            .iter()
            .flat_map(|it| line(it, &page.content_type).into_bytes())
            .collect();
    }
    let messages = page.entries.iter().filter_map(|entry| entry.message.as_ref());
    messages.flat_map(|message| message.data.iter().copied()).collect()
}

/// The data stays as it is written, so its large numbers stay, too.
fn line(entry: &StreamEntry, content_type: &str) -> String {
    let string = |name: &str, text: &str| format!("\"{name}\":{}", Value::from(text));
    let mut fields = vec![string("offset", &entry.offset)];
    fields.extend(time(entry.time.as_ref()).map(|time| string("time", &time.to_string())));
    if let Some(producer) = entry.producer.as_ref().filter(|producer| !producer.id.is_empty()) {
        fields.extend([
            string("producer", &producer.id),
            format!("\"attempt\":{}", producer.attempt),
        ]);
    }
    if !entry.topic.is_empty() {
        fields.push(string("topic", &entry.topic));
    }
    fields.push(match entry.message.as_ref().map(|it| (it, message::content(it, content_type))) {
        None => "\"retry\":true".to_owned(),
        Some((_, Content::Json(json))) => format!("\"data\":{}", json.replace(['\n', '\r'], " ")),
        Some((_, Content::Text(text))) => string("data", text),
        Some((message, Content::SplitText | Content::Binary)) => string("hex", &hex(&message.data)),
    });
    format!("{{{}}}\n", fields.join(","))
}
