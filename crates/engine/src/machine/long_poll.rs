//! Tokens of long polls. A client that has seen an execution waits with the token for a change.

use bytes::Bytes;
use prost::Message;
use uuid::Uuid;

use super::ExecutionState;
use crate::values::formats::machine::LongPollToken;
use crate::values::rejection::Rejection;

/// The token for the present state.
pub(crate) fn long_poll_token(state: &impl ExecutionState) -> Bytes {
    let run_id = Bytes::copy_from_slice(state.run_id().as_bytes());
    LongPollToken { run_id, seq: state.seq() }.encode_to_vec().into()
}

/// How many records of this run the holder of a token has seen.
///
/// # Errors
/// The token is invalid or belongs to another run.
pub fn records_seen(token: &Bytes, run_id: Uuid) -> Result<u64, Rejection> {
    let token = LongPollToken::decode(token.clone())
        .ok()
        .filter(|token| token.run_id.len() == 16)
        .ok_or_else(|| Rejection::invalid("invalid long poll token"))?;
    if *token.run_id != *run_id.as_bytes() {
        return Err(Rejection::invalid("long poll token does not match execution"));
    }
    Ok(token.seq)
}
