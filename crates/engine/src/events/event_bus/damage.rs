//! Rows that cannot be decoded (docs/internals/events-and-functions.md).
//!
//! A transaction that meets one fails. The bus then quarantines the row, so that it does not stop all events of the namespace. The
//! diagnosis reports each row in quarantine.

use std::time::Duration;

use bytes::Bytes;

use super::keys::{self, Table};
use super::transaction::{Decided, Transaction, later};
use crate::values::formats::event_bus::{Position, QuarantinedRow};

/// Long enough to outlast a weekend.
const QUARANTINE_TIME: Duration = Duration::from_secs(3 * 24 * 3600);

impl Transaction<'_> {
    /// Moves a damaged row out of its table.
    pub(super) fn quarantine(&mut self, key: &Bytes) -> Decided {
        let value = self.rows.get(key)?.unwrap_or_default();
        if self.next_event()?.is_some_and(|(next, _)| next == *key) {
            self.head.position = Position::default();
        }
        self.remove(key.clone());
        let (row, time) = (Table::Quarantine.row(key), self.time());
        self.set_timer(later(time, QUARANTINE_TIME), &row);
        self.put(row, &QuarantinedRow { key: key.clone(), value, time });
        if Table::Pauses.has(key) {
            self.pause(
                &String::from_utf8_lossy(&key[1..]),
                "the row of its pause was damaged",
                false,
            )?;
        }
        let context = self.context;
        let mut functions = context.catalog.functions();
        match functions.find(|function| keys::backlog(&function.id).range().contains(key)) {
            Some(function) => self.change_counts(&function.id, |counts| counts.paused -= 1),
            None => Ok(()),
        }
    }
}
