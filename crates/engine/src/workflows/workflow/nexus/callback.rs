//! This execution's own completion callbacks: the calls and their results.

use crate::machine::failure::kept;
use crate::machine::{
    CallbackAnswer, CallbackAttempted, CallbackCall, Effect, MessageAnswer, OutsideCall, Reply,
};
use crate::values::rejection::Rejection;
use crate::workflows::nexus::asking::REQUEST_TIMEOUT;
use crate::workflows::nexus::delivery;
use crate::workflows::workflow::outbox::completion;
use crate::workflows::workflow::record::ChangeKind;
use crate::workflows::workflow::step::Step;

/// Calls an external address. A callback to another execution is a message, and is sent like the others.
pub(crate) fn deliver(step: &mut Step<'_>, index: u64) {
    let Some(callback) = step.state.callbacks.get(&index) else {
        return;
    };
    let Some((nexus, completion)) = callback.nexus().zip(completion(step.state, callback)) else {
        return;
    };
    let call = CallbackCall {
        index,
        attempt: callback.asking.attempt,
        url: nexus.url.clone(),
        header: nexus.header.clone(),
        completion,
        timeout: REQUEST_TIMEOUT,
    };
    step.effects.push(Effect::Call(OutsideCall::Callback(Box::new(call))));
    step.state.callbacks.update(&index, |callback| callback.asking.under_way = true);
}

/// The answer of an external address.
pub(crate) fn callback_answered(
    step: &mut Step<'_>,
    index: u64,
    attempt: i32,
    answer: CallbackAnswer,
) -> Result<Reply, Rejection> {
    let waits = step.state.callbacks.get(&index).is_some_and(|callback| {
        callback.is_to_be_called()
            && callback.asking.attempt == attempt
            && callback.asking.under_way
    });
    if !waits {
        return Ok(Reply::Done);
    }
    let attempted = delivery::called(index, attempt, answer, step.time(), step.now);
    record(step, attempted);
    Ok(Reply::Done)
}

/// The answer of another execution.
pub(crate) fn delivered(step: &mut Step<'_>, index: u64, answer: MessageAnswer) {
    if step.state.callbacks.get(&index).is_some() {
        let attempted = delivery::delivered(index, &answer, step.time());
        record(step, attempted);
    }
}

fn record(step: &mut Step<'_>, mut attempted: CallbackAttempted) {
    let size_max = step.env.limits.activity_failure_size_max;
    attempted.failure = attempted.failure.map(|failure| kept(failure, size_max));
    step.change(ChangeKind::CallbackAttempted(Box::new(attempted)));
}
