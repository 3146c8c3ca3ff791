//! Deletes an open operation. It is terminated first. The deletion is recorded with its end, so that the server also deletes
//! it after a restart.

use super::terminate::terminate;
use crate::machine::ClientRequest;
use crate::values::rejection::Rejection;
use crate::workflows::nexus_operation::record::ChangeKind;
use crate::workflows::nexus_operation::step::Step;

pub(in crate::workflows::nexus_operation) fn delete(step: &mut Step<'_>) -> Result<(), Rejection> {
    let reason = "Delete nexus operation execution".to_owned();
    terminate(step, ClientRequest { reason, ..ClientRequest::default() })?;
    if !step.is_untouched() {
        step.change(ChangeKind::Deleting(true));
    }
    Ok(())
}
