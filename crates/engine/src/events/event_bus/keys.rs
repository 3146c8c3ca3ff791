//! The keys of the rows that a bus owns, and the message in each (`proto/event_bus.proto`). Keys are stored, so they never change.
//!
//! Names and keys of users can have any length, so a key has a [`digest`] of them. The rows of the outbox begin with 5.

use bytes::Bytes;
use ring::digest::{Context, SHA256};
use serde_json::Value;

use crate::events::functions::Function;
use crate::owned_rows::key::Key;

pub(super) type Digest = [u8; 16];

/// Users choose the parts, so it must be impossible to find others with the same digest.
pub(super) fn digest(parts: &[&str]) -> Digest {
    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(&(part.len() as u64).to_be_bytes());
        context.update(part.as_bytes());
    }
    let digest = context.finish();
    std::array::from_fn(|index| digest.as_ref()[index])
}

/// The bucket of all events with a name.
pub(super) fn name_bucket(name: &str) -> Digest {
    digest(&[name])
}

/// The bucket of the events to which their senders have given this id, in any letter case. No wait looks at it, so an event does not
/// name it among its buckets.
pub(super) fn own_id_bucket(own_id: &str) -> Digest {
    digest(&["own id", &own_id.to_lowercase()])
}

/// The bucket of the events with a name that have a value at a pointer. Values that CEL finds equal have the same one.
pub(super) fn value_bucket(name: &str, pointer: &str, value: &Value) -> Digest {
    let text = match value {
        Value::Number(number) => (number.as_f64().unwrap_or_default() + 0.0).to_string(),
        Value::Array(_) | Value::Object(_) => String::new(),
        other => other.to_string(),
    };
    digest(&[name, pointer, &text])
}

/// The first byte of a key. A timer names the row that it is for, so it is known by this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Table {
    /// The `Head`.
    Head = 0,
    /// By time: an `Event`.
    Events = 1,
    /// By id: an `EventId`.
    EventIds = 2,
    /// By the digest of a name and a sender's id: an `EventId`, for a day. The key of a later event with other data also has the digest
    /// of that data.
    OwnIds = 3,
    /// By bucket and time: nothing.
    Filed = 4,
    /// By the time of an event and the digest of a receiver: an `EventOutcome`.
    Outcomes = 6,
    /// By time and the key of the row that is due then: nothing.
    Timers = 7,
    /// By the digest of a name: `Paths`.
    Paths = 8,
    /// By bucket, run id and step id: a `Wait`.
    Waits = 9,
    /// By the digest of a signal: a `Wait`.
    Signals = 10,
    /// By run id and step id: the key of a wait.
    WaitsOfRuns = 11,
    /// By run id: a `Run`.
    Runs = 12,
    /// By run id and number: a `Reservation`.
    Reservations = 13,
    /// By digest: a `Gate`.
    Gates = 14,
    /// By gate, rank and place: the key of a reservation.
    Queues = 15,
    /// By digest: a `Window`. For the run of a singleton that was not late, by the digest and the end of the window.
    Windows = 16,
    /// By digest: `Held`.
    Held = 17,
    /// By the same digest and a number from 0: an `Event`.
    HeldEvents = 18,
    /// By digest: the id of a run.
    Singletons = 19,
    /// By function id, or by [`of_rule`]: `HeldBack`.
    Counts = 20,
    /// By digest: a `Cron`.
    Crons = 21,
    /// By id: a `Cancellation`.
    Cancellations = 22,
    /// By number: an `OutboxEntry` for an event of the future.
    Delayed = 23,
    /// By the gate of a limit rule and the key of a reservation that has one of its permits: nothing.
    Holders = 24,
    /// By gate: an `Inquiry`.
    Inquiries = 25,
    /// While the bus reviews its gates: the key of the last one that it has seen.
    Review = 26,
    /// By function id: a `Pause`.
    Pauses = 27,
    /// By the digest of a function's id and a time: an `Event`. With the key of a row after that: nothing, and it is the timer of that row.
    Backlog = 28,
    /// By the digest of a run's id and a request's id: the id of the run that has repeated it, for a day. Likewise for the
    /// manual run of a cron.
    Reruns = 29,
    /// By the digest of a singleton and a place: a `PendingRun`.
    SingletonQueues = 30,
    /// By a time, and a run id or the key of a `PendingRun`: nothing. The events from this time on outlast their retention.
    Pins = 31,
    /// By the digest of a function's id and an event's id: a `Lineage`.
    Lineages = 32,
    /// By the key of a damaged row: a `QuarantinedRow`.
    Quarantine = 33,
    /// By function id: a `CronHealth`.
    CronHealth = 34,
    /// By the digest of a function's id and a number from 1: a `RecurringRun`.
    CronRuns = 35,
    /// While the bus flushes debounces and batches: the key of the last one that it has seen.
    Flush = 36,
    /// By the digest of a name: `Unheard`.
    Unheard = 37,
    /// By the digest of a name: `Awaited`.
    Awaited = 38,
    /// By the id of an application's outbox: `OutboxReceipts`.
    OutboxReceipts = 39,
}

impl Table {
    pub(super) fn key(self) -> Key {
        Key::new(self as u8)
    }

    pub(super) fn row(self, rest: impl AsRef<[u8]>) -> Bytes {
        self.key().bytes(rest.as_ref()).done()
    }

    pub(super) fn has(self, key: &[u8]) -> bool {
        key.first() == Some(&(self as u8))
    }
}

/// What the row with this key has, for people.
pub(super) fn content(key: &[u8]) -> &'static str {
    use Table::*;
    let contents: [(&[Table], &str); 8] = [
        (&[Head], "the state of the event bus"),
        (&[Events, EventIds, Outcomes], "an event"),
        (&[Backlog, Held, HeldEvents, SingletonQueues, Delayed], "an event that waits"),
        (&[OwnIds, Windows, Reruns, Lineages, Singletons], "a record that prevents a second run"),
        (&[Paths, Waits, Signals, WaitsOfRuns], "a wait for an event"),
        (&[Reservations, Gates, Queues, Inquiries, Counts], "the state of a limit"),
        (&[Crons, CronHealth], "a cron"),
        (&[Pauses], "a pause"),
    ];
    let found = contents.iter().find(|(tables, _)| tables.iter().any(|table| table.has(key)));
    found.map_or("a record about a run", |(_, content)| *content)
}

pub(super) fn event(time: i64) -> Bytes {
    Table::Events.key().signed(time).done()
}

pub(super) fn filed(bucket: &[u8], time: i64) -> Bytes {
    Table::Filed.key().bytes(bucket).signed(time).done()
}

pub(super) fn outcomes(time: i64) -> Key {
    Table::Outcomes.key().signed(time)
}

pub(super) fn timer(time: i64, row: &[u8]) -> Bytes {
    Table::Timers.key().signed(time).bytes(row).done()
}

pub(super) fn backlog(function_id: &str) -> Key {
    Table::Backlog.key().bytes(&digest(&[function_id]))
}

pub(super) fn cron(function_id: &str, expression: &str) -> Bytes {
    Table::Crons.row(digest(&[function_id, expression]))
}

pub(super) fn crons(function: &Function) -> impl Iterator<Item = Bytes> {
    function.crons.iter().map(move |trigger| cron(&function.id, &trigger.text))
}

pub(super) fn cron_runs(function_id: &str) -> Key {
    Table::CronRuns.key().bytes(&digest(&[function_id]))
}

pub(super) fn cron_run(function_id: &str, number: u64) -> Bytes {
    cron_runs(function_id).number(number).done()
}

pub(super) fn pin(time: i64, owner: &[u8]) -> Bytes {
    Table::Pins.key().signed(time).bytes(owner).done()
}

pub(super) fn lineage(function_id: &str, event_id: &str) -> Bytes {
    Table::Lineages.row(digest(&[function_id, event_id]))
}

pub(super) fn reservation(run_id: &str, number: u64) -> Bytes {
    Table::Reservations.key().text(run_id).number(number).done()
}

/// What the counts of a limit rule have in the place of a function's id.
pub(super) fn of_rule(name: &str) -> String {
    format!("\0{name}")
}

pub(super) fn held_event(held: &[u8], index: u32) -> Bytes {
    Table::HeldEvents.key().bytes(held.get(1..).unwrap_or_default()).number(index.into()).done()
}

/// Where a time begins in the keys of [`Table::Filed`] and [`Table::Backlog`].
pub(super) const FILED_TIME_AT: usize = 1 + size_of::<Digest>();
/// Where the key of the row begins in the key of a timer.
pub(super) const TIMER_ROW_AT: usize = 1 + size_of::<i64>();
