//! GetWorkflowExecutionHistoryReverse: the newest event first, without waiting.

use bytes::Bytes;
use node::shard::HistoryRequest;
use rpc::frames::Reply;
use rpc::page_token::page_size;

use super::history_page::{Kind, PAGE_SIZE_MAX, Position, position, token, tokens};
use crate::{Call, WireError, api, validate};

/// The number of the response's field for the history.
const HISTORY: u32 = 1;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::GetWorkflowExecutionHistoryReverseRequest>,
) -> Result<Reply<api::GetWorkflowExecutionHistoryReverseResponse>, WireError> {
    let execution = validate::execution(request.execution.as_ref())?;
    let tokens = tokens(namespace.id, &execution.workflow_id);
    let (at, Position { from, lean }) = match jump(&request.next_page_token) {
        Some((at, lean)) => (Some(at), Position { from: None, lean }),
        None => (None, position(&tokens, &request.next_page_token, execution.run_id, true)?),
    };
    let read = HistoryRequest {
        run_id: execution.run_id,
        from,
        page_size: page_size(request.maximum_page_size, PAGE_SIZE_MAX),
        reverse: true,
        lean,
        at,
        ..HistoryRequest::default()
    };
    let page = frontend.node.shards.history(&namespace, execution.workflow_id, read).await?;
    let next_page_token =
        if page.more { token(&tokens, &page.next, Kind::Reverse, lean) } else { Bytes::new() };
    let response =
        api::GetWorkflowExecutionHistoryReverseResponse { next_page_token, ..Default::default() };
    Ok(Reply::with(response, HISTORY, page.fragments))
}

/// The first token of the web UI, such as `lean@120` or `whole@120`: the event with which the first page begins, and whether the pages
/// are lean. Without it, an event in the middle of a large history would cost all that follow it.
fn jump(token: &[u8]) -> Option<(i64, bool)> {
    let (view, event_id) = str::from_utf8(token).ok()?.split_once('@')?;
    let event_id = event_id.parse().ok().filter(|event_id| *event_id > 0)?;
    ["lean", "whole"].contains(&view).then_some((event_id, view == "lean"))
}
