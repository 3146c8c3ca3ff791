//! What a handler's answer does to an operation: the operation starts, ends, or is requested again later.

use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::NexusOperationCancelRequestCompletedEventAttributes;
use proto::temporal::api::history::v1::history_event::Attributes;

use super::ask::ask_to_cancel;
use super::record::{cancel_refused, end, fail, record_started, result};
use crate::machine::failure::kept;
use crate::machine::{NexusAnswer, NexusAttemptFailed, Reply};
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::workflows::nexus::asking::{backoff, token_failure};
use crate::workflows::workflow::record::ChangeKind;
use crate::workflows::workflow::step::{Extras, Step};

/// The answer to a request to start. An answer that comes late, or twice, has no effect.
pub(crate) fn start_answered(
    step: &mut Step<'_>,
    id: EventId,
    attempt: i32,
    answer: NexusAnswer,
) -> Result<Reply, Rejection> {
    let waits = step.state.nexus_operations.get(&id).is_some_and(|o| {
        !o.closing && o.started.is_none() && o.start.attempt == attempt && o.start.under_way
    });
    if !waits || !step.state.is_open() {
        return Ok(Reply::Done);
    }
    match answer {
        NexusAnswer::Ended { outcome, links } => {
            let extras = Extras { links, ..Extras::default() };
            end(step, id, outcome, extras);
        }
        NexusAnswer::Started { token, links } => {
            if let Some(failure) = token_failure(&token) {
                fail(step, id, failure);
                return Ok(Reply::Done);
            }
            let extras = Extras { links, ..Extras::default() };
            let now = step.time();
            record_started(step, id, token, extras, now);
            ask_to_cancel(step, id);
        }
        NexusAnswer::Refused { failure, retryable: false } => fail(step, id, failure),
        NexusAnswer::Refused { failure, .. } => ask_again(step, id, attempt, false, failure),
    }
    Ok(Reply::Done)
}

/// The answer to a request to cancel.
pub(crate) fn cancel_answered(
    step: &mut Step<'_>,
    id: EventId,
    attempt: i32,
    answer: NexusAnswer,
) -> Result<Reply, Rejection> {
    let operation = step.state.nexus_operations.get(&id).filter(|o| !o.closing);
    let cancellation = operation.and_then(|o| o.cancellation.as_ref());
    let waiting = cancellation
        .filter(|c| c.is_pending() && c.asking.attempt == attempt && c.asking.under_way);
    let Some(requested_event_id) = waiting.map(|c| c.requested_event_id) else {
        return Ok(Reply::Done);
    };
    if !step.state.is_open() {
        return Ok(Reply::Done);
    }
    match answer {
        NexusAnswer::Ended { .. } | NexusAnswer::Started { .. } => {
            let attributes = NexusOperationCancelRequestCompletedEventAttributes {
                requested_event_id,
                workflow_task_completed_event_id: 0,
                scheduled_event_id: id,
            };
            let attributes =
                Attributes::NexusOperationCancelRequestCompletedEventAttributes(attributes);
            result(step, attributes, Extras::default());
        }
        NexusAnswer::Refused { failure, retryable: false } => cancel_refused(step, id, failure),
        NexusAnswer::Refused { failure, .. } => ask_again(step, id, attempt, true, failure),
    }
    Ok(Reply::Done)
}

fn ask_again(step: &mut Step<'_>, id: EventId, attempt: i32, cancel: bool, failure: Failure) {
    let now = step.time();
    let next = now.after(backoff(step.now, attempt + 1));
    let failure = kept(failure, step.env.limits.activity_failure_size_max);
    step.change(ChangeKind::NexusAttemptFailed(Box::new(NexusAttemptFailed {
        scheduled_event_id: id,
        cancel,
        ended_time: now.0,
        next_time: next.0,
        failure: Some(failure),
    })));
}
