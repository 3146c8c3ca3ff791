//! Why a part of an expression has no value.

#[derive(Debug, PartialEq, thiserror::Error)]
pub(super) enum Failure {
    /// An operation has no value for its operands. The operation around it treats that like a missing field.
    #[error("{0}")]
    Undefined(String),
    /// Only `&&`, `||`, `all` and `exists` get past this, if another operand decides them.
    #[error("{0}")]
    Fatal(String),
    #[error("it reads or computes too much data")]
    TooMuchWork,
}
