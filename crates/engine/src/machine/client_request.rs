//! Clients' requests, as the small kinds store them.

use std::fmt::Debug;

use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{Failure, TerminatedFailureInfo};

pub use crate::values::formats::machine::{Attached, ClientRequest};
use crate::values::rejection::Rejection;

impl Attached {
    /// Only what tells a repeat.
    pub(crate) fn stub(&self) -> Self {
        Self { request_id: self.request_id.clone(), ..Self::default() }
    }
}

impl ClientRequest {
    /// Only what tells a repeat.
    pub(crate) fn stub(&self) -> Self {
        Self { request_id: self.request_id.clone(), ..Self::default() }
    }

    /// The failure of an execution that this request terminates; `None` if the request is a repeat. `terminated_by` is the
    /// id of the request that has terminated the execution before, if one has.
    ///
    /// # Errors
    /// The execution has ended in another way.
    pub(crate) fn termination(
        &self,
        status: impl Debug,
        is_open: bool,
        terminated_by: Option<&str>,
    ) -> Result<Option<Failure>, Rejection> {
        match terminated_by {
            Some(before) if before == self.request_id => return Ok(None),
            Some(before) => {
                let text = format!("already terminated with request ID {before}");
                return Err(Rejection::precondition(text));
            }
            None if !is_open => {
                return Err(Rejection::precondition(format!("invalid transition from {status:?}")));
            }
            None => {}
        }
        let info = TerminatedFailureInfo { identity: self.identity.clone() };
        Ok(Some(Failure {
            message: self.reason.clone(),
            failure_info: Some(FailureInfo::TerminatedFailureInfo(info)),
            ..Failure::default()
        }))
    }
}
