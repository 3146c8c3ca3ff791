//! Reads the original error messages of a workflow from its run. The index row stores only a
//! fingerprint of the error, with `#` in place of each id and address, so a search for an id cannot
//! match the row.

use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::HistoryEventFilterType;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::History;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::{
    DescribeWorkflowExecutionRequest, GetWorkflowExecutionHistoryRequest,
    GetWorkflowExecutionHistoryReverseRequest,
};
use store::{ExecutionKey, Row};
use tonic::Code;

use super::Search;
use crate::{WireError, own_call};

/// The page size for reading the end of an open run's history, to find a failed workflow task. That
/// failure is the last event, unless signals have arrived since.
const LAST_EVENTS: i32 = 10;

/// Returns the messages of the failures that closed the run or keep it stuck, including the
/// messages of their causes.
pub(super) async fn of(
    search: &Search<'_>,
    key: &ExecutionKey,
    row: &Row,
) -> Result<Vec<String>, WireError> {
    let run = WorkflowExecution { workflow_id: key.id.to_string(), run_id: key.run_id.to_string() };
    let failures = match row.close_time {
        Some(_) => of_closed(search, run).await,
        None => of_open(search, run).await,
    };
    match failures {
        Ok(failures) => Ok(failures.iter().flat_map(texts).collect()),
        // The run was deleted after its index row was read, so it has no errors to match.
        Err(error) if error.code == Code::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Returns the searchable texts of a failure: its summary, then each message in its chain of
/// causes. The summary is first because the web UI shows it, so users are likely to paste it.
fn texts(failure: &Failure) -> Vec<String> {
    let messages = sdk_failures::failure::chain(failure).map(|link| link.message.clone());
    [sdk_failures::failure::summary(failure)].into_iter().chain(messages).collect()
}

async fn of_closed(search: &Search<'_>, run: WorkflowExecution) -> Result<Vec<Failure>, WireError> {
    let request = GetWorkflowExecutionHistoryRequest {
        namespace: search.namespace.name.to_string(),
        execution: Some(run),
        history_event_filter_type: HistoryEventFilterType::CloseEvent.into(),
        ..Default::default()
    };
    Ok(failures_in(own_call::call(search.frontend, request).await?.history).collect())
}

async fn of_open(search: &Search<'_>, run: WorkflowExecution) -> Result<Vec<Failure>, WireError> {
    let namespace = search.namespace.name.to_string();
    let describe = DescribeWorkflowExecutionRequest {
        namespace: namespace.clone(),
        execution: Some(run.clone()),
    };
    let described = own_call::call(search.frontend, describe).await?;
    let read_end = GetWorkflowExecutionHistoryReverseRequest {
        namespace,
        execution: Some(run),
        maximum_page_size: LAST_EVENTS,
        ..Default::default()
    };
    let end = own_call::call(search.frontend, read_end).await?.history;
    let of_activities = described.pending_activities.into_iter().filter_map(|it| it.last_failure);
    let of_operations =
        described.pending_nexus_operations.into_iter().filter_map(|it| it.last_attempt_failure);
    Ok(of_activities.chain(of_operations).chain(failures_in(end)).collect())
}

fn failures_in(history: Option<History>) -> impl Iterator<Item = Failure> {
    let events = history.unwrap_or_default().events.into_iter();
    events.filter_map(|event| match event.attributes? {
        Attributes::WorkflowExecutionFailedEventAttributes(it) => it.failure,
        Attributes::WorkflowTaskFailedEventAttributes(it) => it.failure,
        _ => None,
    })
}
