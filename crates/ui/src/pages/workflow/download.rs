//! Files: the history as JSON, and single payloads. And the addresses of Temporal's web UI.

use crate::kit::account::READ;
use crate::kit::api::Failure;
use crate::kit::component::payload::{self, attachment, download};
use crate::kit::payloads::AnyMessage;
use crate::kit::values::Values;
use crate::kit::view::View;
use axum::body::Body;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Redirect, Response};
use bytes::Bytes;
use futures_util::stream;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::HistoryEvent;

use super::fields::{Value, fields, json};
use super::load;
use super::target::Target;
use crate::routes::Routes;

/// Pages of Temporal's web UI, and where the same is here.
const SECTIONS: [(&str, &str); 8] = [
    ("history", "#history"),
    ("timeline", "#steps"),
    ("relationships", "#relations"),
    ("workers", "#facts"),
    ("pending-activities", "?show=pending#steps"),
    ("call-stack", "/query?name=__stack_trace"),
    ("queries", "/query"),
    ("metadata", "/query"),
];

pub(super) fn routes() -> Routes {
    let run = |page: &str| format!("/namespaces/{{namespace}}/workflows/{{id}}/{{run_id}}/{page}");
    let router =
        Routes::new().page(&run("history.json"), READ, history).page(&run("data"), READ, data);
    SECTIONS.into_iter().fold(router, |router, (page, place)| {
        let to = move |view: View, target: Target| async move {
            Redirect::to(&(target.address(&view) + place))
        };
        router.page(&run(page), READ, to)
    })
}

/// Reads a page of the history. With `decoded`, its data is readable.
async fn page(
    view: &View,
    execution: &WorkflowExecution,
    token: Bytes,
    decoded: bool,
) -> Result<(Vec<HistoryEvent>, Bytes), Failure> {
    let (mut events, next) = load::forward_page(view, execution, token, load::PAGE).await?;
    if decoded {
        view.decode_all(events.iter_mut().map(|event| event as &mut dyn AnyMessage)).await?;
    }
    Ok((events, next))
}

/// Sends page after page, so a long history needs little memory.
async fn history(view: View, target: Target, options: Values) -> Result<Response, Failure> {
    let execution = target.execution();
    let decoded = options.has("decoded");
    let first = page(&view, &execution, Bytes::new(), decoded).await?;
    let name = format!("{}-{}.json", target.id, target.run_id);
    // `None` after the last page.
    let state = Some((view, execution, first, true));
    let parts = stream::try_unfold(state, move |state| async move {
        let Some((view, execution, (events, next), is_first)) = state else { return Ok(None) };
        let events: Vec<_> = events.iter().map(json).collect();
        let begin = if is_first { "{\"events\":[\n" } else { ",\n" };
        let text = format!("{begin}{}", events.join(",\n"));
        if next.is_empty() {
            return Ok(Some((text + "\n]}\n", None)));
        }
        let page =
            page(&view, &execution, next, decoded).await.map_err(|failure| failure.message)?;
        Ok::<_, String>(Some((text, Some((view, execution, page, false)))))
    });
    let headers =
        [(CONTENT_TYPE, "application/json".to_owned()), (CONTENT_DISPOSITION, attachment(&name))];
    Ok((headers, Body::from_stream(parts)).into_response())
}

/// One payload of an event, or all of a field, decoded.
async fn data(view: View, target: Target, options: Values) -> Result<Response, Failure> {
    let missing = || Failure::new(Failure::NOT_FOUND, "this event has no such data");
    let event_id = options.parsed("event").ok_or_else(missing)?;
    let index = options.parsed::<usize>("index").unwrap_or(0);
    let length = load::describe(&view, &target)
        .await?
        .workflow_execution_info
        .map_or(0, |info| info.history_length);
    let mut events = load::range(&view, &target.execution(), event_id, event_id, length).await?;
    // If the codec server does not answer, the file has the data as it is stored.
    let _ = view.decode_all(events.iter_mut().map(|event| event as &mut dyn AnyMessage)).await;
    let fields = events.first().map(fields).unwrap_or_default();
    let found = fields.into_iter().find_map(|field| match field.value {
        Value::Data(payloads) if field.name == options.raw("field") => match options.raw("index") {
            "all" if payloads.len() > 1 => Some(payload::joined(&payloads)),
            _ => payloads.into_iter().nth(index),
        },
        _ => None,
    });
    let name = format!("{}-{event_id}-{}", target.id, options.raw("field"));
    Ok(download(found.ok_or_else(missing)?, &name))
}
