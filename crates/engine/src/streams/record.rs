//! The changes that a stream records.

pub(super) use crate::values::formats::streams::change::Kind as ChangeKind;
use crate::values::formats::streams::{Appended, Change};

impl From<ChangeKind> for Change {
    fn from(kind: ChangeKind) -> Self {
        Self { kind: Some(kind) }
    }
}

impl Appended {
    pub(super) fn entries(&self) -> usize {
        usize::from(self.is_retry) + self.messages.len()
    }
}
