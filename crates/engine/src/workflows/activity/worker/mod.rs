//! Reports of workers.

pub(super) mod canceled;
pub(super) mod completed;
pub(super) mod failed;
pub(super) mod heartbeat;
pub(super) mod task_started;

use super::state::{State, Status};
use crate::machine::ActivityTarget;
use crate::values::rejection::Rejection;

fn not_found(state: &State) -> Rejection {
    Rejection::StandaloneActivityNotFound { activity_id: state.activity_id.to_string() }
}

/// Checks that a worker has the attempt that a report is about. A report by id is about the current attempt.
fn resolve(state: &State, target: &ActivityTarget) -> Result<(), Rejection> {
    let held = state.status().has_attempt()
        && match target {
            ActivityTarget::Token(token) => {
                token.attempt == state.core.attempt && token.started_time == state.core.started_time
            }
            ActivityTarget::Id(_) => true,
        };
    if held { Ok(()) } else { Err(not_found(state)) }
}

/// Like [`resolve`], but a report by id may also be about an activity that no worker has.
fn resolve_any(state: &State, target: &ActivityTarget) -> Result<(), Rejection> {
    match (target, state.status()) {
        (ActivityTarget::Id(_), Status::Scheduled | Status::Paused) => Ok(()),
        (ActivityTarget::Id(_), status) if !status.is_open() => {
            Err(Rejection::precondition(format!("invalid transition from {status:?}")))
        }
        _ => resolve(state, target),
    }
}
