//! Turns the entries of a page into the body of an answer, or into server-sent events (docs/reference/stream-protocol.md#views).

use std::mem::take;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::{ReadStreamResponse, StreamEntry, StreamMessage};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::position::{END, Position};

const JSON: &str = "application/json";

/// How the protocol treats a content type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Json,
    Text,
    Binary,
}

impl Content {
    pub(super) fn of(content_type: &str) -> Self {
        match content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase() {
            essence if essence == JSON => Self::Json,
            essence if essence.starts_with("text/") => Self::Text,
            _ => Self::Binary,
        }
    }
}

/// What a reader sees of a stream.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct View {
    /// Whether each entry is a JSON object with its offset and its producer.
    pub(super) shows_entries: bool,
    /// Whether the stream is that of Workflow Streams.
    pub(super) has_topics: bool,
    /// Empty means all.
    pub(super) topics: Vec<String>,
}

/// The bytes for a page, and where its reader goes on.
#[derive(Debug, Clone)]
pub(super) struct Encoded {
    pub(super) bytes: Bytes,
    pub(super) next: Position,
}

impl View {
    pub(super) fn content_type<'t>(&self, of_stream: &'t str) -> &'t str {
        if self.shows_entries || self.has_topics { JSON } else { of_stream }
    }

    /// Whether events have the messages in base64. A stream that does not exist yet has no content type.
    pub(super) fn is_binary(&self, of_stream: &str) -> bool {
        !of_stream.is_empty() && Content::of(self.content_type(of_stream)) == Content::Binary
    }

    pub(super) fn shows(&self, entry: &StreamEntry) -> bool {
        if entry.message.is_none() {
            // A mark has no topic, and concerns the readers of all.
            return self.shows_entries;
        }
        self.topics.is_empty() || self.topics.contains(&entry.topic)
    }

    /// `rest` is that of the position at which the page begins.
    pub(super) fn body(&self, page: &ReadStreamResponse, rest: &[u8]) -> Encoded {
        let mut batch = Batch::new(self, page, rest);
        for entry in &page.entries {
            batch.add(entry);
        }
        let bytes = match batch.shown {
            Content::Json => batch.take_array(),
            Content::Text | Content::Binary => take(&mut batch.bytes),
        };
        Encoded { bytes: bytes.into(), next: batch.position(&page.next_offset) }
    }

    /// The last event is always a control event. Each has an id, so a connection may break between any two.
    pub(super) fn events(&self, page: &ReadStreamResponse, rest: &[u8], cursor: u64) -> Encoded {
        let (mut batch, mut out) = (Batch::new(self, page, rest), String::new());
        let mut offset = "";
        for entry in &page.entries {
            if entry.message.is_none() && !self.shows_entries {
                if let Some(data) = batch.take_data(false) {
                    let id = batch.position(offset).to_string();
                    out += &event("data", &data, &id);
                    let control =
                        json!({ "streamNextOffset": id, "streamCursor": cursor.to_string() });
                    out += &event("control", &control.to_string(), &id);
                }
                // No later bytes belong to a character that the failed attempt has begun.
                batch.bytes.clear();
                let producer = entry.producer.clone().unwrap_or_default();
                let mark = json!({ "producer": producer.id, "attempt": producer.attempt });
                out += &event("retry", &mark.to_string(), &entry.offset);
            }
            batch.add(entry);
            offset = &entry.offset;
        }
        let data = batch.take_data(page.closed);
        let next = batch.position(&page.next_offset);
        out.extend(data.map(|data| event("data", &data, &next.to_string())));
        out += &last_control(page, &next.to_string(), cursor);
        Encoded { bytes: out.into(), next }
    }
}

fn last_control(page: &ReadStreamResponse, next: &str, cursor: u64) -> String {
    let mut control = json!({ "streamNextOffset": next });
    if page.up_to_date || page.closed {
        control["upToDate"] = true.into();
    }
    match page.closed {
        true => control["streamClosed"] = true.into(),
        false => control["streamCursor"] = cursor.to_string().into(),
    }
    event("control", &control.to_string(), &[next, if page.closed { END } else { "" }].concat())
}

/// A server-sent event. Each line of `data` gets a field of its own, so no data can end the event or begin another.
pub(super) fn event(name: &str, data: &str, id: &str) -> String {
    let mut out = format!("event: {name}\n");
    for line in data.split("\r\n").flat_map(|part| part.split(['\r', '\n'])) {
        // Clients drop one space behind the colon.
        out.extend([if line.starts_with(' ') { "data: " } else { "data:" }, line, "\n"]);
    }
    if !id.is_empty() {
        out.extend(["id: ", id, "\n"]);
    }
    out + "\n"
}

/// The messages for one body or one data event.
struct Batch<'v> {
    view: &'v View,
    stored: Content,
    shown: Content,
    /// JSON values, with commas between them.
    values: Vec<u8>,
    /// The bytes of a stream that is not JSON, as far as they are not encoded yet.
    bytes: Vec<u8>,
}

impl<'v> Batch<'v> {
    fn new(view: &'v View, page: &ReadStreamResponse, rest: &[u8]) -> Self {
        let stored = Content::of(&page.content_type);
        let shown = Content::of(view.content_type(&page.content_type));
        let bytes = if stored == Content::Text { rest.to_vec() } else { Vec::new() };
        Self { view, stored, shown, values: Vec::new(), bytes }
    }

    fn position(&self, offset: &str) -> Position {
        Position::new(offset, &self.bytes)
    }

    fn add(&mut self, entry: &StreamEntry) {
        match &entry.message {
            _ if !self.view.shows(entry) => {}
            Some(message) if self.shown != Content::Json => self.bytes.extend(&message.data),
            Some(message) if !self.view.shows_entries && !self.view.has_topics => {
                self.add_value(&message.data);
            }
            _ => {
                let object = self.object(entry);
                self.add_value(object.as_bytes());
            }
        }
    }

    fn add_value(&mut self, value: &[u8]) {
        if !self.values.is_empty() {
            self.values.push(b',');
        }
        self.values.extend(value);
    }

    fn object(&mut self, entry: &StreamEntry) -> String {
        let mut fields = Vec::new();
        let mut field = |name: &str, value: Value| fields.push(format!("\"{name}\":{value}"));
        let data = entry.message.as_ref().map(|message| self.data(message));
        if data.is_none() {
            self.bytes.clear();
            field("retry", true.into());
        }
        if self.view.shows_entries {
            let producer = entry.producer.as_ref().filter(|producer| !producer.id.is_empty());
            field("offset", self.position(&entry.offset).to_string().into());
            field("producer", producer.map(|producer| producer.id.as_str()).into());
            field("attempt", producer.map(|producer| producer.attempt).into());
            field("time", entry.time.as_ref().and_then(date).into());
        }
        if self.view.has_topics {
            field("topic", entry.topic.as_str().into());
        }
        if let Some((data, encoding)) = data {
            fields.extend(encoding.map(|name| format!("\"encoding\":{}", Value::from(name))));
            fields.push(format!("\"data\":{data}"));
        }
        format!("{{{}}}", fields.join(","))
    }

    /// A message as JSON, and its encoding if that JSON is a string in base64.
    fn data(&mut self, message: &StreamMessage) -> (String, Option<String>) {
        let encoding = message.metadata.get("encoding").map(|name| String::from_utf8_lossy(name));
        let json = || serde_json::from_slice::<&RawValue>(&message.data).ok().map(RawValue::get);
        let data = match (encoding.as_deref(), self.stored) {
            (Some("binary/null"), _) => Some("null".to_owned()),
            (Some("json/plain" | "json/protobuf"), _) | (None, Content::Json) => {
                json().map(str::to_owned)
            }
            (None, Content::Text) => {
                self.bytes.extend(&message.data);
                Some(Value::from(self.take_text()).to_string())
            }
            _ => None,
        };
        let Some(data) = data else {
            let encoding = encoding.as_deref().unwrap_or("base64").to_owned();
            return (format!("\"{}\"", STANDARD.encode(&message.data)), Some(encoding));
        };
        (data, None)
    }

    fn take_array(&mut self) -> Vec<u8> {
        [&b"["[..], &take(&mut self.values), b"]"].concat()
    }

    /// Leaves a character at the end that the next message may complete.
    fn take_text(&mut self) -> String {
        let last = self.bytes.utf8_chunks().last().map_or(&[][..], |chunk| chunk.invalid());
        let is_begun = str::from_utf8(last).is_err_and(|error| error.error_len().is_none());
        let whole = self.bytes.len() - if is_begun { last.len() } else { 0 };
        String::from_utf8_lossy(self.bytes.drain(..whole).as_slice()).into_owned()
    }

    /// The data of an event, if there is any.
    fn take_data(&mut self, is_last: bool) -> Option<String> {
        let data = match self.shown {
            Content::Json if self.values.is_empty() => return None,
            Content::Json => String::from_utf8_lossy(&self.take_array()).into_owned(),
            Content::Text if is_last => {
                String::from_utf8_lossy(&take(&mut self.bytes)).into_owned()
            }
            Content::Text => self.take_text(),
            Content::Binary => STANDARD.encode(take(&mut self.bytes)),
        };
        (!data.is_empty()).then_some(data)
    }
}

/// In the form of RFC 3339.
pub(super) fn date(time: &proto::Timestamp) -> Option<String> {
    let time = jiff::Timestamp::from_nanosecond(Timestamp::from_proto(time).0.into());
    time.ok().map(|time| time.to_string())
}

#[cfg(test)]
mod tests {
    use proto::steadfast::api::v1::StreamProducer;

    use super::*;

    /// `None` is a mark.
    fn page(content_type: &str, messages: &[Option<&[u8]>]) -> ReadStreamResponse {
        let entry = |(index, data): (usize, &Option<&[u8]>)| StreamEntry {
            offset: (index + 1).to_string(),
            message: data
                .map(|data| StreamMessage { data: data.to_vec().into(), ..Default::default() }),
            producer: Some(StreamProducer { id: "p".into(), attempt: 2, ..Default::default() }),
            ..Default::default()
        };
        ReadStreamResponse {
            entries: messages.iter().enumerate().map(entry).collect(),
            next_offset: messages.len().to_string(),
            content_type: content_type.into(),
            ..Default::default()
        }
    }

    /// The lines of the events, without the data of control events.
    fn lines(encoded: &Encoded) -> Vec<&str> {
        let lines = str::from_utf8(&encoded.bytes).unwrap().split('\n');
        lines.filter(|line| !line.is_empty() && !line.contains("streamNextOffset")).collect()
    }

    #[test]
    fn no_line_break_ends_an_event() {
        let text = event("data", " a\r\n\revent: b\n\nid: c\n", "1");
        assert_eq!(
            text,
            "event: data\ndata:  a\ndata:\ndata:event: b\ndata:\ndata:id: c\ndata:\nid: 1\n\n"
        );
    }

    #[test]
    fn a_character_may_be_split_anywhere() {
        let bytes = "a😀é€".as_bytes();
        for size in 1..bytes.len() {
            let (mut text, mut rest) = (String::new(), Vec::new());
            for part in bytes.chunks(size) {
                let encoded = View::default().events(&page("text/plain", &[Some(part)]), &rest, 0);
                text.extend(lines(&encoded).iter().filter_map(|line| line.strip_prefix("data:")));
                rest = Position::parse(&encoded.next.to_string()).unwrap().rest;
            }
            assert_eq!((text.as_bytes(), rest.len()), (bytes, 0), "{size}");
        }
    }

    #[test]
    fn a_mark_stands_between_the_attempts_and_ends_a_split_character() {
        let mut page = page("text/plain", &[Some(b"a\xe2"), None, Some(b"b")]);
        page.closed = true;
        let encoded = View::default().events(&page, &[], 0);
        let lines = lines(&encoded);
        assert_eq!(lines[..5], ["event: data", "data:a", "id: 1~e2", "event: control", "id: 1~e2"]);
        assert_eq!([lines[5], lines[7]], ["event: retry", "id: 2"]);
        assert_eq!(lines[8..], ["event: data", "data:b", "id: 3", "event: control", "id: 3~end"]);
    }

    #[test]
    fn a_reader_of_one_topic_gets_the_marks() {
        let view = View { shows_entries: true, has_topics: true, topics: vec!["t".into()] };
        let page = page(JSON, &[None, Some(b"1")]);
        assert!(view.shows(&page.entries[0]));
        assert!(!view.shows(&page.entries[1]));
    }

    #[test]
    fn entries_have_each_content_as_json() {
        let view = View { shows_entries: true, ..View::default() };
        for (content_type, data, encoding) in [
            ("application/json; charset=utf-8", json!([1]), Value::Null),
            ("TEXT/plain", json!("[\r1]"), Value::Null),
            ("image/png", json!("Ww0xXQ=="), json!("base64")),
        ] {
            let body = view.body(&page(content_type, &[None, Some(b"[\r1]")]), &[]);
            let entries: Value = serde_json::from_slice(&body.bytes).unwrap();
            let mark = json!({ "offset": "1", "producer": "p", "attempt": 2, "time": null, "retry": true });
            assert_eq!(entries[0], mark);
            assert_eq!((&entries[1]["data"], &entries[1]["encoding"]), (&data, &encoding));
        }
    }
}
