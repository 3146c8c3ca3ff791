//! The table of workflows: where each one is now, or how it ended.

use std::collections::HashMap;

use crate::kit::component::{condition, icon, name, payload, st, style, workflow_address};
use crate::kit::listing::filter::{Comparison, Filter};
use crate::kit::listing::list::List;
use crate::kit::view::View;
use crate::kit::words::{span_between, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, WorkflowSummary};
use proto::temporal::api::common::v1::{Payload, WorkflowExecution};
use proto::temporal::api::enums::v1::IndexedValueType;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;

use crate::pages::namespaces::attributes::Attributes;

/// The most characters that a cell shows of an id or a message.
const SHOWN: usize = 300;

/// What a page of the list has, apart from the rows.
#[derive(Default)]
pub(super) struct Extra {
    /// In the order of the rows; empty if the server has none.
    pub(super) summaries: Vec<WorkflowSummary>,
    /// How many children each run has, by its run id.
    pub(super) children: HashMap<String, i64>,
}

/// A column that can be sorted: its heading, its attribute, and whether large values come first.
const HEADINGS: [(&str, &str, bool); 4] = [
    ("Workflow", "WorkflowId", false),
    ("Type", "WorkflowType", false),
    ("Started", "StartTime", true),
    ("Took", "ExecutionDuration", true),
];

pub(super) fn table(
    view: &View,
    path: &str,
    list: &List,
    rows: &[WorkflowExecutionInfo],
    extra: &Extra,
    attributes: &Attributes,
) -> Html {
    // With one type in the filter, the column would say the same in each row.
    let Filter { conditions, order, .. } = Filter::read(&list.query);
    let has_type = conditions
        .iter()
        .filter_map(|condition| Comparison::read(condition))
        .any(|comparison| comparison.name == "WorkflowType" && comparison.operator == "=");
    let has_steps = !extra.summaries.is_empty();
    let [workflow, kind, started, took] = HEADINGS
        .map(|(title, column, descending)| heading(path, list, title, column, descending, ""));
    let numeric = |column: &String| {
        let values = rows.iter().filter_map(|row| attribute(row, column));
        values.into_iter().next().is_some_and(payload::is_number)
    };
    let numeric: Vec<bool> = list.columns.iter().map(numeric).collect();
    let columns = || list.columns.iter().zip(&numeric);
    html! {
        table.cards {
            @if list.sort.is_none() && order.is_empty() { caption { "Open ones first, then the latest" } }
            thead {
                tr {
                    th { input type="checkbox" aria-label="Select all on this page" data-select-all; }
                    th { "Status" }
                    (workflow)
                    @if !has_type { (kind) }
                    @if has_steps { th.outcome { "Current step or outcome" } }
                    (started) (took)
                    @for (column, numeric) in columns() {
                        @if is_sortable(column, attributes) {
                            (heading(path, list, column, column, *numeric, if *numeric { "r" } else { "" }))
                        } @else {
                            th { (text::cut(column, 40)) }
                        }
                    }
                }
            }
            tbody id="rows" data-live {
                @for (index, row) in rows.iter().enumerate() {
                    (self::row(view, row, extra, index, !has_type, columns()))
                }
            }
        }
    }
}

/// The server cannot sort by lists and by texts of many words.
fn is_sortable(column: &str, attributes: &Attributes) -> bool {
    let unordered = [IndexedValueType::Text, IndexedValueType::KeywordList];
    let kind = attributes.get(column);
    column != "BuildIds" && !unordered.iter().any(|unordered| kind == Some(&(*unordered as i32)))
}

fn heading(
    path: &str,
    list: &List,
    title: &str,
    column: &str,
    descending: bool,
    class: &str,
) -> Html {
    let sort = list.sort.as_ref().filter(|sort| sort.column == column);
    let direction = sort.map(|sort| if sort.descending { "descending" } else { "ascending" });
    let class = if column == "ExecutionDuration" { "r" } else { class };
    html! {
        th class=[Some(class).filter(|class| !class.is_empty())] aria-sort=[direction] {
            a href=(list.sorted(column, descending).address(path)) {
                (text::cut(title, 40))
                @match sort {
                    Some(sort) if sort.descending => { " " (icon("i-down")) },
                    Some(_) => " ↑",
                    None => {},
                }
            }
        }
    }
}

fn row<'a>(
    view: &View,
    row: &WorkflowExecutionInfo,
    extra: &Extra,
    index: usize,
    with_type: bool,
    columns: impl Iterator<Item = (&'a String, &'a bool)>,
) -> Html {
    let WorkflowExecution { workflow_id, run_id } = row.execution.clone().unwrap_or_default();
    let summary = extra.summaries.get(index);
    let condition =
        summary.map(WorkflowSummary::condition).filter(|it| *it != Condition::Unspecified);
    let style =
        style(condition.unwrap_or_else(|| condition::of_status(row.status().as_str_name())));
    let started = time(row.start_time.as_ref());
    let took = started
        .map(|started| span_between(started, time(row.close_time.as_ref()).unwrap_or(view.now)));
    let children = extra.children.get(&run_id).copied().unwrap_or(0);
    let relatives = || {
        let filter = Filter::default().and(format!("ParentRunId = '{run_id}'"));
        List::default().filtered(&filter).address(&view.link(["workflows"]))
    };
    html! {
        tr {
            td { input type="checkbox" name="run" value=(run_id) data-closed[row.close_time.is_some()] aria-label={ "Select " (text::cut(&workflow_id, 60)) }; }
            td { (st(&style, style.word)) }
            td.all {
                a.id href=(workflow_address(view, &workflow_id, &run_id)) { (name::id(&workflow_id, SHOWN)) }
                @if children > 0 {
                    " " a.soft.nw href=(relatives()) { "+ " (children_text(children)) }
                }
            }
            @if with_type {
                td { (name::shown(row.r#type.as_ref().map_or("", |kind| &kind.name), SHOWN)) }
            }
            @if !extra.summaries.is_empty() { td.all { @if let Some(summary) = summary { div.brief { (step(summary)) } } } }
            td.nw data-l="started" { @if let Some(started) = started { (view.when(started)) } }
            td.r.nw data-l=(if row.close_time.is_some() { "took" } else { "running for" }) {
                @match (started, took) {
                    // The script lets it count.
                    (Some(started), Some(took)) if row.close_time.is_none() => {
                        time datetime=(started) data-count="since" { (took) }
                    },
                    (_, took) => (took.unwrap_or_default()),
                }
            }
            @for (column, numeric) in columns {
                td class=[numeric.then_some("r nw")] data-l=(text::cut(column, 40)) {
                    @if let Some(payload) = attribute(row, column) {
                        @let text = payload::attribute(view, payload);
                        @if *numeric { (text::cut(&text, 40)) } @else { (name::shown(&text, SHOWN)) }
                    }
                }
            }
        }
    }
}

fn children_text(count: i64) -> String {
    if count == 1 {
        "1 child".to_owned()
    } else {
        format!("{} children", crate::kit::words::number(count))
    }
}

/// Where a workflow is now, or how it ended.
fn step(summary: &WorkflowSummary) -> Html {
    let WorkflowSummary { step, detail, .. } = summary;
    html! {
        @if !step.is_empty() { b { (name::shown(step, SHOWN)) } }
        @if !step.is_empty() && !detail.is_empty() { ": " }
        @if !detail.is_empty() { span.soft { (name::shown(detail, SHOWN)) } }
    }
}

fn attribute<'a>(row: &'a WorkflowExecutionInfo, name: &str) -> Option<&'a Payload> {
    row.search_attributes.as_ref()?.indexed_fields.get(name)
}
