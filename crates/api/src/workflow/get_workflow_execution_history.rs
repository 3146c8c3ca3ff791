//! GetWorkflowExecutionHistory: pages of events, the wait for new events, and the wait for the close event
//! (docs/reference/behaviour.md#reading-history). A run that is gone may be in an archive.

use std::sync::Arc;

use bytes::Bytes;
use node::shard::{HistoryCursor, HistoryPage, HistoryRequest, When};
use prost::Message;
use proto::temporal::api::enums::v1::{EventType, HistoryEventFilterType};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{
    History, HistoryEvent, WorkflowExecutionContinuedAsNewEventAttributes,
};
use rpc::connections::ClientConnection;
use rpc::frames::Reply;
use rpc::page_token::{PageTokens, page_size};
use tonic::Code;
use uuid::Uuid;

use super::archive;
use super::history_page::{Kind, PAGE_SIZE_MAX, Position, position, token, tokens};
use crate::validate::Execution;
use crate::{Call, WireError, api, validate};

/// The number of the response's field for the history.
const HISTORY: u32 = 1;

const CACHE_MISS: &str = "The worker seems to have dropped this run from its cache, and the run's whole history is too \
    large for a task. The next task brings a lean history. A reader that is no worker can ask again in a few seconds, or set \
    maximum_page_size.";

type Request = api::GetWorkflowExecutionHistoryRequest;
type Response = api::GetWorkflowExecutionHistoryResponse;

pub(crate) async fn handle(call: Call<Request>) -> Result<Reply<Response>, WireError> {
    let execution = validate::execution(call.request.execution.as_ref())?;
    let tokens = tokens(call.namespace.id, &execution.workflow_id);
    let position = position(&tokens, &call.request.next_page_token, execution.run_id, false)?;
    let from = position.from;
    let answer = match wants_close_event(&call.request) {
        true => close_event(&call, &execution, from).await,
        false => events(&call, &execution, &tokens, position).await,
    };
    // As on Temporal's server, only a request that names a run reaches the archives.
    match (answer, from.map(|from| from.run_id).or(execution.run_id)) {
        (Err(gone), Some(run_id)) if gone.code == Code::NotFound && !call.request.skip_archival => {
            // Boxed, so that other calls do not carry its size.
            let archived =
                Box::pin(archived(&call, (&execution.workflow_id, run_id), &tokens, position));
            archived.await?.ok_or(gone)
        }
        (answer, _) => answer,
    }
}

fn wants_close_event(request: &Request) -> bool {
    request.history_event_filter_type() == HistoryEventFilterType::CloseEvent
}

/// Whether this is the request that each SDK makes for a task of a run that is not in its cache. Some readers make it, too.
fn is_like_cache_miss(Call { request, metadata, .. }: &Call<Request>) -> bool {
    request.next_page_token.is_empty()
        && !request.wait_new_event
        && !request.skip_archival
        && request.maximum_page_size == 0
        && request.history_event_filter_type() == HistoryEventFilterType::Unspecified
        && !metadata.client_name.is_empty()
        && metadata.caller.connection().is_some_and(ClientConnection::has_polled)
}

async fn events(
    call: &Call<Request>,
    execution: &Execution,
    tokens: &PageTokens,
    Position { from, lean }: Position,
) -> Result<Reply<Response>, WireError> {
    let Call { frontend, request, metadata, namespace } = call;
    if let Some(run_id) = execution.run_id.filter(|_| is_like_cache_miss(call)) {
        let (run, bytes_min) =
            ((&*execution.workflow_id, run_id), frontend.limits.history_size_error);
        // A reader must never get lean events, so the worker gets an error, which no SDK answers with the same request.
        if Box::pin(frontend.node.is_costly_cache_miss(namespace, run, bytes_min)).await? {
            return Err(WireError::failed_precondition(CACHE_MISS));
        }
    }
    let wait = request.wait_new_event;
    let wait_until = (wait && from.is_some()).then(|| frontend.waits_until(metadata));
    let read = HistoryRequest {
        run_id: execution.run_id,
        from,
        page_size: page_size(request.maximum_page_size, PAGE_SIZE_MAX),
        reverse: false,
        transient: !metadata.shows_stored_events_only(),
        wait_until,
        lean,
        at: None,
    };
    let page =
        frontend.node.shards.history(namespace, execution.workflow_id.as_str(), read).await?;
    let goes_on = page.more || (wait && page.open);
    let next_page_token =
        if goes_on { token(tokens, &page.next, Kind::Forward, lean) } else { Bytes::new() };
    Ok(Reply::with(Response { next_page_token, ..Default::default() }, HISTORY, page.fragments))
}

/// The answer from an archive, if one has the run. Its tokens are the same, so a run may expire between two pages.
async fn archived(
    Call { frontend, request, metadata, namespace }: &Call<Request>,
    run: (&str, Uuid),
    tokens: &PageTokens,
    Position { from, lean }: Position,
) -> Result<Option<Reply<Response>>, WireError> {
    let page_size = page_size(request.maximum_page_size, PAGE_SIZE_MAX);
    let read = match wants_close_event(request) {
        true => newest(run.1),
        false => HistoryRequest { from, page_size, lean, ..HistoryRequest::default() },
    };
    let Some(page) = archive::history(frontend, namespace, run, &read).await? else {
        return Ok(None);
    };
    let response = Response { archived: true, ..Default::default() };
    if wants_close_event(request) {
        let history = Some(as_shown(first_event(&page)?.as_ref(), metadata.follows_next_run_id));
        return Ok(Some(Response { history, ..response }.into()));
    }
    let next_page_token =
        if page.more { token(tokens, &page.next, Kind::Forward, lean) } else { Bytes::new() };
    Ok(Some(Reply::with(Response { next_page_token, ..response }, HISTORY, page.fragments)))
}

async fn close_event(
    Call { frontend, request, metadata, namespace }: &Call<Request>,
    execution: &Execution,
    from: Option<HistoryCursor>,
) -> Result<Reply<Response>, WireError> {
    let shards = &frontend.node.shards;
    let workflow_id = execution.workflow_id.as_str();
    let run_id = from.map(|from| from.run_id).or(execution.run_id);
    // The token of the first answer contains the run, so a wait stays with the run that it began with.
    let extract = |state: &engine::workflows::workflow::state::State| {
        let core = &state.core;
        (state.run_id, core.close.clone(), core.pause.is_some())
    };
    let (run_id, close, paused) = shards.read(namespace, workflow_id, run_id, extract).await?;
    // Temporal's server waits here even if the client does not ask for it. Only for a paused run, it returns the newest
    // event, with which the command line describes such a run.
    let close = match close {
        Some(close) => Some(close),
        None if paused && !request.wait_new_event => {
            first_event(&shards.history(namespace, workflow_id, newest(run_id)).await?)?
                .map(Arc::new)
        }
        None => {
            let until = frontend.waits_until(metadata);
            let closed = shards.read_when(
                namespace,
                workflow_id,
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
            &tokens(namespace.id, workflow_id),
            &HistoryCursor { run_id, seq: 1, event_id: 1 },
            Kind::CloseEvent,
            false,
        ),
        false => Bytes::new(),
    };
    let history = Some(as_shown(close.as_deref(), metadata.follows_next_run_id));
    Ok(Response { history, next_page_token, ..Default::default() }.into())
}

/// Asks for a page that begins with the newest event.
fn newest(run_id: Uuid) -> HistoryRequest {
    HistoryRequest {
        run_id: Some(run_id),
        page_size: 1,
        reverse: true,
        ..HistoryRequest::default()
    }
}

fn first_event(page: &HistoryPage) -> Result<Option<HistoryEvent>, WireError> {
    let first = page.fragments.first().cloned().unwrap_or_default();
    let history = History::decode(first)
        .map_err(|error| WireError::internal(format!("stored history: {error}")))?;
    Ok(history.events.into_iter().next())
}

fn as_shown(close: Option<&HistoryEvent>, follows_next_run_id: bool) -> History {
    let shown = if follows_next_run_id { close.cloned() } else { close.map(as_continued) };
    History { events: shown.into_iter().collect() }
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
