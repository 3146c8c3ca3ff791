//! DeleteActivityExecution. An open activity is terminated first. The deletion is recorded with its end, so that the server
//! also deletes it after a restart. A closed one is deleted when all its callbacks are delivered.

use super::terminate::terminate;
use crate::machine::{ClientRequest, ExecutionState, Reply};
use crate::values::rejection::Rejection;
use crate::workflows::activity::record::ChangeKind;
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn delete(step: &mut Step<'_>) -> Result<Reply, Rejection> {
    if step.state.is_open() {
        let reason = "Delete activity execution".to_owned();
        terminate(step, ClientRequest { reason, ..ClientRequest::default() })?;
    }
    if !step.state.core.deleting {
        step.change(ChangeKind::Deleting(true));
    }
    Ok(Reply::Done)
}
