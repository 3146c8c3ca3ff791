//! Where a search leads, and the page with its results.

use crate::kit::api::Failure;
use crate::kit::component::found::{address, is_counter};
use crate::kit::component::{none, work_filter, workflows_address};
use crate::kit::listing::filter::looks_like_filter;
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::counted;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{FindWorkRequest, FindWorkResponse, SearchProgress};

use super::results;
use crate::frame::{MenuItem, Page};

fn request(view: &View, text: &str) -> FindWorkRequest {
    FindWorkRequest {
        namespace: view.namespace.clone(),
        text: text.to_owned(),
        in_content: true,
        ..FindWorkRequest::default()
    }
}

/// The page that a search leads to.
pub(crate) async fn destination(view: &View, text: &str) -> String {
    if text.is_empty() {
        return view.link(["workflows"]);
    }
    let results = || Values::of([("q", text)]).after(&view.link(["find"]));
    shortcut(view, text).await.unwrap_or_else(results)
}

/// The page of the only thing with this id, or the list for a filter.
async fn shortcut(view: &View, text: &str) -> Option<String> {
    let exact =
        view.call(FindWorkRequest { is_exact: true, ..request(view, text) }).await.ok()?.found;
    match &exact[..] {
        [] => looks_like_filter(text).then(|| workflows_address(view, text)),
        // Any queue counts up to a number such as 1009, which may also be that of an order.
        [only] if !is_counter(only) => Some(address(view, only, text)),
        _ => None,
    }
}

pub(super) async fn show(view: View, values: Values) -> Result<Response, Failure> {
    let (typed, token) = (values.get("q"), from_hex(values.get("after")));
    if typed.is_empty() {
        return Ok(page(&view, "", html! {}).await);
    }
    let is_first = token.is_empty();
    if is_first
        && !values.has("all")
        && let Some(address) = shortcut(&view, typed).await
    {
        return Ok(Redirect::to(&address).into_response());
    }
    let text = unquoted(typed);
    let answer =
        view.call(FindWorkRequest { next_page_token: token, ..request(&view, text) }).await;
    let answer = match answer {
        // The token is of another search, or cut.
        Err(failure) if failure.code == Failure::INVALID_ARGUMENT && !is_first => {
            let first = Values::of([("q", typed)]).after(&view.link(["find"]));
            return Ok(Redirect::to(&first).into_response());
        }
        answer => answer?,
    };
    if let ([only], true) = (&answer.found[..], is_first && answer.next_page_token.is_empty())
        && only.is_exact
        && !values.has("all")
    {
        return Ok(Redirect::to(&address(&view, only, text)).into_response());
    }
    let tables = results::tables(&view, &answer.found, text).await;
    let unreadable = unreadable(&values, &answer);
    let content = html! {
        @if unreadable > 0 {
            p.note.is-warn { "Results may be missing: the history of " (counted(unreadable, "workflow")) " could not be read." }
        } @else if answer.found.is_empty() {
            (nothing(&values, &answer))
        }
        (tables)
        (progress(&view, &values, &answer))
    };
    Ok(page(&view, typed, content).await)
}

/// An id that was copied from JSON or from a sentence may still have its quotes.
fn unquoted(text: &str) -> &str {
    const QUOTES: [char; 8] = ['"', '\'', '`', '“', '”', '„', '‘', '’'];
    let inside = text.strip_prefix(QUOTES).and_then(|rest| rest.strip_suffix(QUOTES));
    inside.filter(|inside| !inside.trim().is_empty()).unwrap_or(text)
}

async fn page(view: &View, text: &str, content: Html) -> Response {
    let main = html! {
        h1 { "Find" }
        form.row action=(view.link(["find"])) {
            label.sr for="f" { "A text, or a filter for workflows" }
            input.code id="f" name="q" size="20" value=(text) autocomplete="off" spellcheck="false"
                placeholder="An id, a type, an error, any value, or a filter";
            button.btn.go { "Find" }
        }
        @if text.is_empty() {
            p.soft { "It finds ids, types, queues, schedules, errors, search attributes, and the data of jobs and events, in any letter case." }
        }
        (content)
    };
    let title =
        if text.is_empty() { "Find".to_owned() } else { format!("Find {}", text::cut(text, 60)) };
    Page::new(MenuItem::Find, title, main).show(view).await
}

fn nothing(values: &Values, answer: &FindWorkResponse) -> Html {
    match (answer.next_page_token.is_empty(), values.has("more")) {
        (false, false) => {
            none("Nothing has this text so far", "The search has not reached the oldest work yet.")
        }
        (false, true) => none(
            "Nothing else has this text so far",
            "The search has not reached the oldest work yet.",
        ),
        (true, true) => {
            none("Nothing else has this text", "The search has reached the oldest work.")
        }
        (true, false) => none(
            "Nothing has this text",
            "Work that has ended is deleted after the retention period. Other namespaces, and the inputs and results of workflows, were not searched.",
        ),
    }
}

/// The number of workflows that this page and the earlier ones could not read. The address carries the earlier count.
fn unreadable(values: &Values, answer: &FindWorkResponse) -> i64 {
    answer.unreadable_count.saturating_add(values.parsed("unreadable").unwrap_or(0))
}

/// `seen` in the address is how many items the earlier pages have looked at, and `more` says that they have found something.
fn progress(view: &View, values: &Values, answer: &FindWorkResponse) -> Html {
    let progress = answer.progress.unwrap_or_default();
    let examined = progress.examined.saturating_add(values.parsed("seen").unwrap_or(0));
    let unreadable = unreadable(values, answer);
    let has_found = values.has("more") || !answer.found.is_empty();
    let next = Values::of([("q", values.get("q"))])
        .with("after", to_hex(&answer.next_page_token))
        .with("seen", examined.to_string())
        .with("unreadable", if unreadable > 0 { unreadable.to_string() } else { String::new() })
        .with("more", if has_found { "1" } else { "" })
        .after(&view.link(["find"]));
    // Work may have come since the search began.
    let total = if progress.total > 0 { progress.total.max(examined) } else { 0 };
    // Each kind has got to another time.
    let progress = SearchProgress { examined, total, reached_time: None };
    if answer.next_page_token.is_empty() {
        return html! { p.row.pad.soft id="progress" { "The search is complete. " (work_filter::looked_at(view, &progress, "item")) } };
    }
    work_filter::progress(view, &progress, "item", Some(&next))
}
