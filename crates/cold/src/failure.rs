//! Why the mover, the garbage collector or a command has broken off.

use rpc::error::WireError;
use store::StoreError;

use crate::ColdError;
use crate::doubt::Doubt;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Bucket(#[from] ColdError),
    #[error(transparent)]
    Doubt(#[from] Doubt),
    #[error("{0}")]
    Refused(String),
}

impl From<Failure> for WireError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Store(error) => error.into(),
            Failure::Bucket(error) => error.into(),
            Failure::Doubt(doubt) => Self::failed_precondition(doubt.to_string()),
            Failure::Refused(why) => Self::failed_precondition(why),
        }
    }
}
