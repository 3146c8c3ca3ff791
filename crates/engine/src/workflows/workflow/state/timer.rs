//! A user timer.

use crate::values::ids::EventId;
use crate::values::time::Timestamp;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UserTimer {
    pub started_event_id: EventId,
    /// When it fires. `None` once its TIMER_FIRED event is buffered.
    pub fires_at: Option<Timestamp>,
}

impl super::table::Entry for UserTimer {
    fn due(&self) -> Option<Timestamp> {
        self.fires_at
    }
    fn ready(&self) -> bool {
        false
    }
}
