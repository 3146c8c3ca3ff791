//! Errors that can end a run early. A wrong result is not an error but an anomaly, which the ledger counts.

use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("this program needs Linux, because it reads the usage of processes from /proc")]
    NeedsLinux,
    /// The address is not valid, or no server listens there.
    #[error("cannot connect: {0}")]
    Connect(#[from] tonic::transport::Error),
    /// The server refused a call, or the connection broke.
    #[error("{method}: {:?}: {}", status.code(), status.message())]
    Call { method: &'static str, status: tonic::Status },
    #[error("{what} did not come within {} s", waited.as_secs())]
    Timeout { what: String, waited: Duration },
    #[error("cannot {what}: {source}")]
    Io { what: &'static str, source: std::io::Error },
    #[error("floor database: {0}")]
    Database(#[from] rusqlite::Error),
    #[error("message {id} is not an update: {source}")]
    NoUpdate { id: String, source: prost::DecodeError },
    #[error("update {id} has no number")]
    UpdateWithoutNumber { id: String },
    /// The options contradict each other, or an answer of the server is unusable.
    #[error("{0}")]
    Unusable(String),
}

impl Error {
    /// The status code, if the error is a failed call.
    pub(crate) fn code(&self) -> Option<tonic::Code> {
        match self {
            Self::Call { status, .. } => Some(status.code()),
            _ => None,
        }
    }
}
