//! The error of all requests to other servers.

/// Why a request has no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The peer has not carried the request out, and never will.
    #[error("{0}")]
    Unreachable(String),
    /// The peer may have carried it out.
    #[error("{0}")]
    Broken(String),
}
