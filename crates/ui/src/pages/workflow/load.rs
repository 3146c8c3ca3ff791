//! Reads what the page of a workflow shows.

use std::ops::RangeInclusive;

use crate::kit::api::Failure;
use crate::kit::component::payload::LEFT_OUT;
use crate::kit::view::View;
use prost::Message as _;
use proto::steadfast::api::v1::ListTaskQueuesRequest;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::TaskQueueType;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{History, HistoryEvent};
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    DescribeWorkflowExecutionRequest, DescribeWorkflowExecutionResponse,
    GetWorkflowExecutionHistoryRequest, GetWorkflowExecutionHistoryReverseRequest,
};

use super::target::Target;

/// A page reads at most this many events. Those before them are on other pages.
const EVENTS_MAX: i64 = 5_000;
/// A page reads about this many bytes of events, because very many visitors may open one at the same time.
const BYTES_MAX: i64 = 8 << 20;
/// A larger event counts only this many bytes, so that one large result does not hide all steps before it.
const EVENT_BYTES_MAX: i64 = 2 << 20;
/// The largest page of the API. It counts steps of the workflow, and one may have thousands of events.
pub(crate) const PAGE: i32 = 256;
/// The first page says how many events a step has.
const FIRST_PAGE: i32 = 4;

pub(crate) async fn describe(
    view: &View,
    target: &Target,
) -> Result<DescribeWorkflowExecutionResponse, Failure> {
    let request = DescribeWorkflowExecutionRequest {
        namespace: view.namespace.clone(),
        execution: Some(target.execution()),
    };
    view.call(request).await
}

/// How many workers are connected that poll a task queue for workflow tasks.
pub(crate) async fn workers(view: &View, queue: &str) -> Result<i32, Failure> {
    let request =
        ListTaskQueuesRequest { namespace: view.namespace.clone(), task_queue: queue.to_owned() };
    let parts = view.call(request).await?.task_queues;
    let polled = parts.iter().filter(|part| part.task_queue_type() == TaskQueueType::Workflow);
    Ok(polled.map(|part| part.connected_worker_count).sum())
}

/// How many whole events a page may read of a workflow.
pub(crate) fn events_max(info: &WorkflowExecutionInfo) -> i64 {
    let event_bytes = info.history_size_bytes / info.history_length.max(1);
    (BYTES_MAX / event_bytes.max(1)).clamp(1, EVENTS_MAX)
}

/// The events up to `last`, as many as a page reads, in order. If they are large, they lack the large inputs of activities.
pub(crate) async fn events(
    view: &View,
    execution: &WorkflowExecution,
    last: i64,
    info: &WorkflowExecutionInfo,
) -> Result<Vec<HistoryEvent>, Failure> {
    let wanted = (last - EVENTS_MAX).max(0) + 1..=last;
    let lean = events_max(info) < info.history_length.min(EVENTS_MAX);
    let mut events = read(view, execution, wanted, info.history_length, lean).await?;
    events.iter_mut().filter(|_| lean).for_each(mark_left_out_input);
    Ok(events)
}

/// Pages offer this payload as a download, which reads the whole event.
fn mark_left_out_input(event: &mut HistoryEvent) {
    if let Some(Attributes::ActivityTaskScheduledEventAttributes(scheduled)) = &mut event.attributes
        && let Some(input) = scheduled.input.as_mut().and_then(|input| input.payloads.first_mut())
        && input.metadata.contains_key(proto::LEFT_OUT_BYTES)
    {
        input.metadata.insert("encoding".to_owned(), LEFT_OUT.into());
    }
}

/// Some whole events. `length` is the number of all events.
pub(crate) async fn range(
    view: &View,
    execution: &WorkflowExecution,
    first: i64,
    last: i64,
    length: i64,
) -> Result<Vec<HistoryEvent>, Failure> {
    read(view, execution, first..=last, length, false).await
}

/// Reads from the first event on, or else back from the last one that is wanted. Lean events end when they have [`BYTES_MAX`].
async fn read(
    view: &View,
    execution: &WorkflowExecution,
    wanted: RangeInclusive<i64>,
    length: i64,
    lean: bool,
) -> Result<Vec<HistoryEvent>, Failure> {
    let (first, last) = (*wanted.start(), *wanted.end());
    let mut found = Vec::new();
    // An address may have any number.
    if last < 1 || last > length {
        return Ok(found);
    }
    let forward = first == 1 && !lean;
    let (mut token, mut size, mut bytes) = (None, FIRST_PAGE, 0);
    loop {
        let (page, next) = match token {
            _ if forward => forward_page(view, execution, token.unwrap_or_default(), size).await?,
            Some(token) => reverse_page(view, execution, token, size).await?,
            None => first_reverse_page(view, execution, last, lean).await?,
        };
        let reached = page.last().map(|event| event.event_id);
        let needed = reached.map_or(0, |id| if forward { last - id } else { id - first });
        size = next_size(needed, i64::try_from(page.len()).unwrap_or(i64::MAX), size);
        for event in page.into_iter().filter(|event| wanted.contains(&event.event_id)) {
            bytes += i64::try_from(event.encoded_len()).unwrap_or(i64::MAX).min(EVENT_BYTES_MAX);
            found.push(event);
        }
        if needed <= 0 || next.is_empty() || (lean && bytes > BYTES_MAX) {
            break;
        }
        token = Some(next);
    }
    if !forward {
        found.reverse();
    }
    Ok(found)
}

/// Begins with the event `last`. A node of an earlier release does not know such a token, and begins at the end.
async fn first_reverse_page(
    view: &View,
    execution: &WorkflowExecution,
    last: i64,
    lean: bool,
) -> Result<Page, Failure> {
    let token = format!("{}@{last}", if lean { "lean" } else { "whole" });
    match reverse_page(view, execution, token.into(), FIRST_PAGE).await {
        Err(failure) if failure.code == Failure::INVALID_ARGUMENT => {
            reverse_page(view, execution, bytes::Bytes::new(), FIRST_PAGE).await
        }
        page => page,
    }
}

/// As large as needed: `size` had `count` events, and `needed` more are missing.
fn next_size(needed: i64, count: i64, size: i32) -> i32 {
    let wanted = needed.max(0) * i64::from(size) / count.max(1) + 1;
    i32::try_from(wanted).map_or(PAGE, |wanted| wanted.min(PAGE))
}

type Page = (Vec<HistoryEvent>, bytes::Bytes);

fn page(history: Option<History>, next: bytes::Bytes) -> Page {
    (history.map(|history| history.events).unwrap_or_default(), next)
}

pub(crate) async fn forward_page(
    view: &View,
    execution: &WorkflowExecution,
    next_page_token: bytes::Bytes,
    maximum_page_size: i32,
) -> Result<Page, Failure> {
    let request = GetWorkflowExecutionHistoryRequest {
        namespace: view.namespace.clone(),
        execution: Some(execution.clone()),
        maximum_page_size,
        next_page_token,
        ..GetWorkflowExecutionHistoryRequest::default()
    };
    let found = view.call(request).await?;
    Ok(page(found.history, found.next_page_token))
}

async fn reverse_page(
    view: &View,
    execution: &WorkflowExecution,
    next_page_token: bytes::Bytes,
    maximum_page_size: i32,
) -> Result<Page, Failure> {
    let request = GetWorkflowExecutionHistoryReverseRequest {
        namespace: view.namespace.clone(),
        execution: Some(execution.clone()),
        maximum_page_size,
        next_page_token,
    };
    let found = view.call(request).await?;
    Ok(page(found.history, found.next_page_token))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_large_events_are_read() {
        let max = |history_length, history_size_bytes| {
            let info =
                WorkflowExecutionInfo { history_length, history_size_bytes, ..Default::default() };
            events_max(&info)
        };
        assert_eq!((max(50_000, 10 << 20), max(5_000, 50 << 20)), (EVENTS_MAX, 800));
        assert_eq!((max(0, 0), max(3, 30 << 20)), (EVENTS_MAX, 1));
    }

    #[test]
    fn pages_are_as_large_as_needed() {
        // Steps with three events each, and steps with two thousand.
        assert_eq!(next_size(4_976, 24, 8), PAGE);
        assert_eq!(next_size(100, 24, 8), 34);
        assert_eq!(next_size(3_000, 2_000, 1), 2);
        assert_eq!((next_size(-5, 24, 8), next_size(10, 0, 8)), (1, 81));
    }
}
