//! How things stand with a workflow, in its header and its title.

use jiff::Timestamp;
use maud::{Markup, html};
use proto::steadfast::api::v1::{Condition, Explanation};
use ui_kit::component::{count, look, st};
use ui_kit::view::View;
use ui_kit::words::time;

/// The state in words: "Running, but stuck for 41 min", "Failed at 01:46:54".
pub(crate) fn state(
    view: &View,
    condition: Condition,
    explanation: Option<&Explanation>,
    close: Option<Timestamp>,
) -> Markup {
    let look = look(condition);
    let said = |words: Markup| st(&look, html! { span { (words) } });
    if let Some(close) = close {
        return said(html! { (look.word) " at " (view.when(close)) });
    }
    let since = explanation.and_then(|explanation| time(explanation.since.as_ref()));
    let lasting = html! { @if let Some(since) = since { " for " (count::since(view, since)) } };
    match condition {
        Condition::Stuck => said(html! { "Running, but stuck" (lasting) }),
        Condition::Retrying => said(html! { "Running, retrying" (lasting) }),
        Condition::Waiting => said(html! { "Running, waiting as designed" }),
        Condition::Paused => said(html! { "Paused" (lasting) }),
        _ => st(&look, look.word),
    }
}
