//! Lists with an address for each page, filter and order.
//!
//! - [`filter`]: the text of a filter.
//! - [`list`]: what an address says about a list.
//! - [`typed`]: a filter as people type it.

pub(crate) mod filter;
pub(crate) mod list;
pub(crate) mod typed;

use axum::response::{IntoResponse as _, Redirect, Response};
use bytes::Bytes;
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::workflowservice::v1::CountWorkflowExecutionsRequest;

use self::filter::Comparison;
use self::list::{List, NO_CHILDREN};
use crate::kit::api::Failure;
use crate::kit::component::{icon, style};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;

/// The filter for workflows that do not progress by themselves. The server knows the reasons.
pub(crate) const STUCK: &str = "SteadfastStuck = true";

/// How many workflows match a filter.
pub(crate) async fn count(view: &View, query: impl Into<String>) -> Result<i64, Failure> {
    let (namespace, query) = (view.namespace.clone(), query.into());
    Ok(view.call(CountWorkflowExecutionsRequest { namespace, query }).await?.count)
}

/// How many have this status. `counts` has the names of statuses.
pub(crate) fn count_of(counts: &[(String, i64)], status: &str) -> i64 {
    counts.iter().find(|(name, _)| name == status).map_or(0, |(_, count)| *count)
}

/// A status in the tabs of a list.
pub(crate) fn status_tab(
    address: &str,
    condition: Condition,
    count: Option<i64>,
    is_current: bool,
) -> Html {
    let style = style(condition);
    html! {
        a.(style.class) href=(address) aria-current=[is_current.then_some("page")] {
            (icon(style.icon)) " " (style.word) @if let Some(count) = count { " " (number(count)) }
        }
    }
}

/// A condition as people say it: "Type is **OrderPayment**".
pub(crate) fn in_words(view: &View, condition: &str) -> Html {
    if condition == NO_CHILDREN {
        return html! { "no child workflows" };
    }
    if condition == STUCK {
        return html! { b { "stuck" } };
    }
    let Some(comparison) = Comparison::read(condition) else {
        return html! { code { (condition) } };
    };
    let name = match &*comparison.name {
        "WorkflowType" => "type",
        "WorkflowId" => "id",
        "ExecutionStatus" => "status",
        "StartTime" => "started",
        "CloseTime" => "closed",
        "SteadfastProblemActivity" => "step",
        "SteadfastProblemError" => "error",
        "SteadfastProblemQueue" => "queue without a worker",
        name => name,
    };
    let value = match comparison.value.parse::<Timestamp>() {
        Ok(time) => view.when(time),
        Err(_) => comparison.value.clone(),
    };
    if comparison.verb() == "after" && value.starts_with("in the ") {
        return html! { (name) " " b { (value) } };
    }
    html! { (name) " " (comparison.verb()) @if !value.is_empty() { " " b { (value) } } }
}

/// "Newer" and "Older".
pub(crate) fn pager(path: &str, list: &List, older: Option<List>) -> Html {
    let link = |name: &str, page: Option<List>| match page {
        Some(page) => html! { a.btn href=(page.address(path)) { (name) } },
        None => html! { button.btn type="button" disabled { (name) } },
    };
    html! { (link("Newer", list.newer())) (link("Older", older)) }
}

/// The link to the next page of a list that is always read in the same order. Nothing on the last one.
pub(crate) fn next_page(path: &str, token: &[u8], rows: i32) -> Html {
    let address = Values::default().with("page", to_hex(token)).after(path);
    html! { @if !token.is_empty() { p { a.btn href=(address) { "Next " (rows) } } } }
}

/// How many rows there are, in words.
pub(crate) fn range(first: usize, shown: usize, total: Option<i64>) -> String {
    let number = |count: usize| number(i64::try_from(count).unwrap_or(i64::MAX));
    let range = match shown {
        0 => return "none".to_owned(),
        _ => format!("{} to {}", number(first + 1), number(first + shown)),
    };
    match total {
        Some(total) => format!("{range} of {}", crate::kit::words::number(total)),
        None => range,
    }
}

/// A page token as an address has it.
pub(crate) fn to_hex(token: &[u8]) -> String {
    token.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Whatever is no token gives one that the server refuses.
pub(crate) fn from_hex(text: &str) -> Bytes {
    let pairs = text.as_bytes().chunks(2).map(|pair| {
        let pair = std::str::from_utf8(pair).unwrap_or_default();
        u8::from_str_radix(pair, 16).unwrap_or_default()
    });
    pairs.collect()
}

/// The search for what was typed into the filter of a list, if that has no comparison.
pub(crate) fn search_instead(view: &View, query: &str) -> Option<Response> {
    let is_text = !query.is_empty() && !filter::looks_like_filter(query);
    let address = Values::of([("q", query)]).after(&view.link(["find"]));
    is_text.then(|| Redirect::to(&address).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_survives_an_address() {
        let bytes = [0, 7, 255, 128, 61];
        assert_eq!(from_hex(&to_hex(&bytes)), bytes[..]);
        assert!(from_hex("").is_empty());
    }
}
