//! Spans until or since a moment. The script keeps them up to date.

use std::time::Duration;

use jiff::Timestamp;
use maud::{Html, html};

use crate::kit::view::View;
use crate::kit::words::span_text;

fn counting(time: Timestamp, span: &str, kind: &str) -> Html {
    html! { time datetime=(time.strftime("%Y-%m-%dT%H:%M:%S%.3fZ")) data-count=(kind) { (span) } }
}

/// "41 min ago", or "in 2 min" for a moment that is still to come.
pub(crate) fn ago(view: &View, time: Timestamp) -> Html {
    match Duration::try_from(view.now.duration_since(time)) {
        Ok(span) => counting(time, &format!("{} ago", span_text(span)), "ago"),
        Err(_) => until(view, time),
    }
}

/// "in 2 min 5 s", or "now" for a moment that has passed.
pub(crate) fn until(view: &View, time: Timestamp) -> Html {
    match Duration::try_from(time.duration_since(view.now)) {
        Ok(span) => counting(time, &format!("in {}", span_text(span)), "in"),
        Err(_) => counting(time, "now", "in"),
    }
}

/// How long something has lasted: "41 min".
pub(crate) fn since(view: &View, time: Timestamp) -> Html {
    let span = Duration::try_from(view.now.duration_since(time)).unwrap_or_default();
    counting(time, &span_text(span), "since")
}
