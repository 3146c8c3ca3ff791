//! The page with the list.

use std::collections::HashMap;

use crate::kit::api::Failure;
use crate::kit::component::first_steps::{FirstSteps, Template};
use crate::kit::component::form::{Typed, hidden};
use crate::kit::component::{icon, none, problem, trend};
use crate::kit::listing::filter::{Filter, quoted};
use crate::kit::listing::list::List;
use crate::kit::listing::typed::Reader;
use crate::kit::listing::{STUCK, from_hex, in_words, pager, range, search_instead, to_hex};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use axum::response::{IntoResponse, Redirect, Response};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::api::v1::{
    ListSavedViewsRequest, SavedView, SummarizeWorkflowsRequest, WorkflowSummary,
};
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    ListWorkflowExecutionsRequest, ListWorkflowExecutionsResponse,
};

use super::counts::{self, Counts};
use super::refused_filter::{self, Refusal};
use super::saved_views;
use super::table::{Extra, table};
use super::{add, download, syntax};
use crate::frame::{MenuItem, Page};
use crate::navigation::lacks_worker;
use crate::pages::namespaces::attributes::{self, Attributes};
use crate::pages::{bulk, find};

/// Conditions of the filter that can be removed one by one.
const CONDITIONS_MAX: usize = 20;
/// About a hundred links of the page repeat its address.
const ADDRESS_MAX: usize = 8_000;
const ROWS: i32 = 50;
/// How many task queues without a worker are above the list of stuck workflows.
const UNSERVED_MAX: usize = 5;

/// What the server has for the page besides the rows. The page does without what is missing.
pub(super) struct ListExtras {
    pub(super) counts: Option<Counts>,
    pub(super) views: Vec<SavedView>,
    pub(super) attributes: Attributes,
}

pub(super) async fn workflows(view: View, values: Values) -> Result<Response, Failure> {
    let values = Typed::from(values);
    if values.has("q") {
        return Ok(Redirect::to(&find::destination(&view, values.get("q")).await).into_response());
    }
    if values.has("add") && values.has("value") {
        return Ok(Redirect::to(&add::added(&view, &values).await).into_response());
    }
    if let Some(address) = mended(&view, &values).await {
        return Ok(Redirect::to(&address).into_response());
    }
    show(view, values).await
}

/// The address with the filter as the server wants it, if it was typed in another way. Files, saved views and actions get that one.
async fn mended(view: &View, values: &Values) -> Option<String> {
    let typed =
        Some(values.get("query")).filter(|query| (1..=ADDRESS_MAX).contains(&query.len()))?;
    let attributes = attributes::list(view).await.unwrap_or_default();
    let reader = Reader::of(view, &attributes);
    let query = reader.mended(typed);
    // The next request must not lead to yet another address.
    (query != typed && reader.mended(&query) == query)
        .then(|| values.without(&["query"]).with("query", query).after(&view.link(["workflows"])))
}

/// `values` may say why a view cannot be saved.
pub(super) async fn show(view: View, values: Typed) -> Result<Response, Failure> {
    let mut list = List::read(&values);
    if list.first_page().address("").len() > ADDRESS_MAX {
        let text = "this filter is too long for a page; use the command line or the API";
        return Err(Failure::new(Failure::INVALID_ARGUMENT, text));
    }
    let (found, counts, views, attributes, charts, _) = tokio::join!(
        async {
            match list.sort.is_some() && !list.waits_for_sort {
                true => view.in_time(rows(&view, &list)).await,
                false => Some(rows(&view, &list).await),
            }
        },
        Counts::read(&view, &list),
        views(&view),
        attributes::list(&view),
        charts(&view, &list),
        view.known_problems()
    );
    let attributes = attributes.unwrap_or_default();
    let known = ListExtras { counts, views, attributes };
    let path = view.link(["workflows"]);
    let since = values.get("since").parse::<Timestamp>().ok();
    // The server has no index for some orders, or for an order with a filter.
    let (found, slow_sort) = match found {
        Some(found) => (found, None),
        None => {
            let anyway = List { waits_for_sort: true, ..list.clone() }.address(&path);
            let sort = list.sort.take().map(|sort| (sort, anyway));
            list = list.first_page();
            (rows(&view, &list).await, sort)
        }
    };
    let (mut rows, refusal) = match found {
        Ok(found) => (found, None),
        Err(failure) if failure.code == Failure::INVALID_ARGUMENT => {
            if let Some(search) = search_instead(&view, &list.query) {
                return Ok(search);
            }
            match refused_filter::explain(&view, &list, failure, &known.attributes).await {
                Some(refusal) => (ListWorkflowExecutionsResponse::default(), Some(refusal)),
                // The filter is fine, so the page token is not: it is from another list, or cut.
                None => return Ok(Redirect::to(&list.first_page().address(&path)).into_response()),
            }
        }
        Err(failure) => return Err(failure),
    };
    if let Some(since) = since {
        rows.executions.extend(closed_since(&view, &list, since).await);
    }
    let extra = extra(&view, &list, &rows.executions).await;
    let adding = add::form(&view, &list, values.get("add"), &known.attributes).await;
    let new = new_ones(&view, &list, since).await;
    let missing = match (rows.executions.is_empty(), &refusal) {
        (true, None) => Some(missing(&view, &list).await),
        _ => None,
    };
    let total = known.counts.as_ref().and_then(|counts| counts.total(&list));
    let main = html! {
        div.row {
            h1 { "Workflows" }
            div.row.end { a.btn href=(view.link(["start-workflow"])) { "Start workflow…" } }
        }
        (saved_views::tabs(&view, &path, &list, &known.views, total))
        (saved_views::forms(&view, &list, &values, &known.views))
        (filter_form(&view, &path, &list, refusal.as_ref(), &known))
        @if values.has("syntax") { (syntax::help(&path, &list)) }
        (adding)
        (charts)
        @if list.query.contains(STUCK) { (without_worker(&view).await) }
        @if refusal.is_none() {
            (counts::tabs(&path, &list, known.counts.as_ref()))
            @if let Some((sort, anyway)) = &slow_sort {
                p.note {
                    "To sort so many workflows by " (text::cut(&sort.column, 40))
                    " may take some seconds. These are the running ones, and then the latest. "
                    a href=(anyway) { "Sort anyway" }
                }
            }
            (rows_form(&view, &path, &list, &rows, &extra, &known, &new, missing.as_ref()))
        }
    };
    Ok(Page::new(MenuItem::Workflows, title(&list, known.counts.as_ref()), main).show(&view).await)
}

/// The charts of the workflow type to which the filter limits the list.
async fn charts(view: &View, list: &List) -> Html {
    match Filter::read(&list.query).value_of("WorkflowType") {
        Some(name) => trend::strip(view, Name::WorkflowType(name)).await,
        None => Html::default(),
    }
}

/// The task queues without a worker, with how many workflows wait there: the cause for most of the list.
async fn without_worker(view: &View) -> Html {
    let problems = view.known_problems().await.map_or(&[][..], |found| &found.problems);
    let queues: Vec<_> = problems.iter().filter(|problem| lacks_worker(problem)).collect();
    html! {
        div id="unserved" data-live {
            @if !queues.is_empty() {
                ul.prob { @for queue in queues.iter().take(UNSERVED_MAX) { (problem::shown(view, queue)) } }
            }
            @if queues.len() > UNSERVED_MAX {
                p.soft { a href=(view.link(["task-queues"])) { "All " (queues.len()) " task queues without a worker" } }
            }
        }
    }
}

fn title(list: &List, counts: Option<&Counts>) -> String {
    match counts.and_then(|counts| counts.total(list)) {
        Some(total) if !list.query.is_empty() => format!("{} workflows", number(total)),
        _ => "Workflows".to_owned(),
    }
}

async fn rows(view: &View, list: &List) -> Result<ListWorkflowExecutionsResponse, Failure> {
    let token = list.tokens.last().map(|token| from_hex(token)).unwrap_or_default();
    let request = ListWorkflowExecutionsRequest {
        namespace: view.namespace.clone(),
        page_size: ROWS,
        next_page_token: token,
        query: list.request(),
    };
    view.call(request).await
}

/// Workflows that have closed after the visitor has opened the page. They may have left this page of the list, but their
/// rows are still there, and the script must find out that they have closed.
async fn closed_since(view: &View, list: &List, since: Timestamp) -> Vec<WorkflowExecutionInfo> {
    let filter = counts::without_status(&list.query).and(format!("CloseTime > '{since}'"));
    let closed = List { sort: None, ..list.filtered(&Filter { order: String::new(), ..filter }) };
    rows(view, &closed).await.map(|found| found.executions).unwrap_or_default()
}

async fn views(view: &View) -> Vec<SavedView> {
    let request = ListSavedViewsRequest { namespace: view.namespace.clone() };
    view.call(request).await.unwrap_or_default().views
}

/// Where each workflow is now, and how many children it has.
async fn extra(view: &View, list: &List, rows: &[WorkflowExecutionInfo]) -> Extra {
    let executions: Vec<_> = rows.iter().filter_map(|row| row.execution.clone()).collect();
    let ids =
        executions.iter().map(|execution| quoted(&execution.run_id)).collect::<Vec<_>>().join(", ");
    let children = async {
        if !list.hides_children() || ids.is_empty() {
            return HashMap::new();
        }
        let found = counts::groups(view, &format!("ParentRunId IN ({ids})"), "ParentRunId").await;
        found.unwrap_or_default().into_iter().collect()
    };
    let summaries = async {
        if executions.is_empty() {
            return Vec::new();
        }
        let request = SummarizeWorkflowsRequest { namespace: view.namespace.clone(), executions };
        view.call(request).await.map_or_else(|_| Vec::new(), |found| found.summaries)
    };
    let (children, summaries): (_, Vec<WorkflowSummary>) = tokio::join!(children, summaries);
    Extra { summaries, children }
}

/// Workflows that were started after the visitor has opened the page. The script asks for their number.
async fn new_ones(view: &View, list: &List, since: Option<Timestamp>) -> Html {
    let count = match since {
        Some(since) => {
            let filter = Filter::read(&list.query).and(format!("StartTime > '{since}'"));
            counts::count(view, list.filtered(&filter).conditions()).await.unwrap_or(0)
        }
        None => 0,
    };
    let address = list.first_page().address(&view.link(["workflows"]));
    html! {
        span id="new" data-live {
            @if let (Some(since), 1..) = (since, count) {
                a.tag href=(address) {
                    (icon("i-live")) " " (number(count)) " new since " (view.when(since)) " " b { "Show" }
                }
            }
        }
    }
}

fn filter_form(
    view: &View,
    path: &str,
    list: &List,
    refusal: Option<&Refusal>,
    known: &ListExtras,
) -> Html {
    let filter = Filter::read(&list.query);
    // The form keeps what the address says besides the filter.
    let others = list.first_page().values();
    let others = others.pairs().filter(|(name, _)| *name != "query");
    html! {
        form.flow action=(path) {
            div.field {
                div.row {
                    label.sr for="f" { "Filter" }
                    input.code id="f" name="query" size="30" value=(list.query) spellcheck="false" autocomplete="off"
                        placeholder="WorkflowType = 'OrderPayment' AND StartTime > 'in the last hour'"
                        aria-invalid=[refusal.map(|_| "true")] aria-describedby=[refusal.map(|_| "f-err")];
                    button.btn.go { "Filter" }
                    a.btn.bare href=(list.values().with("syntax", "1").after(path)) { "Filter syntax" }
                }
                @if let Some(refusal) = refusal { (refusal.show(path, list)) }
            }
            div.row {
                // Each link has all other conditions, so many of them would make an endless page.
                @for (index, condition) in filter.conditions.iter().enumerate().take(CONDITIONS_MAX) {
                    a.tag href=(list.filtered(&filter.without(index)).address(path)) title="Remove" {
                        (in_words(view, condition)) " " (icon("i-x"))
                    }
                }
                @if list.hides_children() {
                    a.tag href=(List { children: true, ..list.first_page() }.address(path)) title="Show child workflows, too" {
                        "no child workflows " (icon("i-x"))
                    }
                }
                (add::links(path, list, &known.attributes))
            }
            (hidden(others))
        }
    }
}

#[allow(clippy::too_many_arguments, reason = "the parts of one page")]
fn rows_form(
    view: &View,
    path: &str,
    list: &List,
    found: &ListWorkflowExecutionsResponse,
    extra: &Extra,
    known: &ListExtras,
    new: &Html,
    missing: Option<&Html>,
) -> Html {
    let total = known.counts.as_ref().and_then(|counts| counts.total(list));
    let certain = known.counts.as_ref().is_some_and(|counts| !counts.with_children);
    let rows = &found.executions;
    let first = list.page * ROWS as usize;
    // Open runs come first in a list.
    let may_have_open = first > 0 || rows.iter().any(|row| row.close_time.is_none());
    let limit =
        format!("At most {} workflows, the running ones first", number(download::ROWS_MAX as i64));
    let selected = Reader::of(view, &known.attributes).with_fixed_times(&list.conditions());
    let older =
        (!found.next_page_token.is_empty()).then(|| list.older(to_hex(&found.next_page_token)));
    html! {
        form action=(view.link(["start-batch-operation"])) {
            (bulk::no_default_button())
            div.row {
                (new)
                @if missing.is_none() {
                    div.row.end {
                        (add::columns(path, list, &known.attributes))
                        @for (name, ending) in [("CSV", ".csv"), ("JSON", ".json")] {
                            a href=(list.first_page().address(&format!("{path}{ending}"))) download title=(limit) {
                                (icon("i-get")) " " (name)
                            }
                        }
                    }
                }
            }
            @match missing {
                Some(missing) => (missing),
                // Many columns scroll by themselves, so that the page does not.
                None => div class=[(list.columns.len() > 1).then_some("tl")] { (table(view, path, list, rows, extra, &known.attributes)) },
            }
            (bulk::bar(bulk::selection::WORKFLOWS, &selected, total.filter(|_| certain), may_have_open))
            @if !rows.is_empty() {
                p.row.pad {
                    span.soft { (range(first, rows.len(), total.filter(|_| certain))) }
                    span.row.end { (pager(path, list, older)) }
                }
            }
        }
    }
}

/// Says why there is nothing, and what to do.
async fn missing(view: &View, list: &List) -> Html {
    let path = view.link(["workflows"]);
    let filter = Filter::read(&list.query);
    if list.hides_children() {
        let with_children = List { children: true, ..list.first_page() };
        let children = counts::count(view, with_children.conditions()).await.unwrap_or(0);
        if children > 0 {
            let text = if children == 1 {
                "1 child workflow does.".to_owned()
            } else {
                format!("{} child workflows do.", number(children))
            };
            let link = html! { (text) " " a href=(with_children.address(&path)) { "Show them" } };
            return none("No workflow matches", &link);
        }
    }
    if filter.conditions.is_empty() {
        return FirstSteps::read(view).await.shown("No workflows yet", Template::Workflow);
    }
    let others = html! { a href=(list.filtered(&Filter::default()).address(&path)) { "Show all workflows" } };
    let hint = refused_filter::other_type(view, list, &filter).await;
    let kept = refused_filter::retention(view).await;
    none("No workflow matches", &html! { (hint.unwrap_or_default()) (kept) " " (others) })
}
