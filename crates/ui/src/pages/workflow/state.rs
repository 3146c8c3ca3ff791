//! How things stand with a workflow, in its header and its title.

use crate::kit::component::{count, st, style};
use crate::kit::view::View;
use crate::kit::words::time;
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, Explanation, Level};

/// The state in words: "Running, but stuck for 41 min", "Failed at 01:46:54".
pub(crate) fn state(
    view: &View,
    condition: Condition,
    explanation: Option<&Explanation>,
    close: Option<Timestamp>,
) -> Html {
    let style = style(condition);
    let said = |words: Html| st(&style, html! { span { (words) } });
    if let Some(close) = close {
        return said(html! { (style.word) " at " (view.when(close)) });
    }
    let since = explanation.and_then(|explanation| time(explanation.since.as_ref()));
    let lasting = html! { @if let Some(since) = since { " for " (count::since(view, since)) } };
    let evidence = explanation.map_or(&[][..], |explanation| &explanation.evidence);
    let has_warning = evidence.iter().any(|evidence| evidence.level() == Level::Warning);
    match condition {
        Condition::Stuck => said(html! { "Running, but stuck" (lasting) }),
        Condition::Retrying => said(html! { "Running, retrying" (lasting) }),
        Condition::Waiting if has_warning => said(html! { "Running, waiting with a warning" }),
        Condition::Waiting => said(html! { "Running, waiting as designed" }),
        Condition::Paused => said(html! { "Paused" (lasting) }),
        _ => st(&style, style.word),
    }
}
