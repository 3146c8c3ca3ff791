//! The records of the journal.

pub(crate) use crate::values::formats::nexus_operation::change::Kind as ChangeKind;
pub(crate) use crate::values::formats::nexus_operation::{
    CancelEnded, Change, Closed, Created, Started,
};

impl From<ChangeKind> for Change {
    fn from(kind: ChangeKind) -> Self {
        Self { kind: Some(kind) }
    }
}
