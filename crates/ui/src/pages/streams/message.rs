//! Reads a page of a stream, and tells what its messages are.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::view::View;
use proto::steadfast::api::v1::{
    ReadStreamRequest, ReadStreamResponse, StreamAddress, StreamMessage,
};
use proto::temporal::api::common::v1::Payload;
use serde::de::IgnoredAny;

/// A browser shows a page of this size without a noticeable pause.
const ENTRIES_MAX: u32 = 1000;
const BYTES_MAX: u32 = 256 << 10;

/// Waits up to `wait` for an entry. Messages that are Temporal's payloads come back as the codec server decodes them.
pub(super) async fn read(
    view: &View,
    stream: &StreamAddress,
    offset: &str,
    wait: Duration,
) -> Result<ReadStreamResponse, Failure> {
    let request = ReadStreamRequest {
        namespace: view.namespace.clone(),
        stream: Some(stream.clone()),
        offset: offset.to_owned(),
        wait: wait.try_into().ok(),
        entries_max: ENTRIES_MAX,
        bytes_max: BYTES_MAX,
    };
    let mut page = view.call(request).await?;
    if view.has_codec() {
        decode(view, &mut page).await;
    }
    Ok(page)
}

async fn decode(view: &View, page: &mut ReadStreamResponse) {
    let messages = page.entries.iter_mut().filter_map(|entry| entry.message.as_mut());
    let messages: Vec<_> = messages.filter(|message| !message.metadata.is_empty()).collect();
    let mut stored = Vec::new();
    for message in &messages {
        let (data, metadata) = (message.data.clone(), message.metadata.clone());
        stored.push(Payload { data, metadata, ..Payload::default() });
    }
    let decoded = view.decoded(&stored).await;
    for (message, Payload { data, metadata, .. }) in messages.into_iter().zip(decoded) {
        *message = StreamMessage { data, metadata };
    }
}

pub(super) fn is_json(content_type: &str) -> bool {
    let essence = content_type.split(';').next().unwrap_or_default();
    essence.trim().eq_ignore_ascii_case("application/json")
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Content<'a> {
    Json(&'a str),
    Text(&'a str),
    /// Text whose first or last character is partly in another message.
    SplitText,
    Binary,
}

pub(super) fn content<'a>(message: &'a StreamMessage, content_type: &str) -> Content<'a> {
    let is_json = match message.metadata.get("encoding").map(|encoding| &encoding[..]) {
        None => is_json(content_type),
        Some(b"json/plain" | b"json/protobuf") => true,
        // The AI SDK publishes its events as bytes.
        Some(b"binary/plain") => message.data.starts_with(b"{"),
        Some(b"binary/null") => return Content::Json("null"),
        Some(_) => return Content::Binary,
    };
    // Logs have tabs and line ends, and escape sequences for colours.
    let is_binary = |byte: &u8| *byte < b' ' && !b"\x07\x08\t\n\x0c\r\x1b".contains(byte);
    match std::str::from_utf8(&message.data) {
        Ok(text) if is_json && serde_json::from_str::<IgnoredAny>(text).is_ok() => {
            Content::Json(text)
        }
        _ if message.data.iter().any(is_binary) => Content::Binary,
        Ok(text) => Content::Text(text),
        Err(_) if is_split_text(&message.data) => Content::SplitText,
        Err(_) => Content::Binary,
    }
}

fn is_split_text(bytes: &[u8]) -> bool {
    let continued = bytes.iter().take(3).take_while(|byte| (0x80..0xc0).contains(*byte)).count();
    std::str::from_utf8(&bytes[continued..]).err().is_none_or(|error| error.error_len().is_none())
}

pub(super) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(data: &[u8], encoding: Option<&'static str>) -> StreamMessage {
        let metadata = encoding.map(|encoding| ("encoding".to_owned(), encoding.into()));
        StreamMessage { data: data.to_vec().into(), metadata: metadata.into_iter().collect() }
    }

    #[test]
    fn the_encoding_or_the_type_tells_json_from_text_and_bytes() {
        let (json, bytes) = ("Application/JSON; charset=utf-8", "application/octet-stream");
        let crab = "🦀".as_bytes();
        for (message, content_type, expected) in [
            (message(b"[1]", None), json, Content::Json("[1]")),
            (message(b"[1]", None), bytes, Content::Text("[1]")),
            (message(b"[1]", Some("json/plain")), bytes, Content::Json("[1]")),
            (message(b"[1", Some("json/plain")), json, Content::Text("[1")),
            (message(b"{}", Some("binary/plain")), json, Content::Json("{}")),
            (message(b"42", Some("binary/plain")), json, Content::Text("42")),
            (message(b"[1]", Some("binary/encrypted")), json, Content::Binary),
            (message(&crab[..1], None), bytes, Content::SplitText),
            (message(&crab[1..], None), bytes, Content::SplitText),
            (message(b"a\xffb", None), bytes, Content::Binary),
            (message(b"a\0b", None), bytes, Content::Binary),
        ] {
            assert_eq!(content(&message, content_type), expected, "{message:?}");
        }
    }
}
