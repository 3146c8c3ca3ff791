//! Nexus operations among the pending things of a workflow.

use crate::machine::STUCK_AFTER;
use crate::values::time::Timestamp;
pub use crate::workflows::nexus::operation::{Asking, Cancellation, NexusOperation};

impl super::table::Entry for NexusOperation {
    fn due(&self) -> Option<Timestamp> {
        self.next_deadline()
    }

    fn ready(&self) -> bool {
        self.is_under_way()
    }

    fn stuck(&self) -> bool {
        self.start.attempt >= STUCK_AFTER && self.started.is_none() && !self.closing
    }

    fn size(&self) -> usize {
        let cancellation = self.cancellation.as_ref();
        self.start.size() + cancellation.map_or(0, |cancellation| cancellation.asking.size())
    }
}
