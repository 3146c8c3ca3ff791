//! A paused function (docs/guides/functions.md#pause-and-resume-a-function). Its backlog has a copy of each event that would start it, so these outlast their
//! retention.
//!
//! Flow control counts from the times of events, and its timers have their place among them. So until the backlog is empty, it also has
//! the timers of the function's debounces and batches. On the bus's own agenda, they would all be overdue.

use bytes::Bytes;
use proto::steadfast::api::v1::HeldBack;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use serde_json::Value;

use super::keys;
use super::keys::Table;
use super::transaction::{Decided, PAGE, Transaction, decode};
use crate::events::functions::event::TIMER;
use crate::events::functions::{Event, Function};
use crate::owned_rows::key::signed_at;
use crate::values::formats::event_bus::{Held, Pause};

/// Where the key of a timer's row begins in a key of the backlog.
const ROW_AT: usize = keys::FILED_TIME_AT + size_of::<i64>();
/// A time after all events. The entry of a singleton's queue adds its nominal start to it.
pub(super) const END_OF_BACKLOG: i64 = i64::MAX / 2;
/// A transaction begins no further entry of a backlog after this many uses of rows.
const USES_MAX: usize = 16 * PAGE;

pub(super) const IS_PAUSED: &str = "the function is paused";

/// The expression of the cron that has made an event.
fn cron_of<'p>(event: &Event, parsed: &'p Value) -> Option<&'p str> {
    parsed["data"]["cron"].as_str().filter(|_| event.name == TIMER)
}

impl Transaction<'_> {
    pub(super) fn pause_of(&mut self, function_id: &str) -> Decided<Option<Pause>> {
        if self.head.has_pauses { self.get(&Table::Pauses.row(function_id)) } else { Ok(None) }
    }

    /// Whether events of the past may still start runs of this function.
    pub(super) fn is_behind(&mut self, function_id: &str) -> Decided<bool> {
        let counts = self.get::<HeldBack>(&Table::Counts.row(function_id));
        Ok(self.pause_of(function_id)?.is_some() || counts?.is_some_and(|it| it.paused > 0))
    }

    /// The time of the first entry in the backlog of a function, or [`END_OF_BACKLOG`].
    pub(super) fn backlog_begins(&mut self, function_id: &str) -> Decided<i64> {
        let first = self.rows.scan(keys::backlog(function_id).range(), 1)?.pop();
        Ok(first
            .map_or(END_OF_BACKLOG, |(key, _)| signed_at(&key, keys::FILED_TIME_AT))
            .min(END_OF_BACKLOG))
    }

    /// Whether flow control goes on during a pause. A singleton must cancel its open run in time, so its new runs wait in their queues.
    fn bypasses_backlog(&mut self, pause: &Pause) -> Decided<bool> {
        let function = self.context.catalog.function(&pause.function_id);
        let cancels = function.and_then(|it| it.singleton.as_ref()).is_some_and(|it| it.cancels);
        Ok(cancels
            && pause.allows_queues
            && self.backlog_begins(&pause.function_id)? == END_OF_BACKLOG)
    }

    pub(super) fn trigger(
        &mut self,
        function: &Function,
        event: &Event,
        parsed: &Value,
    ) -> Decided {
        if let Some(mut pause) = self.pause_of(&function.id)? {
            if self.skips_cron(&mut pause, event, parsed)? {
                return Ok(());
            }
            if !self.bypasses_backlog(&pause)? {
                return self.add_to_backlog(&pause, event);
            }
        }
        self.apply_flow_control(function, event, parsed)
    }

    fn look_for_pauses(&mut self) -> Decided {
        self.head.has_pauses = !self.rows.scan(Table::Pauses.key().range(), 1)?.is_empty();
        Ok(())
    }

    /// A repeat changes nothing.
    pub(super) fn pause(
        &mut self,
        function_id: &str,
        reason: &str,
        allows_queues: bool,
    ) -> Decided {
        self.head.has_pauses = true;
        let crons = match self.pause_of(function_id)? {
            Some(Pause { is_resumed: false, .. }) => return Ok(()),
            Some(resumed) => resumed.crons,
            None => Vec::new(),
        };
        let (function_id, reason, time) = (function_id.to_owned(), reason.to_owned(), self.time());
        self.save_pause(&Pause {
            function_id,
            reason,
            time,
            is_resumed: false,
            crons,
            allows_queues,
        });
        Ok(())
    }

    pub(super) fn resume(&mut self, function_id: &str) -> Decided {
        self.look_for_pauses()?;
        if let Some(pause) = self.pause_of(function_id)? {
            self.save_pause(&Pause { is_resumed: true, ..pause });
            self.set_timer(self.time(), &Table::Pauses.row(function_id));
        }
        Ok(())
    }

    fn save_pause(&mut self, pause: &Pause) {
        self.put(Table::Pauses.row(&pause.function_id), pause);
    }

    /// As after an outage of the server, only the first of the times that a cron has missed gets a run.
    fn skips_cron(&mut self, pause: &mut Pause, event: &Event, parsed: &Value) -> Decided<bool> {
        let Some(cron) = cron_of(event, parsed) else { return Ok(false) };
        if pause.crons.iter().any(|waiting| waiting == cron) {
            let why = "the function was paused, and an earlier time of its cron was waiting";
            self.drop_event(&pause.function_id, event, OutcomeKind::Skipped, why)?;
            return Ok(true);
        }
        pause.crons.push(cron.to_owned());
        self.save_pause(pause);
        Ok(false)
    }

    fn add_to_backlog(&mut self, pause: &Pause, event: &Event) -> Decided {
        let id = &pause.function_id;
        self.put(keys::backlog(id).signed(event.time).done(), event);
        let why =
            if pause.is_resumed { "earlier events still wait after a pause" } else { IS_PAUSED };
        self.note_function(id, event, OutcomeKind::Held, "", why);
        self.change_counts(id, |counts| counts.paused += 1)
    }

    /// The timer of a batch or a debounce has fired.
    pub(super) fn held_is_due(&mut self, row: &Bytes) -> Decided {
        let Some(Held { function_id, due, .. }) = self.get(row)? else { return Ok(()) };
        let Some(pause) = self.pause_of(&function_id)? else { return self.release_held(row) };
        if self.bypasses_backlog(&pause)? {
            return self.release_held(row);
        }
        self.put_off(&function_id, due, row);
        Ok(())
    }

    /// Puts the timer of a row into the backlog of a function.
    pub(super) fn put_off(&mut self, function_id: &str, due: i64, row: &[u8]) {
        self.put(keys::backlog(function_id).signed(due).bytes(row).done(), &());
    }

    /// The key of a timer, if it belongs into the backlog that this transaction works off.
    pub(super) fn timer_in_backlog(&self, time: i64, row: &[u8]) -> Option<Bytes> {
        let id = self.resumed.as_ref().filter(|_| Table::Held.has(row))?;
        Some(keys::backlog(id).signed(time).bytes(row).done())
    }

    /// Takes the next entries out of a backlog. A timer goes on with it, so the events of other functions have their turns in between.
    pub(super) fn work_off_backlog(&mut self, key: &Bytes) -> Decided {
        let Some(mut pause) = self.get::<Pause>(key)?.filter(|pause| pause.is_resumed) else {
            return Ok(());
        };
        let context = self.context;
        let Some(function) = context.catalog.function(&pause.function_id) else {
            // Its events go on waiting for an app that has it.
            self.save_pause(&Pause { is_resumed: false, ..pause });
            return Ok(());
        };
        let (now, uses_max, mut done) = (self.moment, self.rows.uses + USES_MAX, Ok(()));
        while self.rows.uses < uses_max {
            let Some((entry, row)) = self.rows.scan(keys::backlog(&function.id).range(), 1)?.pop()
            else {
                self.remove(key.clone());
                return done.and(self.look_for_pauses());
            };
            self.remove(entry.clone());
            // It goes on after an entry that has missed rows, so that one read also gets those of the next ones.
            done = done.and(self.take_from_backlog(function, &mut pause, (&entry, row), now));
            self.resumed = None;
        }
        self.save_pause(&pause);
        self.set_timer(self.time(), key);
        done
    }

    /// The backlog has all the function's events up to `now`.
    fn take_from_backlog(
        &mut self,
        function: &Function,
        pause: &mut Pause,
        (entry, row): (&Bytes, Bytes),
        now: i64,
    ) -> Decided {
        let (time, timed) =
            (signed_at(entry, keys::FILED_TIME_AT), entry.slice(ROW_AT.min(entry.len())..));
        if Table::SingletonQueues.has(&timed) {
            self.set_timer((time - END_OF_BACKLOG).min(self.time()), &timed);
            return Ok(());
        } else if !timed.is_empty() && time > now {
            self.set_timer(time, &timed);
            return Ok(());
        }
        (self.moment, self.resumed) = (time, Some(function.id.clone()));
        if Table::Held.has(&timed) {
            return self.release_held(&timed);
        } else if !timed.is_empty() {
            // An earlier version has put the timer of a window here.
            self.remove(timed);
            return Ok(());
        }
        self.count_bytes(row.len());
        let event: Event = decode(entry, row)?;
        let parsed = event.parsed();
        pause.crons.retain(|waiting| Some(waiting.as_str()) != cron_of(&event, &parsed));
        self.change_counts(&function.id, |counts| counts.paused -= 1)?;
        self.apply_flow_control(function, &event, &parsed)
    }
}
