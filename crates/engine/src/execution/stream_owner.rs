//! An execution as the owner of streams. A stub has all that this reads.

use bytes::Bytes;
use uuid::Uuid;

use super::Execution;
use crate::streams::Owner;

impl Execution {
    /// What its streams must know of this run, and the run that has taken its place. `None` if it is being deleted.
    pub fn as_owner(&self) -> Option<(Owner, Option<Uuid>)> {
        let (workflow, run_id) = (self.workflow_or_stub(), self.run_id());
        let first = workflow.and_then(|it| Uuid::try_parse(it.first_execution_run_id()).ok());
        let next = workflow.and_then(|it| {
            it.core.reset_run_id.or_else(|| Uuid::try_parse(it.successor_run_id()?).ok())
        });
        let owner = Owner {
            incarnation: Bytes::copy_from_slice(first.unwrap_or(run_id).as_bytes()),
            run_id: Bytes::copy_from_slice(run_id.as_bytes()),
            end_time: self.close_time().map(|at| at.0),
            ..Owner::default()
        };
        (!self.is_deleting()).then_some((owner, next))
    }
}
