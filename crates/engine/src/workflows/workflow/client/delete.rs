//! DeleteWorkflowExecution: an open run is terminated first. The run is removed once every execution that must know of
//! its close has been told. The request is recorded, so that a restarted server continues with it.

use crate::machine::Reply;
use crate::machine::failure::SERVER_IDENTITY;
use crate::values::rejection::Rejection;
use crate::workflows::workflow::client::terminate;
use crate::workflows::workflow::record::ChangeKind;
use crate::workflows::workflow::step::Step;

pub(crate) fn delete(step: &mut Step<'_>) -> Result<Reply, Rejection> {
    if !step.state.core.deleting {
        step.change(ChangeKind::Deleting(true));
    }
    if step.state.is_open() {
        let reason = "Delete workflow execution".to_owned();
        terminate::record(step, reason, None, SERVER_IDENTITY.to_owned(), Vec::new());
    }
    Ok(Reply::Done)
}
