//! Windows of time in which a rate limit, idempotency, a sender's id or a singleton drops events.
//!
//! The time of an event decides whether it is in a window. A window's timer only removes the row.

use std::time::Duration;

use bytes::Bytes;

use super::transaction::{Decided, Transaction, later};
use crate::values::formats::event_bus::Window;

/// While events wait for its function, the removal of a window is tried again after this time.
const REMOVAL_DELAY: Duration = Duration::from_secs(24 * 3600);

impl Transaction<'_> {
    /// The window in this row, if it is open at that time.
    pub(super) fn window_at(&mut self, row: &Bytes, time: i64) -> Decided<Option<Window>> {
        let is_open = |it: &Window| it.ends == 0 || (it.begins..=it.ends).contains(&time);
        Ok(self.get(row)?.filter(is_open))
    }

    /// Opens a window that has one run.
    pub(super) fn open_window(&mut self, row: Bytes, function_id: &str, begins: i64, ends: i64) {
        self.set_timer(ends, &row);
        self.put(row, &Window { count: 1, begins, ends, function_id: function_id.to_owned() });
    }

    /// The timer of a window has fired. If a later window has taken the row, that has a timer of its own.
    pub(super) fn window_is_due(&mut self, row: Bytes) -> Decided {
        let Some(window) = self.get::<Window>(&row)?.filter(|it| it.ends <= self.moment) else {
            return Ok(());
        };
        self.remove_unless_behind(row, &window.function_id)
    }

    /// Removes a row that is due, or keeps it for the events that still wait for a function.
    pub(super) fn remove_unless_behind(&mut self, row: Bytes, function_id: &str) -> Decided {
        if self.is_behind(function_id)? {
            self.set_timer(later(self.time(), REMOVAL_DELAY), &row);
        } else {
            self.remove(row);
        }
        Ok(())
    }
}
