//! The error of this crate.

/// Why a spec or an expression is refused. Clients see the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SpecError(pub(crate) String);

impl SpecError {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }
}
