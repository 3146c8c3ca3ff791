//! What can go wrong with a bucket or a pack.

use std::fmt;

use rpc::error::WireError;
use store::StoreError;
use tonic::Code;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The bucket does not answer, or it fails.
    Away,
    Full,
    /// The bucket or its folder does not exist.
    NoBucket,
    /// The keys are wrong, or lack a right.
    Denied,
    /// The bucket answers, and does not have the object.
    Missing,
    Damaged,
}

impl Fault {
    /// Whether the fault is in one object, so that waiting does not help.
    #[must_use]
    pub fn is_loss(self) -> bool {
        matches!(self, Self::Missing | Self::Damaged)
    }

    fn words(self) -> &'static str {
        match self {
            Self::Away => "is unavailable",
            Self::Full => "is full",
            Self::NoBucket => "does not exist",
            Self::Denied => "denies access",
            Self::Missing => "is missing",
            Self::Damaged => "is damaged",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct ColdError {
    pub fault: Fault,
    /// Of the object for a [loss](Fault::is_loss), and otherwise of the bucket. It has no secret.
    pub url: String,
    pub cause: String,
}

impl fmt::Display for ColdError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = if self.fault.is_loss() { "the cold store's pack" } else { "the cold store" };
        write!(out, "{subject} {} {}: {}", self.url, self.fault.words(), self.cause)
    }
}

impl From<ColdError> for StoreError {
    fn from(error: ColdError) -> Self {
        if !error.fault.is_loss() {
            return Self::Unavailable { cause: error.to_string().into() };
        }
        let cause = format!("the cold store's pack {}: {}", error.fault.words(), error.cause);
        Self::Corrupt { path: error.url.into(), cause: cause.into() }
    }
}

impl From<ColdError> for WireError {
    fn from(error: ColdError) -> Self {
        let code = if error.fault.is_loss() { Code::DataLoss } else { Code::Unavailable };
        Self::new(code, error.to_string())
    }
}
