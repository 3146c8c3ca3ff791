//! What a shard can ask each state, whatever its kind.

use std::sync::Arc;

use uuid::Uuid;

use super::{AddressedMessage, Effect, IndexRow, Kind};
use crate::Namespace;
use crate::values::downtime::Downtime;
use crate::values::ids::EventId;
use crate::values::time::Timestamp;

/// The memory for the state of an activity or a Nexus operation, without its payloads.
pub(crate) const STATE_BYTES: usize = 4 << 10;

/// After this many failures in a row, something is stuck. `TemporalReportedProblems` has the same limit.
pub(crate) const STUCK_AFTER: i32 = 5;

/// Which run of which execution a state belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity<'a> {
    pub kind: Kind,
    /// The workflow id, or the id that another kind has in its place.
    pub id: &'a Arc<str>,
    pub run_id: Uuid,
    pub namespace_id: Uuid,
}

/// The state of an execution. The defaults fit a kind without history, workers and messages.
pub trait ExecutionState {
    fn identity(&self) -> Identity<'_>;

    fn kind(&self) -> Kind {
        self.identity().kind
    }

    fn id(&self) -> &Arc<str> {
        self.identity().id
    }

    fn run_id(&self) -> Uuid {
        self.identity().run_id
    }

    fn namespace_id(&self) -> Uuid {
        self.identity().namespace_id
    }

    /// How many records the journal has.
    fn seq(&self) -> u64;

    /// By the clock, even if the execution has its own time.
    fn close_time(&self) -> Option<Timestamp>;

    fn is_open(&self) -> bool {
        self.close_time().is_none()
    }

    /// When the execution must be processed next. `None` if it only waits for inputs.
    fn next_deadline(&self) -> Option<Timestamp>;

    /// When a server must load it after a restart: at once if something waits for a worker or for delivery, otherwise
    /// at the next deadline.
    fn wake_at(&self) -> Option<Timestamp>;

    /// How many workers and receivers work on it or should do so. With none, it waits for time or for inputs.
    fn at_work(&self, now: Timestamp) -> usize;

    /// The offers and messages that must be repeated after a load. The state notes that the tasks are offered, so the
    /// caller must carry out all of these effects.
    fn ready(&mut self, _now: Timestamp) -> Vec<Effect> {
        Vec::new()
    }

    /// The message with this number. `None` if it is answered, or needs no answer any more.
    fn message(&self, _seq: u64) -> Option<AddressedMessage> {
        None
    }

    /// The execution was loaded after a restart or a takeover. Before that, workers could not report.
    fn server_came_back(&mut self, _downtime: Downtime) {}

    fn row(&self, namespace: &Namespace) -> IndexRow;

    /// A rough estimate of its memory in bytes.
    fn weight(&self) -> usize;

    /// The bytes in memory that wait for a worker.
    fn size_waiting(&self) -> usize {
        0
    }

    /// The id of the next history event; 1 for kinds without a history.
    fn next_event_id(&self) -> EventId {
        1
    }

    /// The last event that clients see. It is a stored one, or the start of a workflow task, which is stored with the
    /// completion.
    fn last_visible_event_id(&self) -> EventId {
        0
    }

    /// Whether any of its messages is not answered yet.
    fn has_messages(&self) -> bool {
        false
    }

    /// Whether it is deleted when it is closed and all its messages are answered.
    fn is_deleting(&self) -> bool {
        false
    }

    /// Whether the memory has something that the journal does not have, such as a request that is on its way.
    fn is_volatile(&self) -> bool {
        false
    }

    /// Whether matching has any of its tasks.
    fn has_offers(&self) -> bool {
        false
    }

    /// Whether it waits for a handler's answer about this Nexus operation.
    fn awaits_nexus_answer(&self, _id: EventId) -> bool {
        false
    }
}
