//! Tells a worker that its activity is canceled, without waiting for a heartbeat (docs/reference/behaviour.md#worker-commands).

use std::time::Duration;

use super::activity_token::task_token;
use super::state::State;
use crate::machine::{CancelCommand, Effect, OutsideCall};
use crate::values::ids::EventId;

/// With a heartbeat timeout up to this, a command gains little. It would only race with the answer to the next heartbeat, for which
/// SDKs raise another error.
const PROMPT_HEARTBEAT: Duration = Duration::from_secs(2);

/// `None` unless a worker that takes commands runs the activity.
pub(super) fn cancel(state: &State, id: EventId) -> Option<Effect> {
    let activity = state.activities.get(&id).filter(|it| !it.closing)?;
    let started = activity.started.as_ref()?;
    let heartbeat = activity.timeouts.heartbeat;
    if started.control_queue.is_empty() || (!heartbeat.is_zero() && heartbeat <= PROMPT_HEARTBEAT) {
        return None;
    }
    let command = CancelCommand {
        control_queue: started.control_queue.to_string(),
        task_token: task_token(state, id)?,
    };
    Some(Effect::Call(OutsideCall::CancelActivity(Box::new(command))))
}

/// For a run that has just closed: nobody waits for its activities any more.
pub(super) fn cancel_all(state: &State) -> impl Iterator<Item = Effect> {
    state.activities.iter().filter_map(|(id, _)| cancel(state, *id))
}

/// For a run that was loaded: a restart may have lost its commands.
pub(super) fn cancel_again(state: &State) -> impl Iterator<Item = Effect> {
    let requested = state.activities.iter().filter(|(_, it)| it.cancel_requested_event_id > 0);
    requested.filter_map(|(id, _)| cancel(state, *id))
}
