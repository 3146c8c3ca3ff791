//! A late run looks back at the events since its trigger, for `cancelOn` and for its waits. Only its code knows which of them it needs.
//! So all of them stay while the run has not started, and while it is open, its lateness adds to their retention.

use std::time::Duration;

use bytes::Bytes;

use super::keys::{self, Table};
use super::transaction::{Decided, PAGE, Transaction, later};
use crate::events::functions::Function;
use crate::owned_rows::key::{after, signed_at};
use crate::values::formats::event_bus::{PendingRun, Run};
use crate::values::time::Timestamp;

/// The backlog of a function that no app has pins only the events of this time. Nobody may ever resume it.
const WITHOUT_FUNCTION: Duration = Duration::from_secs(30 * 24 * 3600);
/// A pin stays at least this long, which bounds the writes for a short retention.
const MOVED_AFTER: Duration = Duration::from_secs(60);
/// Where the owner begins in the key of a pin.
const OWNER_AT: usize = 1 + size_of::<i64>();

/// How long a debounce or a batch can hold its last event.
fn held_for(function: &Function) -> Duration {
    let debounce = function.debounce.as_ref().map(|it| it.period);
    debounce.max(function.batch.as_ref().map(|it| it.timeout)).unwrap_or_default()
}

impl Transaction<'_> {
    /// Pins the events from a time on, for a late run.
    pub(super) fn pin_for_run(&mut self, run_id: &str, time: i64) {
        let pin = keys::pin(time, run_id.as_bytes());
        self.set_timer(later(self.time(), self.context.retention.max(MOVED_AFTER)), &pin);
        self.put(pin, &());
    }

    /// For a run that waits in the queue of a singleton.
    pub(super) fn pin_for_queue(&mut self, pin: Bytes) {
        self.set_timer(later(signed_at(&pin, 1), WITHOUT_FUNCTION), &pin);
        self.put(pin, &());
    }

    pub(super) fn unpin_for_queue(&mut self, pin: &Bytes) {
        self.clear_timer(later(signed_at(pin, 1), WITHOUT_FUNCTION), pin);
        self.remove(pin.clone());
    }

    /// Keeps a pin or moves it on, unless nothing needs it any more.
    pub(super) fn pin_is_due(&mut self, pin: &Bytes) -> Decided {
        let owner = pin.slice(OWNER_AT.min(pin.len())..);
        if Table::SingletonQueues.has(&owner)
            && let Some(pending) = self.get::<PendingRun>(&owner)?
            && self.context.catalog.function(&pending.function_id).is_some()
        {
            self.set_timer(later(self.time(), WITHOUT_FUNCTION), pin);
            return Ok(());
        }
        self.remove(pin.clone());
        let run_id = String::from_utf8_lossy(&owner);
        if let Some(run) = self.get::<Run>(&Table::Runs.row(&*run_id))? {
            let oldest = Timestamp(self.time() - run.lateness).before(self.context.retention);
            self.pin_for_run(&run_id, oldest.0.max(signed_at(pin, 1)));
        }
        Ok(())
    }

    /// The time from which no event may be removed. A backlog needs no pin, because its first key has that time.
    pub(super) fn pinned_from(&mut self) -> Decided<i64> {
        let pin = self.rows.scan(Table::Pins.key().range(), 1)?.pop();
        let mut oldest = pin.map_or(i64::MAX, |(key, _)| signed_at(&key, 1));
        let mut range = Table::Pauses.key().range();
        loop {
            let pauses = self.rows.scan(range.clone(), PAGE)?;
            let Some((last, _)) = pauses.last() else { return Ok(oldest) };
            let ids = pauses.iter().map(|(key, _)| String::from_utf8_lossy(&key[1..]));
            // One read gets all rows that are missing.
            for time in Vec::from_iter(ids.map(|id| self.needed_by_backlog(&id))) {
                oldest = oldest.min(time?);
            }
            range.start = after(last);
        }
    }

    fn needed_by_backlog(&mut self, function_id: &str) -> Decided<i64> {
        let first = Timestamp(self.backlog_begins(function_id)?);
        Ok(match self.context.catalog.function(function_id) {
            Some(function) => first.before(held_for(function)).0,
            None => first.max(Timestamp(self.time()).before(WITHOUT_FUNCTION)).0,
        })
    }
}
