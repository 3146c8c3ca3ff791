//! The list as a file, with more rows than a page has.

use std::fmt::Write;

use crate::kit::api::Failure;
use crate::kit::component::payload;
use crate::kit::listing::list::List;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::time;
use axum::body::Body;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{StreamExt, unfold};
use jiff::Timestamp;
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::ListWorkflowExecutionsRequest;
use serde::de::IgnoredAny;
use serde_json::json;
use text::csv;

/// The most rows of a file. The page says so.
pub(super) const ROWS_MAX: usize = 100_000;
/// This many rows are read at once.
const ROWS: i32 = 1_000;

/// How a file is written.
struct Format {
    content_type: &'static str,
    name: &'static str,
    begin: fn(&List) -> String,
    row: fn(&List, &WorkflowExecutionInfo, bool) -> String,
    end: &'static str,
}

const CSV: Format = Format {
    content_type: "text/csv; charset=utf-8",
    name: "workflows.csv",
    begin: csv_heading,
    row: csv_row,
    end: "",
};
const JSON: Format = Format {
    content_type: "application/json",
    name: "workflows.json",
    begin: |_| "[\n".to_owned(),
    row: json_row,
    end: "\n]\n",
};

pub(super) async fn csv(view: View, values: Values) -> Result<Response, Failure> {
    file(view, &values, &CSV).await
}

pub(super) async fn json(view: View, values: Values) -> Result<Response, Failure> {
    file(view, &values, &JSON).await
}

/// What is left to do of a file.
enum Rest {
    Page { token: bytes::Bytes, written: usize },
    End,
}

async fn file(view: View, values: &Values, format: &'static Format) -> Result<Response, Failure> {
    // The server would sort everything again for each page of the file.
    let list = List { sort: None, ..List::read(values) };
    // A refused filter must be an error page and not a broken file.
    let (first, rest) = page(&view, &list, format, bytes::Bytes::new(), 0).await?;
    let begin = (format.begin)(&list) + &first;
    let pages = unfold(Some((view, list, rest)), move |state| async move {
        let (view, list, rest) = state?;
        let Rest::Page { token, written } = rest else {
            return Some((Ok(format.end.to_owned()), None));
        };
        match page(&view, &list, format, token, written).await {
            Ok((text, rest)) => Some((Ok(text), Some((view, list, rest)))),
            // The connection breaks off, so that nobody takes the part for the whole.
            Err(failure) => Some((Err(std::io::Error::other(failure.message)), None)),
        }
    });
    let body = futures_util::stream::iter([Ok(begin)]).chain(pages);
    let disposition = format!("attachment; filename=\"{}\"", format.name);
    let headers =
        [(CONTENT_TYPE, format.content_type.to_owned()), (CONTENT_DISPOSITION, disposition)];
    Ok((headers, Body::from_stream(body)).into_response())
}

/// The text for one page of rows, and what comes after it.
async fn page(
    view: &View,
    list: &List,
    format: &Format,
    token: bytes::Bytes,
    written: usize,
) -> Result<(String, Rest), Failure> {
    let request = ListWorkflowExecutionsRequest {
        namespace: view.namespace.clone(),
        page_size: ROWS,
        next_page_token: token,
        query: list.request(),
    };
    let found = view.call(request).await?;
    let rows = found.executions.iter().enumerate();
    let text = rows.map(|(index, row)| (format.row)(list, row, written + index == 0)).collect();
    let written = written + found.executions.len();
    let is_last = found.next_page_token.is_empty() || written >= ROWS_MAX;
    let rest =
        if is_last { Rest::End } else { Rest::Page { token: found.next_page_token, written } };
    Ok((text, rest))
}

const COLUMNS: [&str; 7] = [
    "WorkflowId",
    "RunId",
    "WorkflowType",
    "ExecutionStatus",
    "StartTime",
    "CloseTime",
    "TaskQueue",
];

/// The values of [`COLUMNS`].
fn values(row: &WorkflowExecutionInfo) -> [String; 7] {
    let execution = row.execution.clone().unwrap_or_default();
    let status =
        row.status().as_str_name().trim_start_matches("WORKFLOW_EXECUTION_STATUS_").to_lowercase();
    let time = |wire| time(wire).map_or_else(String::new, |time: Timestamp| time.to_string());
    [
        execution.workflow_id,
        execution.run_id,
        row.r#type.as_ref().map_or_else(String::new, |kind| kind.name.clone()),
        status,
        time(row.start_time.as_ref()),
        time(row.close_time.as_ref()),
        row.task_queue.clone(),
    ]
}

fn attribute<'a>(row: &'a WorkflowExecutionInfo, name: &str) -> Option<&'a Payload> {
    row.search_attributes.as_ref()?.indexed_fields.get(name)
}

fn csv_heading(list: &List) -> String {
    let columns = COLUMNS.into_iter().chain(list.columns.iter().map(String::as_str));
    csv::line(columns.map(str::to_owned))
}

fn csv_row(list: &List, row: &WorkflowExecutionInfo, _is_first: bool) -> String {
    let attributes = list.columns.iter().map(|column| {
        let payload = attribute(row, column);
        payload.map_or_else(String::new, |payload| {
            payload::string(payload)
                .unwrap_or_else(|| String::from_utf8_lossy(&payload.data).into_owned())
        })
    });
    csv::line(values(row).into_iter().chain(attributes))
}

fn json_row(_: &List, row: &WorkflowExecutionInfo, is_first: bool) -> String {
    let mut text = if is_first { String::new() } else { ",\n".to_owned() };
    text.push('{');
    for (column, value) in COLUMNS.into_iter().zip(values(row)) {
        // Writing to a String cannot fail.
        let _ = write!(text, "\"{column}\":{},", json!(value));
    }
    text.push_str("\"SearchAttributes\":{");
    let attributes = row.search_attributes.iter().flat_map(|found| &found.indexed_fields);
    let mut attributes: Vec<_> = attributes.collect();
    attributes.sort_by_key(|(name, _)| *name);
    for (index, (name, payload)) in attributes.into_iter().enumerate() {
        let stored = String::from_utf8_lossy(&payload.data);
        // The stored text, so that no digit of a number is lost.
        let is_json = serde_json::from_str::<IgnoredAny>(&stored).is_ok();
        let value = if is_json { stored.into_owned() } else { json!(stored).to_string() };
        let _ = write!(text, "{}{}:{value}", if index > 0 { "," } else { "" }, json!(name));
    }
    text.push_str("}}");
    text
}
