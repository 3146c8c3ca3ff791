//! Reads the attempts of a standalone activity from its journal.

use bytes::Bytes;
use prost::{DecodeError, Message as _};
use proto::temporal::api::enums::v1::ActivityExecutionStatus as Shown;

use super::record::{Change, ChangeKind};
use crate::machine::{Attempts, Record};
use crate::values::time::Timestamp;

/// Adds what a record says.
pub(crate) fn read(attempts: &mut Attempts, record: Bytes) -> Result<(), DecodeError> {
    let Record::<Change> { changes, time, .. } = Record::decode(record)?;
    for kind in changes.into_iter().filter_map(|change| change.kind) {
        match kind {
            ChangeKind::Created(_) => attempts.scheduled(0),
            ChangeKind::Started(started) => {
                attempts.started(time, started.identity);
                attempts.next_attempt = attempts.next_attempt.saturating_add(1);
            }
            ChangeKind::AttemptEnded(ended) => {
                let failure = ended.failure.map(|failure| failure.encode_to_vec().into());
                attempts.ended(Timestamp(time).to_proto(), failure);
            }
            ChangeKind::Closed(closed) => {
                if closed.status == Shown::Completed as i32 && attempts.running().is_none() {
                    // A client completed it by its id before a worker had it.
                    attempts.started(time, closed.identity);
                }
                let failure = closed.failure.map(|failure| failure.encode_to_vec().into());
                attempts.ended(Timestamp(time).to_proto(), failure);
            }
            // An attempt under way keeps its number. The next one is the first.
            ChangeKind::Reset(_) => attempts.reset(),
            // It takes back a reset that waits for the end of an attempt.
            ChangeKind::CancelRequested(_) => {
                if let Some(running) = attempts.running() {
                    let next = running.attempt.saturating_add(1);
                    attempts.next_attempt = next;
                }
            }
            ChangeKind::Heartbeat(_)
            | ChangeKind::Paused(_)
            | ChangeKind::Unpaused(_)
            | ChangeKind::OptionsUpdated(_)
            | ChangeKind::Attached(_)
            | ChangeKind::Deleting(_)
            | ChangeKind::CallbackAttempted(_) => {}
        }
    }
    Ok(())
}
