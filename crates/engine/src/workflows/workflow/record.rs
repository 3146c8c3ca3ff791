//! What one step writes to the journal: history events, and the small changes that leave no event.
//!
//! The format is protobuf, so that a newer server reads what an older one wrote. The events of a record are one encoded
//! `History` message. Its bytes are served as they are; those of several records are concatenated.

use bytes::Bytes;
use prost::Message;

pub use crate::values::formats::workflow::change::Kind as ChangeKind;
pub use crate::values::formats::workflow::{
    ActivityHeartbeat, ActivityOptionsUpdated, ActivityPaused, ActivityReset, ActivityRetried,
    ActivityStarted, ActivityUnpaused, Change, Created, CronLog, LateChildStarted, LeftOut, Record,
    ResetFrom, Sticky, Stored, TakenRequest, TakenUpdate, UpdateRefused, VersionTransition,
    WorkflowTaskAttempt,
};

use crate::values::level::Marks;

impl Record {
    /// `history` is an encoded `History`.
    pub fn new(history: Bytes, changes: Vec<Change>, time: i64) -> Self {
        let Marks { level, has_ignorable } = Marks::of(&changes);
        Self { history, changes, time, stored: None, level, has_ignorable }
    }

    pub fn encode(&self) -> Bytes {
        self.encode_to_vec().into()
    }
}

impl Stored {
    /// The whole events have this many bytes more than the lean ones.
    pub(crate) fn left_out_size(&self) -> i64 {
        self.left_out.iter().map(|input| input.size).sum()
    }
}
