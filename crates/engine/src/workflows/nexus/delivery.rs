//! The results of attempts to deliver completion callbacks. They are the same for workflows and for standalone activities.

use super::asking::backoff;
use super::failure::handler_failure;
use crate::machine::{CallbackAnswer, CallbackAttempted, MessageAnswer};
use crate::values::ids::Now;
use crate::values::time::Timestamp;

/// The record of a call to an external address, which ended at `time`. `attempt` is the number of attempts before it.
pub(crate) fn called(
    index: u64,
    attempt: i32,
    answer: CallbackAnswer,
    time: Timestamp,
    now: &mut Now,
) -> CallbackAttempted {
    let (failure, next_time) = match answer {
        CallbackAnswer::Taken => (None, 0),
        CallbackAnswer::Refused { failure, retryable: false } => (Some(*failure), 0),
        CallbackAnswer::Refused { failure, .. } => {
            (Some(*failure), time.after(backoff(now, attempt + 1)).0)
        }
    };
    let succeeded = failure.is_none();
    CallbackAttempted { index, succeeded, ended_time: time.0, next_time, failure }
}

/// The record of a message to another execution of this server, which was answered at `time`.
pub(crate) fn delivered(index: u64, answer: &MessageAnswer, time: Timestamp) -> CallbackAttempted {
    let succeeded = matches!(answer, MessageAnswer::Taken(()));
    let failure = (!succeeded).then(|| handler_failure("NOT_FOUND", "operation not found"));
    CallbackAttempted { index, succeeded, ended_time: time.0, next_time: 0, failure }
}
