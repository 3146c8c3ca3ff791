//! Where a search leads, and the page with its results.

use crate::kit::api::Failure;
use crate::kit::component::found::{address, is_counter};
use crate::kit::component::{name, none, work_filter, workflows_address};
use crate::kit::listing::filter::looks_like_filter;
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use proto::steadfast::api::v1::{FindWorkRequest, FindWorkResponse, SearchProgress};

use super::results;
use crate::frame::{Page, Place};

/// For this many job queues, the page offers a search in the data.
const QUEUES_MAX: usize = 12;

fn request(view: &View, text: &str) -> FindWorkRequest {
    FindWorkRequest {
        namespace: view.namespace.clone(),
        text: text.to_owned(),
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
    let (tables, queues) =
        tokio::join!(results::tables(&view, &answer.found, text), job_queues(&view));
    let content = html! {
        @if answer.found.is_empty() { (nothing(&values, &answer)) }
        (tables)
        (progress(&view, &values, &answer))
        (in_data(&view, text, &queues))
    };
    Ok(page(&view, typed, content).await)
}

/// An id that was copied from JSON or from a sentence may still have its quotes.
fn unquoted(text: &str) -> &str {
    const QUOTES: [char; 8] = ['"', '\'', '`', '“', '”', '„', '‘', '’'];
    let inside = text.strip_prefix(QUOTES).and_then(|rest| rest.strip_suffix(QUOTES));
    inside.filter(|inside| !inside.trim().is_empty()).unwrap_or(text)
}

async fn page(view: &View, text: &str, content: Markup) -> Response {
    let main = html! {
        h1 { "Find" }
        form.row action=(view.link(["find"])) {
            label.sr for="f" { "An id, a part of one, or a filter for workflows" }
            input.code id="f" name="q" size="20" value=(text) autocomplete="off" spellcheck="false"
                placeholder="An id, a part of one, or a filter";
            button.btn.go { "Find" }
        }
        @if text.is_empty() {
            p.soft { "It finds workflows, activities, jobs, function runs, events, queues, functions and schedules, in any letter case." }
        }
        (content)
    };
    let title =
        if text.is_empty() { "Find".to_owned() } else { format!("Find {}", text::cut(text, 60)) };
    Page::new(Place::Find, title, main).show(view).await
}

fn nothing(values: &Values, answer: &FindWorkResponse) -> Markup {
    match (answer.next_page_token.is_empty(), values.has("more")) {
        (false, false) => {
            none("No id has this text so far", "The search has not reached the oldest work yet.")
        }
        (false, true) => none(
            "No further id has this text so far",
            "The search has not reached the oldest work yet.",
        ),
        (true, true) => {
            none("No further id has this text", "The search has reached the oldest work.")
        }
        (true, false) => none(
            "No id has this text",
            "Work that has ended is deleted after the retention period. Other namespaces were not searched.",
        ),
    }
}

/// `seen` in the address is how many ids the earlier pages have looked at, and `more` says that they have found something.
fn progress(view: &View, values: &Values, answer: &FindWorkResponse) -> Markup {
    let progress = answer.progress.unwrap_or_default();
    let examined = progress.examined.saturating_add(values.parsed("seen").unwrap_or(0));
    let has_found = values.has("more") || !answer.found.is_empty();
    let next = Values::of([("q", values.get("q"))])
        .with("after", to_hex(&answer.next_page_token))
        .with("seen", examined.to_string())
        .with("more", if has_found { "1" } else { "" })
        .after(&view.link(["find"]));
    // Each kind has got to another time, and work may have come since the search began.
    let total = if progress.total > 0 { progress.total.max(examined) } else { 0 };
    let progress = SearchProgress { examined, total, reached_time: None };
    work_filter::progress(
        view,
        &progress,
        "id",
        Some(&*next).filter(|_| !answer.next_page_token.is_empty()),
    )
}

async fn job_queues(view: &View) -> Vec<String> {
    let queues = view.in_time(crate::kit::component::job::all_queues(view)).await;
    queues.and_then(Result::ok).unwrap_or_default().into_iter().map(|queue| queue.name).collect()
}

fn in_data(view: &View, text: &str, queues: &[String]) -> Markup {
    let search = |path: String| Values::of([("q", text)]).after(&path);
    html! {
        section.flow {
            h2 { "Search the data for this text" }
            p.row {
                a.tag href=(search(view.link(["events"]))) { "Events" }
                @for queue in queues.iter().take(QUEUES_MAX) {
                    a.tag href=(search(view.link(["job-queues", queue]))) { "Jobs of " (name::shown(queue, 40)) }
                }
                @if queues.len() > QUEUES_MAX { a href=(view.link(["job-queues"])) { "Choose another queue" } }
            }
        }
    }
}
