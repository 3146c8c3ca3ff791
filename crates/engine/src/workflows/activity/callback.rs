//! Completion callbacks, which report how the activity ended (docs/reference/behaviour.md#completion-callbacks). One to another
//! execution of this server is a message, and is sent until it is answered. One to an external address is a call, and is
//! repeated until the address accepts it.

use super::outbox::completion;
use super::record::ChangeKind;
use super::state::{Callback, State};
use super::step::Step;
use crate::machine::{
    CallbackAnswer, CallbackAttempted, CallbackCall, Effect, MessageAnswer, OutsideCall, Reply,
};
use crate::values::rejection::Rejection;
use crate::workflows::nexus::asking::REQUEST_TIMEOUT;
use crate::workflows::nexus::delivery;

/// Calls the external addresses that are due.
pub(super) fn call_due(step: &mut Step<'_>) {
    let now = step.time();
    let callbacks = (0..).zip(&step.state.core.callbacks);
    let due: Vec<CallbackCall> = callbacks
        .filter(|(index, callback)| {
            callback.is_to_be_called()
                && callback.due <= now.0
                && !step.state.calling.contains(index)
        })
        .filter_map(|(index, callback)| {
            let nexus = callback.nexus()?;
            Some(CallbackCall {
                index,
                attempt: callback.attempt,
                url: nexus.url.clone(),
                header: nexus.header.clone(),
                completion: completion(step.state, nexus)?,
                timeout: REQUEST_TIMEOUT,
            })
        })
        .collect();
    for call in due {
        step.state.calling.insert(call.index);
        step.effect(Effect::Call(OutsideCall::Callback(Box::new(call))));
    }
}

/// The answer of an external address.
pub(super) fn called(
    step: &mut Step<'_>,
    index: u64,
    attempt: i32,
    answer: CallbackAnswer,
) -> Result<Reply, Rejection> {
    let waits = step.state.callback(index).is_some_and(|callback| {
        callback.is_to_be_called()
            && callback.attempt == attempt
            && step.state.calling.contains(&index)
    });
    if waits {
        let attempted = delivery::called(index, attempt, answer, step.time(), step.now);
        record(step, attempted);
    }
    Ok(Reply::Done)
}

/// The answer of another execution. A repeated answer finds its message answered, and changes nothing.
pub(super) fn delivered(
    step: &mut Step<'_>,
    index: u64,
    answer: MessageAnswer,
) -> Result<Reply, Rejection> {
    if step.state.callback(index).is_some_and(Callback::is_message) {
        let attempted = delivery::delivered(index, &answer, step.time());
        record(step, attempted);
    }
    Ok(Reply::Done)
}

fn record(step: &mut Step<'_>, attempted: CallbackAttempted) {
    step.change(ChangeKind::CallbackAttempted(Box::new(attempted)));
}

/// Checks that an activity can have this many callbacks more.
pub(super) fn check_room(state: &State, more: usize, max: usize) -> Result<(), Rejection> {
    let attached = state.core.callbacks.len();
    if attached + more > max {
        return Err(Rejection::precondition(format!(
            "cannot attach more than {max} callbacks to an activity ({attached} callbacks already attached)"
        )));
    }
    Ok(())
}
