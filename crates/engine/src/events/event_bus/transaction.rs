//! One piece of work on the rows of a bus. It takes effect wholly or not at all.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use proto::steadfast::api::v1::{EventOutcome, HeldBack};
use serde_json::Value;

use super::keys;
use super::keys::Table;
use crate::events::functions::{Catalog, Expression, Work};
use crate::owned_rows::cache::{Missing, Rows};
use crate::owned_rows::outbox::Outbox;
use crate::values::formats::event_bus::{Head, OutboxEntry};
use crate::values::formats::functions::{News, news};
use crate::values::formats::machine::{self, message};
use crate::values::ids::Now;
use crate::values::limits::Limits;
use crate::values::steady_time::SteadyTime;
use crate::values::time::Timestamp;

/// How many rows or receivers one transaction deals with, if they may be many.
pub(super) const PAGE: usize = if cfg!(test) { 3 } else { 32 };
/// To parse this many bytes of JSON takes as long as one use of a row.
const BYTES_OF_A_USE: usize = 128;
/// This much [`Work`] of expressions counts as one use of a row.
const WORK_OF_A_USE: usize = 2048;

/// What a bus must know besides its rows.
pub struct BusContext<'s> {
    pub catalog: Arc<Catalog>,
    pub limits: &'s Limits,
    /// How long the namespace keeps events.
    pub retention: Duration,
    pub clock: SteadyTime,
}

/// Why a transaction is undone.
#[derive(Debug)]
pub(super) enum Undone {
    Missing,
    /// The row with this key cannot be decoded.
    Damaged(Bytes),
    /// The panic hook has logged it.
    Panicked,
}

impl From<Missing> for Undone {
    fn from(_: Missing) -> Self {
        Self::Missing
    }
}

pub(super) type Decided<T = ()> = Result<T, Undone>;

pub(super) fn decode<M: Message + Default>(key: &Bytes, row: Bytes) -> Decided<M> {
    M::decode(row).map_err(|_| Undone::Damaged(key.clone()))
}

pub(super) struct Transaction<'t> {
    pub(super) rows: &'t mut Rows,
    pub(super) now: &'t mut Now,
    pub(super) context: &'t BusContext<'t>,
    pub(super) head: Head,
    /// What `now()` gives in expressions: the time of the event or the timer at hand. With the clock's time, each try of a transaction
    /// could compute another key, and miss another row.
    pub(super) moment: i64,
    /// The function whose backlog it works off. The timers of flow control then go into that backlog.
    pub(super) resumed: Option<String>,
    /// The head as it was.
    stored: Head,
}

/// What a transaction that is kept means for the bus.
pub(super) struct Finished {
    pub(super) has_posted: bool,
}

impl<'t> Transaction<'t> {
    pub(super) fn begin(
        rows: &'t mut Rows,
        now: &'t mut Now,
        context: &'t BusContext<'t>,
    ) -> Decided<Self> {
        let key = Table::Head.row([]);
        let head: Head = decode(&key, rows.get(&key)?.unwrap_or_default())?;
        Ok(Self {
            rows,
            now,
            context,
            moment: head.last_time,
            resumed: None,
            stored: head.clone(),
            head,
        })
    }

    pub(super) fn finish(self) -> Finished {
        if self.head != self.stored {
            self.rows.set(Table::Head.row([]), Some(self.head.encode_to_vec().into()));
        }
        Finished { has_posted: self.head.last_message != self.stored.last_message }
    }

    /// Never before the newest event, whose time may be ahead of the clock.
    pub(super) fn time(&self) -> i64 {
        self.now.time.0.max(self.head.last_time)
    }

    pub(super) fn get<M: Message + Default>(&mut self, key: &Bytes) -> Decided<Option<M>> {
        let row = self.rows.get(key)?;
        self.count_bytes(row.as_ref().map_or(0, Bytes::len));
        row.map(|row| decode(key, row)).transpose()
    }

    /// As [`Self::get`] for each key. If rows are missing, one read gets them all.
    pub(super) fn get_all<M: Message + Default>(
        &mut self,
        keys: impl IntoIterator<Item = Bytes>,
    ) -> Decided<Vec<M>> {
        let found = Vec::from_iter(keys.into_iter().map(|key| self.get(&key)));
        found.into_iter().filter_map(Result::transpose).collect()
    }

    pub(super) fn put(&mut self, key: Bytes, value: &impl Message) {
        let row = value.encode_to_vec();
        self.count_bytes(row.len());
        self.rows.set(key, Some(row.into()));
    }

    pub(super) fn remove(&mut self, key: Bytes) {
        self.rows.set(key, None);
    }

    pub(super) fn count_bytes(&mut self, bytes: usize) {
        self.rows.uses += bytes / BYTES_OF_A_USE;
    }

    /// Runs expressions, which share one limit. Their work shortens the round, so that the shard serves its other executions.
    pub(super) fn evaluate<T>(&mut self, run: impl FnOnce(&mut Work) -> T) -> T {
        let mut work = Work::at(Timestamp(self.moment));
        let result = run(&mut work);
        self.rows.uses += work.amount() / WORK_OF_A_USE;
        result
    }

    /// Empty without an expression.
    pub(super) fn key_of(&mut self, expression: &Option<Expression>, event: &Value) -> String {
        expression.as_ref().map(|it| self.evaluate(|work| it.key(event, work))).unwrap_or_default()
    }

    /// As [`Self::key_of`], for an option that drops events. `None` if the option does not apply to this event.
    pub(super) fn key_if_any(
        &mut self,
        expression: &Option<Expression>,
        event: &Value,
    ) -> Option<String> {
        let Some(expression) = expression else { return Some(String::new()) };
        self.evaluate(|work| expression.key_if_any(event, work))
    }

    /// Has a row looked at then. 0 is never.
    pub(super) fn set_timer(&mut self, time: i64, row: &[u8]) {
        if time != 0 {
            let key = self.timer_in_backlog(time, row).unwrap_or_else(|| keys::timer(time, row));
            self.rows.set(key, Some(Bytes::new()));
        }
    }

    pub(super) fn clear_timer(&mut self, time: i64, row: &[u8]) {
        if time != 0 {
            self.timer_in_backlog(time, row).into_iter().for_each(|key| self.remove(key));
            self.remove(keys::timer(time, row));
        }
    }

    /// Puts a message into the outbox, and returns its number.
    pub(super) fn post(&mut self, entry: OutboxEntry) -> u64 {
        self.head.last_message += 1;
        self.put(Outbox::key(self.head.last_message), &entry);
        self.head.last_message
    }

    pub(super) fn tell(&mut self, run_id: &str, news: news::Kind) {
        self.post(entry(run_id, message::Kind::ToFunctionRun(Box::new(News { kind: Some(news) }))));
    }

    /// Notes what the event with this time has done. A later note about the same receiver replaces it.
    pub(super) fn note(
        &mut self,
        time: i64,
        receiver: &[&str],
        kind: OutcomeKind,
        outcome: EventOutcome,
    ) {
        if time >= self.head.kept_from {
            self.put(
                keys::outcomes(time).bytes(&keys::digest(receiver)).done(),
                &EventOutcome { kind: kind.into(), ..outcome },
            );
        }
    }

    pub(super) fn change_counts(
        &mut self,
        function_id: &str,
        change: impl FnOnce(&mut HeldBack),
    ) -> Decided {
        let key = Table::Counts.row(function_id);
        let mut counts: HeldBack = self.get(&key)?.unwrap_or_default();
        change(&mut counts);
        // After a quarantine of the row, they have begun again at 0.
        for count in
            [&mut counts.waiting, &mut counts.paused, &mut counts.batched, &mut counts.debounced]
        {
            *count = (*count).max(0);
        }
        let since = counts.waiting_since.unwrap_or(self.now.time.to_proto());
        counts.waiting_since = (counts.waiting > 0).then_some(since);
        if counts == HeldBack::default() {
            self.remove(key)
        } else {
            self.put(key, &counts)
        }
        Ok(())
    }
}

pub(super) fn entry(to: &str, message: message::Kind) -> OutboxEntry {
    OutboxEntry {
        to: to.to_owned(),
        message: machine::Message { kind: Some(message) },
        ..OutboxEntry::default()
    }
}

/// A time plus a span.
pub(super) fn later(time: i64, by: Duration) -> i64 {
    Timestamp(time).after(by).0
}
