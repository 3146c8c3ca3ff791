//! The summary and the history of a workflow. Neither reads more than a few pages, whatever the size of the run is.

use bytes::Bytes;
use prost::Message as _;
use proto::temporal::api::enums::v1::{EventType, HistoryEventFilterType};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::{
    DescribeWorkflowExecutionRequest, GetWorkflowExecutionHistoryRequest,
    GetWorkflowExecutionHistoryReverseRequest,
};

use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, name, object};
use crate::message::shown;
use crate::pages::Pager;
use crate::target::Target;

/// The batches of events on a page. It does not depend on `limit`, so that the page of a cursor always has its event.
const PAGE_SIZE: i32 = 32;

pub(super) async fn summary(call: &Call, target: &Target) -> Answer {
    let request = DescribeWorkflowExecutionRequest {
        namespace: call.namespace(),
        execution: target.execution(),
    };
    let mut described = call.ask(request).await?;
    let mut info = described.workflow_execution_info.take().unwrap_or_default();
    let execution = info.execution.take();
    let first = GetWorkflowExecutionHistoryRequest {
        namespace: call.namespace(),
        execution: execution.clone(),
        maximum_page_size: 1,
        ..Default::default()
    };
    let last = GetWorkflowExecutionHistoryRequest {
        history_event_filter_type: HistoryEventFilterType::CloseEvent.into(),
        ..first.clone()
    };
    let input = match only_event(call, first).await?.attributes {
        Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) => started.input,
        _ => None,
    };
    let end = match info.close_time {
        Some(_) => event(only_event(call, last).await?),
        None => Json::Absent,
    };
    for activity in &mut described.pending_activities {
        activity.activity_options = None;
    }
    (described.execution_config, described.workflow_extended_info) = (None, None);
    let head = object! { "run_id": execution.map(|it| name(it.run_id)) };
    let payloads = object! { "input": input.as_ref().map(shown), "end": end };
    Ok(head.and(shown(&info)).and(payloads).and(shown(&described)))
}

async fn only_event(
    call: &Call,
    request: GetWorkflowExecutionHistoryRequest,
) -> Result<HistoryEvent, Error> {
    let history = call.ask(request).await?.history.unwrap_or_default();
    Ok(history.events.into_iter().next().unwrap_or_default())
}

pub(super) async fn history(call: &Call, target: &Target) -> Answer {
    let (mut pager, newest_first) = (Pager::new(call)?, call.arguments.flag("newest_first"));
    while let Some(token) = pager.wants() {
        let (events, next) = page(call, target, newest_first, token).await?;
        pager.count_read(events.iter().map(HistoryEvent::encoded_len).sum());
        let rank = |event: &HistoryEvent| Pager::rank(event.event_id.unsigned_abs(), newest_first);
        let ahead = Vec::from_iter(events.into_iter().filter(|it| pager.is_ahead(rank(it))));
        pager.add_ranked(ahead.into_iter().map(|it| (rank(&it), event(it))), next);
    }
    Ok(pager.finish("history"))
}

/// The events of a page, and the token of the next one.
pub(super) async fn page(
    call: &Call,
    target: &Target,
    newest_first: bool,
    next_page_token: Bytes,
) -> Result<(Vec<HistoryEvent>, Bytes), Error> {
    let (namespace, execution, maximum_page_size) =
        (call.namespace(), target.execution(), PAGE_SIZE);
    let (history, next) = if newest_first {
        let request = GetWorkflowExecutionHistoryReverseRequest {
            namespace,
            execution,
            maximum_page_size,
            next_page_token,
        };
        let page = call.ask(request).await?;
        (page.history, page.next_page_token)
    } else {
        let request = GetWorkflowExecutionHistoryRequest {
            namespace,
            execution,
            maximum_page_size,
            next_page_token,
            ..Default::default()
        };
        let page = call.ask(request).await?;
        (page.history, page.next_page_token)
    };
    Ok((history.unwrap_or_default().events, next))
}

/// An event with its attributes as its own fields.
fn event(mut event: HistoryEvent) -> Json {
    // Half of a history is these, and they say nothing but their time.
    if matches!(
        event.event_type(),
        EventType::WorkflowTaskScheduled | EventType::WorkflowTaskStarted
    ) {
        event.attributes = None;
    }
    let Json::Object(fields) = shown(&event) else { return Json::Absent };
    let flat = fields.into_iter().flat_map(|field| match field {
        (Json::Own(key), Json::Object(inner)) if key.ends_with("_event_attributes") => inner,
        field => vec![field],
    });
    Json::Object(flat.collect())
}
