//! The records of the journal.

pub(crate) use crate::values::formats::activity::change::Kind as ChangeKind;
pub(crate) use crate::values::formats::activity::{
    AttemptEnded, Change, Closed, Created, Heartbeat, OptionsUpdated, Reset, Started, Unpaused,
};

impl From<ChangeKind> for Change {
    fn from(kind: ChangeKind) -> Self {
        Self { kind: Some(kind) }
    }
}
