//! Payloads: sent as the text that was stored, never parsed and printed again. `ui/assets/json.js` indents it.

use std::borrow::Cow;
use std::cell::Cell;

use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use proto::temporal::api::common::v1::{Payload, Payloads};

use super::icon;
pub(crate) use crate::kit::view::LEFT_OUT;
use crate::kit::view::View;
use crate::kit::words::{counted, size};

/// How many more bytes of data a part of a page may show, so that the page stays small.
pub(crate) struct Room(Cell<usize>);

/// The least that a page shows of each payload.
const PREVIEW_BYTES: usize = 80;

impl Room {
    pub(crate) fn new(bytes: usize) -> Self {
        Self(Cell::new(bytes))
    }

    /// How many of `wanted` bytes of a payload may be shown.
    pub(crate) fn take(&self, wanted: usize, payload: &Payload) -> usize {
        let given = wanted.min(self.0.get()).max(PREVIEW_BYTES);
        self.0.set(self.0.get().saturating_sub(given.min(payload.data.len())));
        given
    }
}

/// The most that a page shows of one payload.
const FIGURE_BYTES: usize = 4_000;
/// The most values of one kind that a page shows.
const FIGURES_MAX: usize = 5;
/// The most short values that share a figure.
const SHORT_VALUES_MAX: usize = 10;

fn metadata<'a>(payload: &'a Payload, key: &str) -> Cow<'a, str> {
    payload.metadata.get(key).map_or(Cow::Borrowed(""), |value| String::from_utf8_lossy(value))
}

fn is_left_out(payload: &Payload) -> bool {
    metadata(payload, "encoding") == LEFT_OUT
}

/// The stored text, if it is text.
pub(crate) fn text(payload: &Payload) -> Option<&str> {
    let encoding = metadata(payload, "encoding");
    match &*encoding {
        "binary/null" => Some("null"),
        "json/plain" | "json/protobuf" | "" => std::str::from_utf8(&payload.data).ok(),
        "binary/plain" => std::str::from_utf8(&payload.data)
            .ok()
            .filter(|text| !text.chars().any(|c| c.is_control() && !c.is_whitespace())),
        _ => None,
    }
}

/// A JSON text as a payload, exactly as it is written.
pub(crate) fn json(text: impl Into<String>) -> Payload {
    let metadata = [("encoding".to_owned(), "json/plain".into())].into();
    Payload { metadata, data: text.into().into(), ..Payload::default() }
}

/// The JSON in a payload. `null` if it is large: a tree can take a hundred times the memory of its text.
pub(crate) fn small_json(payload: Option<&Payload>) -> serde_json::Value {
    const BYTES_MAX: usize = 256 << 10;
    let text = payload.and_then(text).filter(|text| text.len() <= BYTES_MAX);
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// The string in a payload that holds one.
pub(crate) fn string(payload: &Payload) -> Option<String> {
    serde_json::from_str(text(payload)?).ok()
}

/// Whether a search attribute is a number.
pub(crate) fn is_number(payload: &Payload) -> bool {
    matches!(&*metadata(payload, "type"), "Int" | "Double")
}

/// The value of a search attribute or a memo: texts without quotes, times in the visitor's zone, and numbers as they were
/// stored.
pub(crate) fn attribute(view: &View, payload: &Payload) -> String {
    let Some(stored) = text(payload) else { return metadata(payload, "encoding").into_owned() };
    let is_time = metadata(payload, "type") == "Datetime";
    let one = |text: &str| match text.parse() {
        Ok(time) if is_time => view.when(time),
        _ => text.to_owned(),
    };
    let single = serde_json::from_str::<String>(stored).map(|text| vec![text]);
    match single.or_else(|_| serde_json::from_str(stored)) {
        Ok(texts) => texts.iter().map(|text| one(text)).collect::<Vec<_>>().join(", "),
        Err(_) => stored.to_owned(),
    }
}

/// Several payloads as one: a JSON array if all are text, and else the encoded message `Payloads`.
pub(crate) fn joined(payloads: &[Payload]) -> Payload {
    match payloads.iter().map(text).collect::<Option<Vec<_>>>() {
        Some(texts) => json(format!("[{}]", texts.join(",\n"))),
        None => Payload {
            metadata: [("encoding".to_owned(), "binary/protobuf".into())].into(),
            data: prost::Message::encode_to_vec(&Payloads { payloads: payloads.to_vec() }).into(),
            ..Payload::default()
        },
    }
}

/// The header for a file with this name, in characters that every file system takes.
pub(crate) fn attachment(name: &str) -> String {
    let name = name.chars().take(100);
    let name = name.map(|c| if c.is_ascii_alphanumeric() || "-_.".contains(c) { c } else { '_' });
    format!("attachment; filename=\"{}\"", name.collect::<String>())
}

/// The stored bytes as a file. Browsers must not show it as a page: the data may be HTML.
pub(crate) fn download(payload: Payload, name: &str) -> Response {
    let (kind, ending) = match text(&payload) {
        Some(_) => ("text/plain; charset=utf-8", "json"),
        None => ("application/octet-stream", "bin"),
    };
    let headers = [
        (CONTENT_TYPE, kind.to_owned()),
        (CONTENT_DISPOSITION, attachment(&format!("{name}.{ending}"))),
        (X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
    ];
    (headers, payload.data).into_response()
}

/// At most this many bytes of a text, and whether that is all of it.
fn cut(text: &str, bytes: usize) -> (&str, bool) {
    let end = text.floor_char_boundary(bytes);
    (&text[..end], end == text.len())
}

/// One payload in a line of text.
pub(crate) fn inline(payload: &Payload, bytes: usize) -> Html {
    match text(payload) {
        Some(text) => {
            let (shown, all) = cut(text, bytes);
            html! { code { (shown) @if !all { "…" } } }
        }
        None if is_left_out(payload) => html! { span.soft { "a large input" } },
        None => {
            html! { span.soft { (metadata(payload, "encoding")) ", " (size(payload.data.len() as u64)) } }
        }
    }
}

/// The first value in a JSON text that is neither an object nor a list, as it is written there. Tells steps apart.
pub(crate) fn first_value(text: &str) -> Option<&str> {
    let bytes = text.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        match bytes[at] {
            b'"' => {
                let start = at + 1;
                at = start;
                while at < bytes.len() && bytes[at] != b'"' {
                    at += if bytes[at] == b'\\' { 2 } else { 1 };
                }
                let value = text.get(start..at)?;
                at += 1;
                let is_key = text.get(at..)?.trim_start().starts_with(':');
                if !is_key {
                    return Some(value);
                }
            }
            b'-' | b'0'..=b'9' | b'a'..=b'z' => {
                let rest = text.get(at..)?;
                let end = rest.find([',', ']', '}', ' ', '\n']).unwrap_or(rest.len());
                return rest.get(..end);
            }
            _ => at += 1,
        }
    }
    None
}

pub(crate) fn is_json(text: &str) -> bool {
    serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok()
}

/// A payload with its size, and buttons that copy and download it. Shows at most `bytes` of it.
fn figure(title: &str, place: &str, payload: &Payload, download: &str, bytes: usize) -> Html {
    let length = payload.data.len();
    let text = text(payload);
    let (shown, all) = text.map_or(("", false), |text| cut(text, bytes));
    let encoding = metadata(payload, "encoding");
    let label = title.to_lowercase();
    html! {
        figure {
            figcaption {
                b { (title) } " " (place)
                @if !place.is_empty() { ", " }
                @if text.is_none() { (encoding) ", " }
                (size(length as u64))
                @if text.is_some() {
                    " "
                    button.copy type="button" title="Copy" aria-label={ "Copy " (label) }
                        data-copy-from=[(!all).then_some(download)] data-copy-figure[all] { (icon("i-copy")) }
                }
                a.copy href=(download) download title="Download" aria-label={ "Download " (label) } { (icon("i-get")) }
            }
            pre tabindex="0" data-json[text.is_some_and(is_json)] data-rest=[(!all).then_some(download)] {
                @match text {
                    Some(_) => {
                        (shown)
                        @if !all { i { "… " (size((length - shown.len()) as u64)) " more" } }
                    }
                    None => i { (metadata(payload, "messageType")) " Download it to read it with your own tools." },
                }
            }
        }
    }
}

/// Values that belong together, with a figure for each. `download` is the address of their data without the index.
pub(crate) fn figures(title: &str, payloads: &[Payload], download: &str, room: &Room) -> Html {
    if payloads.first().is_some_and(is_left_out) {
        let link = html! { a href={ (download) "&index=all" } download { "Download it" } };
        return html! { figure { figcaption { b { (title) } } pre { i { "Too large for this page. " (link) } } } };
    }
    let count = payloads.len();
    if let Some(list) = short_list(payloads) {
        return figure(
            title,
            &counted(count as i64, "value"),
            &json(list),
            &format!("{download}&index=all"),
            FIGURE_BYTES,
        );
    }
    html! {
        @for (index, payload) in payloads.iter().enumerate().take(FIGURES_MAX) {
            @let place = if count > 1 { format!("{} of {count}", index + 1) } else { String::new() };
            @let bytes = room.take(FIGURE_BYTES, payload);
            (figure(title, &place, payload, &format!("{download}&index={index}"), bytes))
        }
        @if count > FIGURES_MAX { p.soft { (counted((count - FIGURES_MAX) as i64, "more value")) } }
    }
}

/// Several short JSON values as one list, each as it was stored.
fn short_list(payloads: &[Payload]) -> Option<String> {
    let short = |payload| text(payload).filter(|text| text.len() <= PREVIEW_BYTES && is_json(text));
    let texts = payloads.iter().map(short).collect::<Option<Vec<_>>>()?;
    (2..=SHORT_VALUES_MAX).contains(&texts.len()).then(|| format!("[{}]", texts.join(",")))
}

/// Something that has no data yet, or never will.
pub(crate) fn empty_figure(title: &str, note: &str, explanation: &str) -> Html {
    html! { figure { figcaption { b { (title) } " " (note) } pre { i { (explanation) } } } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_shown_as_it_was_stored() {
        let page = figure(
            "Input",
            "",
            &json("{\"id\":9007199254740993, \"x\": 12.00}"),
            "/x",
            FIGURE_BYTES,
        );
        assert!(
            page.into_string().contains("{&quot;id&quot;:9007199254740993, &quot;x&quot;: 12.00}")
        );
        let page = figure("Input", "", &json("\"<script>ä\""), "/x", 10);
        assert!(page.into_string().contains("&quot;&lt;script&gt;<i>… 3 bytes more"));
    }

    #[test]
    fn only_short_values_share_a_figure() {
        let shown = |texts: &[&str]| {
            let payloads = Vec::from_iter(texts.iter().map(|text| json(*text)));
            figures("Input", &payloads, "/x?", &Room::new(1000)).into_string()
        };
        assert!(shown(&["1.0", "true", "null"]).contains(">[1.0,true,null]<"));
        assert_eq!(shown(&["1", &"2".repeat(100)]).matches("<figure>").count(), 2);
    }

    #[test]
    fn the_first_value_tells_steps_apart() {
        let found = [
            (r#"{"order": {"id": "48213"}, "n": 2}"#, Some("48213")),
            (r#"[ 9007199254740993 ]"#, Some("9007199254740993")),
            (r#""a \" b""#, Some(r#"a \" b"#)),
            ("true", Some("true")),
            ("{}", None),
            (r#"{"a"#, None),
            (r#""ends with \"#, None),
        ];
        for (text, value) in found {
            assert_eq!(first_value(text), value, "{text}");
        }
    }
}
