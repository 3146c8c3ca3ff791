//! What a durable endpoint streams after the app has answered the first request (docs/reference/functions.md#endpoint-streams). The run stores it,
//! so a client gets all of it, whenever it comes and to whichever node.

use proto::steadfast::api::v1::{FunctionRunStatus, PollEndpointRunResponse};

use super::state::{ChangeKind, State, Step, size_of_entry};
use crate::values::formats::function_run::StreamPart;
use crate::values::rejection::Rejection;

/// The limit for the stream of a run, in bytes.
const SIZE_MAX: u64 = if cfg!(test) { 4 << 10 } else { 32 << 20 };
/// An answer to a reader ends with the part that reaches this size in bytes.
const PAGE_MAX: usize = 256 << 10;

/// The last part often comes after the end of the run.
///
/// # Errors
/// The run has no stream, or no room in it.
pub(super) fn append(step: &mut Step<'_>, part: StreamPart) -> Result<(), Rejection> {
    let stored = &step.state.stored;
    if stored.created.endpoint.is_none() {
        return Err(Rejection::FailedPrecondition(
            "Only a durable endpoint has a stream.".to_owned(),
        ));
    }
    if stored.stream_writers.get(&part.writer).is_some_and(|last| *last >= part.number) {
        return Ok(());
    }
    if stored.stream_size + size_of_entry(&part) > SIZE_MAX {
        let why = format!("The stream of a run may have {SIZE_MAX} bytes.");
        return Err(Rejection::InvalidArgument(why));
    }
    step.change(ChangeKind::Streamed(part));
    Ok(())
}

impl State {
    /// What the client of a durable endpoint may read: the parts after `offset`, or else how the run has ended. `None` for other runs.
    pub fn for_client(&self, offset: Option<u32>) -> Option<PollEndpointRunResponse> {
        self.stored.created.endpoint.as_ref()?;
        let unread = offset.and_then(|offset| self.stored.stream.get(offset as usize..));
        let mut size = 0;
        let parts = unread.unwrap_or_default().iter().take_while(|part| {
            let has_room = size < PAGE_MAX;
            size += part.len();
            has_room
        });
        let parts = Vec::from_iter(parts.cloned());
        let closed = self.stored.closed.as_ref().filter(|_| parts.is_empty());
        Some(PollEndpointRunResponse {
            parts,
            status: closed.map_or(FunctionRunStatus::Running.into(), |closed| closed.status),
            output_json: closed
                .map(|it| String::from_utf8_lossy(&it.output).into_owned())
                .unwrap_or_default(),
        })
    }
}
