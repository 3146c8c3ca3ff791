//! The bus's own work: events to dispatch, and timers. It does both in the order of their times. So an event that came before a timeout
//! counts, however late the bus gets to the two.

use bytes::Bytes;

use super::keys;
use super::keys::Table;
use super::transaction::{Decided, PAGE, Transaction, decode};
use crate::events::functions::Event;
use crate::owned_rows::key::{everything, signed_at};
use crate::values::formats::event_bus::{Gate, Position};

pub(super) enum Next {
    Event(Box<Event>),
    /// The key of a timer.
    Timer(Bytes),
    /// Nothing until this time, or until a request.
    Nothing(Option<i64>),
}

impl Transaction<'_> {
    pub(super) fn next(&mut self) -> Decided<Next> {
        self.follow_retention();
        let timers = self.rows.scan(Table::Timers.key().range(), 1);
        let event = self.next_event()?;
        let timer = timers?.pop().map(|(key, _)| (signed_at(&key, 1), key));
        let is_begun = self.head.position != Position::default();
        Ok(match (timer, event.map(|(key, row)| (signed_at(&key, 1), row))) {
            (Some((due, key)), Some((time, _))) if due < time && !is_begun => Next::Timer(key),
            (_, Some((time, row))) => {
                Next::Event(Box::new(Event { time, ..decode(&keys::event(time), row)? }))
            }
            (Some((due, key)), None) if due <= self.time() => Next::Timer(key),
            (timer, None) => Next::Nothing(timer.map(|(due, _)| due)),
        })
    }

    /// The key and the row of the oldest event that has not reached all its receivers.
    pub(super) fn next_event(&mut self) -> Decided<Option<(Bytes, Bytes)>> {
        let pending = keys::event(self.head.dispatched + 1)..Table::Events.key().range().end;
        Ok(self.rows.scan(pending, 1)?.pop())
    }

    pub(super) fn carry_out(&mut self, next: &Next) -> Decided {
        match next {
            Next::Event(event) => self.dispatch(event),
            Next::Timer(key) => self.fire(key),
            Next::Nothing(_) => Ok(()),
        }
    }

    /// Tries what comes after a piece of work that has missed rows. The caller undoes it.
    pub(super) fn look_ahead(&mut self, missed: &Next) -> Decided {
        let uses_max = self.rows.uses + 16 * PAGE;
        self.skip(missed);
        while self.rows.uses < uses_max {
            let next = self.next()?;
            if matches!(next, Next::Nothing(_)) {
                break;
            }
            let _ = self.carry_out(&next);
            self.skip(&next);
        }
        Ok(())
    }

    /// Goes past what the bus cannot carry out, so that it does not stop all the rest.
    pub(super) fn skip(&mut self, next: &Next) {
        match next {
            Next::Event(event) => {
                (self.head.dispatched, self.head.position) = (event.time, Position::default())
            }
            Next::Timer(key) => self.remove(key.clone()),
            Next::Nothing(_) => {}
        }
    }

    fn fire(&mut self, timer: &Bytes) -> Decided {
        self.remove(timer.clone());
        // An event that is accepted from now on must be later than the timer, even if the clock stands still.
        self.head.last_time = self.head.last_time.max(signed_at(timer, 1));
        self.moment = signed_at(timer, 1);
        let row = timer.slice(keys::TIMER_ROW_AT.min(timer.len())..);
        let is_in = |table: Table| table.has(&row);
        if is_in(Table::Events) {
            self.trim(signed_at(timer, 1))
        } else if is_in(Table::Waits) || is_in(Table::Signals) {
            self.time_out(&row)
        } else if is_in(Table::Gates) {
            self.get(&row)?
                .into_iter()
                .for_each(|gate| self.put(row.clone(), &Gate { timer: 0, ..gate }));
            self.move_queue(&row)
        } else if is_in(Table::Inquiries) {
            self.inquire(row)
        } else if is_in(Table::Review) {
            self.go_on_reviewing(&row)
        } else if is_in(Table::Flush) {
            self.go_on_flushing(&row)
        } else if is_in(Table::Held) {
            self.held_is_due(&row)
        } else if is_in(Table::Windows) {
            self.window_is_due(row)
        } else if is_in(Table::Pins) {
            self.pin_is_due(&row)
        } else if is_in(Table::SingletonQueues) {
            self.move_singleton_queue(&row)
        } else if is_in(Table::Pauses) {
            self.work_off_backlog(&row)
        } else if is_in(Table::Lineages) {
            self.lineage_is_due(row)
        } else if is_in(Table::Crons) {
            self.fire_cron(&row)
        } else if is_in(Table::Cancellations) {
            self.go_on_cancelling(&row)
        } else {
            if is_in(Table::Delayed)
                && let Some(entry) = self.get(&row)?
            {
                self.post(entry);
            }
            // Its time is over.
            self.remove(row);
            Ok(())
        }
    }

    /// Removes some rows, because the namespace is deleted. Returns whether there were any.
    pub(super) fn remove_some(&mut self) -> Decided<bool> {
        let rows = self.rows.scan(everything(), 8 * PAGE)?;
        let has_rows = !rows.is_empty();
        rows.into_iter().for_each(|(key, _)| self.remove(key));
        Ok(has_rows)
    }
}
