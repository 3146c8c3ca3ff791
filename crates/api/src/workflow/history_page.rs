//! Page tokens of histories. For clients they are opaque. They contain a position in the history of one run.

use bytes::Bytes;
use node::shard::HistoryCursor;
use prost::Message;
use rpc::error::WireError;
use rpc::page_token::PageTokens;
use uuid::Uuid;

use crate::schemas::page_tokens::Token;

/// The largest number of batches on a page, and the size of a page if the request sets none.
pub(crate) const PAGE_SIZE_MAX: usize = 256;

/// The request for which a token was created.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Forward,
    Reverse,
    CloseEvent,
}

/// Creates and reads the tokens of a workflow's history. Polls return them, too.
pub(crate) fn tokens(namespace: Uuid, workflow_id: &str) -> PageTokens {
    PageTokens::new("GetWorkflowExecutionHistory", namespace).of_workflow(workflow_id)
}

/// What a token says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Position {
    /// `None` without a token.
    pub from: Option<HistoryCursor>,
    pub lean: bool,
}

pub(crate) fn token(tokens: &PageTokens, cursor: &HistoryCursor, kind: Kind, lean: bool) -> Bytes {
    let position = Token {
        run_id: Bytes::copy_from_slice(cursor.run_id.as_bytes()),
        seq: cursor.seq,
        event_id: cursor.event_id,
        reverse: kind == Kind::Reverse,
        close_event: kind == Kind::CloseEvent,
        lean,
    };
    tokens.token(&position.encode_to_vec())
}

/// The position in a token. It must agree with the request's run id, if any.
pub(crate) fn position(
    tokens: &PageTokens,
    token: &Bytes,
    run_id: Option<Uuid>,
    reverse: bool,
) -> Result<Position, WireError> {
    let Some(position) = tokens.position(token)? else {
        return Ok(Position::default());
    };
    let token = Token::decode(position).map_err(|_| WireError::invalid_page_token())?;
    let pinned = Uuid::from_slice(&token.run_id).map_err(|_| WireError::invalid_page_token())?;
    // Anybody can compute the checksum. Records and events count from 1.
    if token.reverse != reverse || token.seq < 1 || token.event_id < 1 {
        return Err(WireError::invalid_page_token());
    }
    if run_id.is_some_and(|run_id| run_id != pinned) {
        return Err(WireError::invalid("RunId in the request does not match the NextPageToken."));
    }
    let from = Some(HistoryCursor { run_id: pinned, seq: token.seq, event_id: token.event_id });
    Ok(Position { from, lean: token.lean })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_lead_back_to_their_position() {
        let position = HistoryCursor { run_id: Uuid::from_u128(7), seq: 3, event_id: 9 };
        let tokens = tokens(Uuid::nil(), "order-1");
        let forward = token(&tokens, &position, Kind::Forward, false);
        let read =
            |token: &Bytes, run_id, reverse| super::position(&tokens, token, run_id, reverse);
        let lean = token(&tokens, &position, Kind::Forward, true);
        let is_lean = |token: &Bytes| read(token, None, false).unwrap().lean;
        assert_eq!([&forward, &lean, &Bytes::new()].map(is_lean), [false, true, false]);
        let cursor =
            |token: &Bytes, run_id, reverse| read(token, run_id, reverse).map(|it| it.from);
        assert_eq!(cursor(&forward, None, false), Ok(Some(position)));
        assert_eq!(cursor(&forward, Some(position.run_id), false), Ok(Some(position)));
        assert_eq!(cursor(&Bytes::new(), None, false), Ok(None));
        let refused =
            |token: &Bytes, run_id, reverse| cursor(token, run_id, reverse).unwrap_err().message;
        assert_eq!(refused(&forward, None, true), "Invalid NextPageToken.");
        for (seq, event_id) in [(0, 1), (1, 0), (1, i64::MIN)] {
            let forged =
                token(&tokens, &HistoryCursor { seq, event_id, ..position }, Kind::Forward, false);
            assert_eq!(refused(&forged, None, false), "Invalid NextPageToken.");
        }
        assert_eq!(refused(&Bytes::from_static(b"xx"), None, false), "Invalid NextPageToken.");
        assert_eq!(
            refused(&forward, Some(Uuid::nil()), false),
            "RunId in the request does not match the NextPageToken."
        );
    }
}
