//! GetWorkflowExecutionHistory: pages of events, the wait for new events, and the wait for the close event
//! (docs/reference/behaviour.md#reading-history).

use std::sync::Arc;

use base::page_token::page_size;
use bytes::Bytes;
use engine::Namespace;
use net::wire::Reply;
use node::shard::{HistoryCursor, HistoryRequest, When};
use prost::Message;
use proto::temporal::api::enums::v1::{EventType, HistoryEventFilterType};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{
    History, HistoryEvent, WorkflowExecutionContinuedAsNewEventAttributes,
};
use uuid::Uuid;

use super::history_page::{Kind, PAGE_SIZE_MAX, cursor, token, tokens};
use crate::validate::Execution;
use crate::{Call, Frontend, WireError, api, validate};

/// The number of the response's field for the history.
const HISTORY: u32 = 1;

pub(crate) async fn handle(
    call: Call<api::GetWorkflowExecutionHistoryRequest>,
) -> Result<Reply<api::GetWorkflowExecutionHistoryResponse>, WireError> {
    let execution = validate::execution(call.request.execution.as_ref())?;
    let tokens = tokens(call.namespace.id, &execution.workflow_id);
    let from = cursor(&tokens, &call.request.next_page_token, execution.run_id, false)?;
    if call.request.history_event_filter_type() == HistoryEventFilterType::CloseEvent {
        return close_event(call, execution, from).await;
    }
    let Call { frontend, request, metadata, namespace } = call;
    let wait = request.wait_new_event;
    let wait_until = (wait && from.is_some()).then(|| frontend.waits_until(&metadata));
    let read = HistoryRequest {
        run_id: execution.run_id,
        from,
        page_size: page_size(request.maximum_page_size, PAGE_SIZE_MAX),
        reverse: false,
        transient: !metadata.shows_stored_events_only(),
        wait_until,
    };
    let page = frontend.node.shards.history(&namespace, execution.workflow_id, read).await?;
    let goes_on = page.more || (wait && page.open);
    let next_page_token =
        if goes_on { token(&tokens, &page.next, Kind::Forward) } else { Bytes::new() };
    let response =
        api::GetWorkflowExecutionHistoryResponse { next_page_token, ..Default::default() };
    Ok(Reply::with(response, HISTORY, page.fragments))
}

async fn close_event(
    Call { frontend, request, metadata, namespace }: Call<api::GetWorkflowExecutionHistoryRequest>,
    execution: Execution,
    from: Option<HistoryCursor>,
) -> Result<Reply<api::GetWorkflowExecutionHistoryResponse>, WireError> {
    let shards = &frontend.node.shards;
    let workflow_id = execution.workflow_id;
    let run_id = from.map(|from| from.run_id).or(execution.run_id);
    // The token of the first answer contains the run, so a wait stays with the run that it began with.
    let look = |state: &engine::workflows::workflow::state::State| {
        let core = &state.core;
        (state.run_id, core.close.clone(), core.pause.is_some())
    };
    let (run_id, close, paused) =
        shards.read(&namespace, workflow_id.as_str(), run_id, look).await?;
    // Temporal's server waits here even if the client does not ask for it. Only for a paused run, it returns the newest
    // event, with which the command line describes such a run.
    let close = match close {
        Some(close) => Some(close),
        None if paused && !request.wait_new_event => {
            newest_event(&frontend, &namespace, workflow_id.clone(), run_id).await?.map(Arc::new)
        }
        None => {
            let until = frontend.waits_until(&metadata);
            let closed = shards.read_when(
                &namespace,
                workflow_id.as_str(),
                Some(run_id),
                When::Closed,
                until,
                |state| state.core.close.clone(),
            );
            closed.await?.flatten()
        }
    };
    let goes_on = close.is_none() && request.wait_new_event;
    let next_page_token = match goes_on {
        true => token(
            &tokens(namespace.id, &workflow_id),
            &HistoryCursor { run_id, seq: 1, event_id: 1 },
            Kind::CloseEvent,
        ),
        false => Bytes::new(),
    };
    let events = close.into_iter().map(|close| match metadata.follows_next_run_id {
        true => (*close).clone(),
        false => as_continued(&close),
    });
    let history = Some(History { events: events.collect() });
    let response =
        api::GetWorkflowExecutionHistoryResponse { history, next_page_token, ..Default::default() };
    Ok(response.into())
}

async fn newest_event(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    workflow_id: String,
    run_id: Uuid,
) -> Result<Option<HistoryEvent>, WireError> {
    let read = HistoryRequest {
        run_id: Some(run_id),
        page_size: 1,
        reverse: true,
        ..HistoryRequest::default()
    };
    let page = frontend.node.shards.history(namespace, workflow_id, read).await?;
    let newest = page.fragments.first().cloned().unwrap_or_default();
    let history = History::decode(newest)
        .map_err(|error| WireError::internal(format!("stored history: {error}")))?;
    Ok(history.events.into_iter().next())
}

/// Changes the close event for clients that do not know that a completed, failed or timed-out run can have a successor:
/// they only follow a continue-as-new.
fn as_continued(close: &HistoryEvent) -> HistoryEvent {
    let mut shown = close.clone();
    let (next_run_id, failure): (&str, Option<&Failure>) = match &close.attributes {
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(a)) => {
            (&a.new_execution_run_id, None)
        }
        Some(Attributes::WorkflowExecutionFailedEventAttributes(a)) => {
            (&a.new_execution_run_id, a.failure.as_ref())
        }
        Some(Attributes::WorkflowExecutionTimedOutEventAttributes(a)) => {
            (&a.new_execution_run_id, None)
        }
        _ => return shown,
    };
    if next_run_id.is_empty() {
        return shown;
    }
    let attributes = WorkflowExecutionContinuedAsNewEventAttributes {
        new_execution_run_id: next_run_id.to_owned(),
        failure: failure.cloned(),
        ..Default::default()
    };
    shown.set_event_type(EventType::WorkflowExecutionContinuedAsNew);
    shown.attributes = Some(Attributes::WorkflowExecutionContinuedAsNewEventAttributes(attributes));
    shown
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::history::v1::WorkflowExecutionFailedEventAttributes;

    use super::*;

    fn failed(next: &str) -> HistoryEvent {
        let attributes = WorkflowExecutionFailedEventAttributes {
            failure: Some(Failure { message: "m".into(), ..Default::default() }),
            new_execution_run_id: next.into(),
            ..Default::default()
        };
        let mut event = HistoryEvent { event_id: 5, ..Default::default() };
        event.set_event_type(EventType::WorkflowExecutionFailed);
        event.attributes = Some(Attributes::WorkflowExecutionFailedEventAttributes(attributes));
        event
    }

    #[test]
    fn a_close_event_with_a_successor_is_shown_as_continued() {
        let shown = as_continued(&failed("next"));
        assert_eq!(shown.event_type(), EventType::WorkflowExecutionContinuedAsNew);
        assert_eq!(shown.event_id, 5);
        let Some(Attributes::WorkflowExecutionContinuedAsNewEventAttributes(a)) = shown.attributes
        else {
            panic!("other attributes");
        };
        assert_eq!(a.new_execution_run_id, "next");
        assert_eq!(a.failure.unwrap().message, "m");
        assert_eq!(as_continued(&failed("")), failed(""));
    }
}
