//! The records of the journal.

pub(crate) use crate::values::formats::schedule::change::Kind as ChangeKind;
pub(crate) use crate::values::formats::schedule::{
    Backfill, Change, Closed, Created, Imported, Paused, Refused, Start, StartRequested, Started,
    Stopped, Updated,
};

impl From<ChangeKind> for Change {
    fn from(kind: ChangeKind) -> Self {
        Self { kind: Some(kind) }
    }
}
