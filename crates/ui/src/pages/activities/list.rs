//! The list of activities: what does each one do now?

use std::time::Duration;

use crate::kit::account::WRITE;
use crate::kit::api::Failure;
use crate::kit::component::{condition, name, none, st, style};
use crate::kit::listing::filter::{Filter, looks_like_filter, quoted};
use crate::kit::listing::list::List;
use crate::kit::listing::typed::Reader;
use crate::kit::listing::{count_of, from_hex, pager, range, search_instead, status_tab, to_hex};
use crate::kit::payloads::AnyMessage;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::future::join_all;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::activity::v1::{ActivityExecutionInfo, ActivityExecutionListInfo};
use proto::temporal::api::enums::v1::ActivityExecutionStatus;
use proto::temporal::api::workflowservice::v1::{
    DescribeActivityExecutionRequest, DescribeActivityExecutionResponse,
    ListActivityExecutionsRequest, ListActivityExecutionsResponse,
};

use super::counts::counts;
use super::queues;
use super::state::{State, detail, when};
use crate::frame::{MenuItem, Page};
use crate::pages::action::Action;
use crate::pages::bulk;
use crate::pages::namespaces::attributes;

const ROWS: usize = 50;

/// The statuses, as filters name them.
const STATUSES: [&str; 7] =
    ["Running", "Paused", "Failed", "TimedOut", "Canceled", "Terminated", "Completed"];

pub(super) async fn activities(view: View, values: Values) -> Result<Response, Failure> {
    let path = view.link(["activities"]);
    if !values.get("q").is_empty() {
        return Ok(Redirect::to(&find(&view, &path, values.get("q")).await).into_response());
    }
    let list = List::read(&values);
    let queues =
        async { if list == List::default() { queues::read(&view).await } else { Vec::new() } };
    let (found, counts, queues) = tokio::join!(rows(&view, &list), counts(&view, &list), queues);
    let (found, error) = match found {
        Ok(found) => (found, None),
        Err(failure) if failure.code == Failure::INVALID_ARGUMENT && !list.query.is_empty() => {
            if let Some(search) = search_instead(&view, &list.query) {
                return Ok(search);
            }
            (ListActivityExecutionsResponse::default(), Some(failure.message))
        }
        Err(failure) => return Err(failure),
    };
    let mut details = join_all(found.executions.iter().map(|row| {
        // Results may be large, and the list does not show them.
        let include_outcome = row.status() != ActivityExecutionStatus::Completed;
        let described = describe(&view, &row.activity_id, &row.run_id, include_outcome);
        // An activity that has ended may be cold. The list does without its details if the bucket is slow.
        let timeout = Duration::from_secs(if row.close_time.is_some() { 2 } else { 60 });
        async move { tokio::time::timeout(timeout, described).await.ok().flatten() }
    }))
    .await;
    let described = details.iter_mut().flatten();
    view.decode(described.map(|details| details as &mut dyn AnyMessage)).await;
    let total = counts.as_ref().map(|counts| total(&list, counts));
    let failed = counts.as_ref().map_or(0, |counts| count_of(counts, "Failed"));
    let title = if failed > 0 {
        format!("Activities, {} failed", number(failed))
    } else {
        "Activities".to_owned()
    };
    let main = html! {
        div.row { h1 { "Activities" } div.row.end { a.btn href=(view.link(["start-activity"])) { "Start an activity…" } } }
        @if !queues.is_empty() { (queues::table(&view, &path, &queues)) }
        (tabs(&path, &list, counts.as_deref()))
        form action=(path) {
            div.field {
                div.row.pad {
                    label.sr for="jf" { "Find an activity" }
                    input.code id="jf" name="q" size="30" value=(list.query) placeholder="An id, a part of one, or a filter"
                        autocomplete="off" spellcheck="false" aria-invalid=[error.as_ref().map(|_| "true")];
                    button.btn { "Find" }
                    @if !list.query.is_empty() { a.btn.bare href=(path) { "Show all" } }
                }
                @if let Some(error) = &error { small.err { (error) } }
            }
        }
        @if error.is_none() { (table(&view, &path, &list, &found, &details, total)) }
        // For the buttons in the rows: the form around the table only selects activities.
        form id="row-action" method="post" hidden {}
    };
    Ok(Page::new(MenuItem::Activities, title, main).show(&view).await)
}

async fn rows(view: &View, list: &List) -> Result<ListActivityExecutionsResponse, Failure> {
    let request = ListActivityExecutionsRequest {
        namespace: view.namespace.clone(),
        page_size: ROWS as i32,
        next_page_token: list.tokens.last().map(|token| from_hex(token)).unwrap_or_default(),
        query: list.query.clone(),
    };
    view.call(request).await
}

async fn describe(
    view: &View,
    id: &str,
    run_id: &str,
    include_outcome: bool,
) -> Option<DescribeActivityExecutionResponse> {
    let request = DescribeActivityExecutionRequest {
        namespace: view.namespace.clone(),
        activity_id: id.to_owned(),
        run_id: run_id.to_owned(),
        include_outcome,
        include_last_failure: true,
        ..Default::default()
    };
    view.call(request).await.ok()
}

fn current(list: &List) -> Option<&'static str> {
    let value = Filter::read(&list.query).value_of("ExecutionStatus")?;
    STATUSES.into_iter().find(|name| *name == value)
}

fn total(list: &List, counts: &[(String, i64)]) -> i64 {
    match current(list) {
        Some(status) => count_of(counts, status),
        None => counts.iter().map(|(_, count)| count).sum(),
    }
}

fn tabs(path: &str, list: &List, counts: Option<&[(String, i64)]>) -> Html {
    let base = Filter::read(&list.query).without_attribute("ExecutionStatus");
    let current = current(list);
    html! {
        nav.tabs aria-label="State" id="counts" data-live {
            a href=(list.filtered(&base).address(path)) aria-current=[current.is_none().then_some("page")] { "Latest" }
            @for name in STATUSES {
                @let count = counts.map(|counts| count_of(counts, name));
                @if current == Some(name) || count.is_none_or(|count| count > 0) {
                    @let address = list.filtered(&base.and(format!("ExecutionStatus = '{name}'"))).address(path);
                    (status_tab(&address, condition::of_status(name), count, current == Some(name)))
                }
            }
        }
    }
}

fn table(
    view: &View,
    path: &str,
    list: &List,
    found: &ListActivityExecutionsResponse,
    details: &[Option<DescribeActivityExecutionResponse>],
    total: Option<i64>,
) -> Html {
    if found.executions.is_empty() {
        return match &*list.query {
            "" => none(
                "No activities yet",
                &html! {
                    "A standalone activity belongs to no workflow. "
                    @if view.may(WRITE) { a href=(view.link(["start-activity"])) { "Add one here" } ", or start one from your code." }
                },
            ),
            _ => none("No activity matches", &html! { a href=(path) { "Show all activities" } }),
        };
    }
    let older =
        (!found.next_page_token.is_empty()).then(|| list.older(to_hex(&found.next_page_token)));
    // Open runs come first in a list.
    let may_have_open =
        list.page > 0 || found.executions.iter().any(|row| row.close_time.is_none());
    html! {
        form action=(view.link(["start-batch-operation"])) {
            (bulk::no_default_button())
            table.cards {
                thead {
                    tr {
                        th { input type="checkbox" aria-label="Select all on this page" data-select-all; }
                        th { "State" } th { "Activity" } th { "Details" } th.r { "When" } th { span.sr { "Action" } }
                    }
                }
                tbody id="rows" data-live {
                    @for (row, details) in found.executions.iter().zip(details) { (self::row(view, row, details.as_ref())) }
                }
            }
            (bulk::bar(bulk::selection::ACTIVITIES, &list.query, total, may_have_open))
            p.row.pad {
                span.soft { (range(list.page * ROWS, found.executions.len(), total)) }
                span.row.end { (pager(path, list, older)) }
            }
        }
    }
}

fn row(
    view: &View,
    row: &ActivityExecutionListInfo,
    details: Option<&DescribeActivityExecutionResponse>,
) -> Html {
    let info = details.and_then(|details| details.info.as_ref());
    let style = info.map_or_else(
        || style(condition::of_status(row.status().as_str_name())),
        |info| State::of(info, view.now).style(),
    );
    let kind = row.activity_type.as_ref().map_or("", |kind| &kind.name);
    html! {
        tr {
            td { input type="checkbox" name="run" value=(row.run_id) data-closed[row.close_time.is_some()] aria-label={ "Select " (text::cut(&row.activity_id, 60)) }; }
            td { (st(&style, style.word)) }
            td.all {
                a href=(view.link(["activities", &row.activity_id, &row.run_id])) { b { (name::shown(kind, 200)) } }
                " " span.id.soft { (name::id(&row.activity_id, 300)) }
            }
            td.all {
                @if let Some(info) = info { (detail(view, info, details.and_then(|details| details.outcome.as_ref()))) }
            }
            td.r.nw { @if let Some(info) = info { (when(view, info)) } }
            td.r { @if let Some(act) = info.and_then(|info| next_act(info, view)) { (button(view, row, act)) } }
        }
    }
}

/// What one can do at once with an activity of this state.
fn next_act(info: &ActivityExecutionInfo, view: &View) -> Option<Action> {
    match State::of(info, view.now) {
        State::Retrying | State::Stuck => Some(Action::Retry),
        State::Other(Condition::Failed | Condition::TimedOut) => Some(Action::StartAgain),
        _ => None,
    }
}

fn button(view: &View, row: &ActivityExecutionListInfo, act: Action) -> Html {
    let address = view.link(["activities", &row.activity_id, &row.run_id]);
    html! { button.btn form="row-action" formaction=(address) name="act" value=(act.name()) { (act.verb()) } }
}

/// The page that a search leads to: an activity, or a list.
async fn find(view: &View, path: &str, text: &str) -> String {
    if describe(view, text, "", false).await.is_some() {
        return view.link(["activities", text]);
    }
    let query = match looks_like_filter(text) {
        true => Reader::of(view, &attributes::list(view).await.unwrap_or_default()).mended(text),
        false => format!("ActivityId CONTAINS {}", quoted(text)),
    };
    List { query, ..List::default() }.address(path)
}
