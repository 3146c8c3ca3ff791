//! What an event has done, in words.

use crate::kit::component::{Style, coloured_icon, name, style, workflow_address};
use crate::kit::view::View;
use maud::{Html, html};
use proto::steadfast::api::v1::event_outcome::Kind;
use proto::steadfast::api::v1::{Condition, Event, EventOutcome};

use crate::pages::functions::style_of;

/// A row of a list has room for this many.
const IN_A_ROW: usize = 3;

pub(super) fn all(view: &View, event: &Event) -> Html {
    html! {
        ul.tree { @for outcome in &event.outcomes { li { (shown(view, outcome)) } } }
        (rest(event, event.outcomes.len()))
    }
}

pub(super) fn first(view: &View, event: &Event) -> Html {
    html! {
        @for outcome in event.outcomes.iter().take(IN_A_ROW) { div { (shown(view, outcome)) } }
        (rest(event, IN_A_ROW))
    }
}

fn rest(event: &Event, shown: usize) -> Html {
    html! {
        @if event.is_pending {
            span.soft { "The server is still matching it to functions." }
        } @else if event.outcomes.is_empty() {
            span.soft { "Nothing was listening for it when it arrived." }
        } @else if event.has_more_outcomes || event.outcomes.len() > shown {
            span.soft { "and more" }
        }
    }
}

fn shown(view: &View, outcome: &EventOutcome) -> Html {
    let said = |condition, word| Style { word, ..style(condition) };
    let style = match outcome.kind() {
        Kind::Unspecified | Kind::Started => style_of(outcome.run_status(), outcome.is_run_stuck),
        Kind::Resumed => said(Condition::ContinuedAsNew, "Resumed"),
        Kind::Canceled => said(Condition::Canceled, "Canceled by it"),
        Kind::Held => said(Condition::Waiting, "Held back"),
        Kind::Skipped => said(Condition::Canceled, "Skipped"),
        Kind::Failed => said(Condition::Failed, "Not delivered"),
        Kind::SentToWorkflow => said(Condition::ContinuedAsNew, "Sent to a workflow"),
    };
    let EventOutcome { function_id, run_id, rule, workflow_id, detail, .. } = outcome;
    let (address, receiver) = match (run_id.is_empty(), rule.is_empty()) {
        (_, false) if outcome.kind() != Kind::SentToWorkflow => (view.link(["event-rules"]), rule),
        (_, false) => (workflow_address(view, workflow_id, ""), workflow_id),
        (false, true) => (view.link(["function-runs", run_id]), function_id),
        (true, true) => (view.link(["functions", function_id]), function_id),
    };
    html! {
        (coloured_icon(style.icon, style.class)) " "
        @if !receiver.is_empty() { a href=(address) { (name::shown(receiver, 100)) } " " }
        span.soft { (style.word) @if !detail.is_empty() { ": " (text::cut(detail, 300)) } }
    }
}
