//! One operation on the rows of a set. It takes effect wholly or not at all, so a rule may refuse at any point.

use std::collections::BTreeSet;
use std::ops::{Index, IndexMut, Range};
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use proto::steadfast::jobs::v1::{Batch, Event, JobState, Operation};
use uuid::Uuid;

use super::keys;
use super::keys::Keys;
use super::refusal::Refusal;
use crate::machine::Observation;
use crate::owned_rows::cache::{Missing, Rows};
use crate::values::downtime::Downtime;
use crate::values::formats::queue_set::{EventId, QueueHead, SetHead};
use crate::values::ids::Now;
use crate::values::time::Timestamp;

/// One operation takes no further job when it has this many bytes. A node with little memory lowers it.
pub const TAKEN_BYTES: usize = 2 << 20;
/// How many jobs or rows one operation deals with, if they may be many. This takes about a millisecond.
pub(super) const PAGE: usize = if cfg!(test) { 8 } else { 200 };

/// Why a transaction ends early.
#[derive(Debug)]
pub(super) enum Stop {
    Missing,
    Refused(Refusal),
}

pub(super) type Decided<T> = Result<T, Stop>;

impl From<Missing> for Stop {
    fn from(_: Missing) -> Self {
        Self::Missing
    }
}

impl From<Refusal> for Stop {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

pub(super) fn decode<M: Message + Default>(value: Bytes) -> Result<M, Refusal> {
    M::decode(value).map_err(|_| Refusal::Damaged)
}

/// A queue that a transaction has opened. As an index of the transaction, it gives the queue's head.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Queue(usize);

pub(super) struct OpenQueue {
    pub(super) name: String,
    pub(super) head: QueueHead,
    /// The head as it was. Empty for a new queue.
    stored: Bytes,
    /// The new events, encoded.
    pub(super) events: Vec<Bytes>,
    pub(super) is_removed: bool,
    /// Its events may be too old.
    pub(super) is_trim_due: bool,
    pub(super) observations: Vec<Observation>,
}

/// The times of a transaction, in milliseconds since the epoch.
#[derive(Clone, Copy)]
pub(super) struct Times {
    /// The server's time: for locks, rate limits, deduplication and events.
    pub(super) now: i64,
    /// For delays, schedulers and the times of jobs. It is `now`, unless a test has a fake clock.
    pub(super) of_jobs: i64,
    /// In this time, workers could not extend their locks.
    pub(super) downtime: Downtime,
}

pub(super) struct Transaction<'t> {
    pub(super) rows: &'t mut Rows,
    pub(super) time: Times,
    pub(super) chance: &'t mut Now,
    pub(super) batch: &'t Batch,
    pub(super) operation: &'t Operation,
    /// The outcomes before it in the batch are so large that it may return no job, and no outcome of an earlier batch.
    pub(super) is_answer_full: bool,
    /// A `take` locks no job, but says whether it could.
    pub(super) only_peeks: bool,
    /// See [`TAKEN_BYTES`].
    pub(super) taken_bytes: usize,
    /// The run id of the set, and when it was created.
    pub(super) origin: (Uuid, Timestamp),
    /// When an operation that has found nothing may find something, although nobody changes its queue.
    pub(super) again_at: Option<i64>,
    /// Set if the next expiry of the set may have changed.
    pub(super) next_expiry: Option<Option<i64>>,
    /// Whether it has put a message into the outbox.
    pub(super) has_posted: bool,
    /// The sets for which it has a note.
    pub(super) told: BTreeSet<String>,
    queues: Vec<OpenQueue>,
}

impl<'t> Transaction<'t> {
    pub(super) fn new(
        rows: &'t mut Rows,
        time: Times,
        chance: &'t mut Now,
        batch: &'t Batch,
        operation: &'t Operation,
    ) -> Self {
        Self {
            rows,
            time,
            chance,
            batch,
            operation,
            is_answer_full: false,
            only_peeks: false,
            taken_bytes: TAKEN_BYTES,
            origin: (Uuid::nil(), Timestamp(0)),
            again_at: None,
            next_expiry: None,
            has_posted: false,
            told: BTreeSet::new(),
            queues: Vec::new(),
        }
    }

    pub(super) fn get<M: Message + Default>(&mut self, key: &Bytes) -> Decided<Option<M>> {
        Ok(self.rows.get(key)?.map(decode).transpose()?)
    }

    pub(super) fn put(&mut self, key: Bytes, value: &impl Message) {
        self.rows.set(key, Some(value.encode_to_vec().into()));
    }

    pub(super) fn put_text(&mut self, key: Bytes, text: &str) {
        self.rows.set(key, Some(Bytes::copy_from_slice(text.as_bytes())));
    }

    pub(super) fn remove(&mut self, key: Bytes) {
        self.rows.set(key, None);
    }

    /// The first rows of a range whose values are texts.
    pub(super) fn texts(
        &mut self,
        range: Range<Bytes>,
        count: usize,
    ) -> Decided<Vec<(Bytes, String)>> {
        let rows = self.rows.scan(range, count)?.into_iter();
        Ok(rows.map(|(key, value)| (key, String::from_utf8_lossy(&value).into_owned())).collect())
    }

    /// Does something for each item. If rows are missing, it still tries the other items, so that one read gets the rows of all.
    pub(super) fn each<I, T>(
        &mut self,
        items: impl IntoIterator<Item = I>,
        mut act: impl FnMut(&mut Self, I) -> Decided<T>,
    ) -> Decided<Vec<T>> {
        let (mut results, mut is_missing) = (Vec::new(), false);
        for item in items {
            match act(self, item) {
                Ok(result) => results.push(result),
                // After a gap, a refusal means nothing.
                Err(Stop::Refused(refusal)) if !is_missing => return Err(refusal.into()),
                Err(_) => is_missing = true,
            }
        }
        if is_missing { Err(Stop::Missing) } else { Ok(results) }
    }

    pub(super) fn queue(&mut self, name: &str) -> Decided<Option<Queue>> {
        if let Some(index) = self.queues.iter().position(|open| open.name == name) {
            return Ok(Some(Queue(index)));
        }
        let Some(stored) = self.rows.get(&keys::queues().text(name).done())? else {
            return Ok(None);
        };
        Ok(Some(self.open(name, decode(stored.clone())?, stored)))
    }

    /// The queue with this name, unless the row with this key is left from an earlier one.
    pub(super) fn queue_with_row(&mut self, name: &str, key: &[u8]) -> Decided<Option<Queue>> {
        Ok(self.queue(name)?.filter(|queue| key.starts_with(&self.keys(*queue).all().done())))
    }

    pub(super) fn queue_or_new(&mut self, name: &str) -> Decided<Queue> {
        if let Some(queue) = self.queue(name)? {
            return Ok(queue);
        }
        let mut set = self.set_head()?;
        set.last_queue += 1;
        self.put(keys::set_head(), &set);
        Ok(self.open(
            name,
            QueueHead { number: set.last_queue, ..QueueHead::default() },
            Bytes::new(),
        ))
    }

    pub(super) fn observe_end(&mut self, queue: Queue, has_failed: bool, took: Option<Duration>) {
        let open = &mut self.queues[queue.0];
        let queue = open.name.as_str().into();
        open.observations.push(Observation::JobEnded { queue, has_failed, took });
    }

    fn open(&mut self, name: &str, head: QueueHead, stored: Bytes) -> Queue {
        self.queues.push(OpenQueue {
            name: name.to_owned(),
            observations: Vec::new(),
            head,
            stored,
            events: Vec::new(),
            is_removed: false,
            is_trim_due: false,
        });
        Queue(self.queues.len() - 1)
    }

    pub(super) fn remove_queue(&mut self, queue: Queue) -> Decided<()> {
        self.queues[queue.0].is_removed = true;
        self.cancel_trim(queue);
        self.remove_all(self.keys(queue).all().done())
    }

    pub(super) fn name(&self, queue: Queue) -> &str {
        &self.queues[queue.0].name
    }

    pub(super) fn keys(&self, queue: Queue) -> Keys {
        Keys(self[queue].number)
    }

    /// A position behind all that the queue has given out. Its negative is one before all.
    pub(super) fn next_position(&mut self, queue: Queue) -> i64 {
        self[queue].last_position += 1;
        self[queue].last_position
    }

    pub(super) fn emit(&mut self, queue: Queue, event: &Event) {
        let OpenQueue { head, events, .. } = &mut self.queues[queue.0];
        let last = head.last_event;
        head.last_event = EventId { time: last.time.max(self.time.now), number: last.number + 1 };
        let encoded = event.encode_to_vec();
        head.events += 1;
        head.event_bytes += encoded.len() as u64;
        events.push(encoded.into());
    }

    pub(super) fn request_trim(&mut self, queue: Queue) {
        self.queues[queue.0].is_trim_due = true;
    }

    /// Makes sure that the events of each changed queue will expire.
    pub(super) fn schedule_trims(&mut self) -> Decided<()> {
        for index in 0..self.queues.len() {
            let open = &self.queues[index];
            if !open.is_removed && !open.events.is_empty() {
                self.schedule_trim(Queue(index))?;
            }
        }
        Ok(())
    }

    pub(super) fn set_head(&mut self) -> Decided<SetHead> {
        Ok(self.get(&keys::set_head())?.unwrap_or_default())
    }

    /// Has a row looked at then. Its message must begin like `Expiring`.
    pub(super) fn expire(&mut self, key: &[u8], at: i64) -> Decided<()> {
        self.add_expiry(key, at, Bytes::new())
    }

    /// Takes [`Self::expire`] back.
    pub(super) fn cancel_expiry(&mut self, key: &[u8], at: i64) {
        self.remove(keys::expiries().signed(expiry_time(at)).bytes(key).done());
    }

    /// Has all rows with this prefix removed soon. Nothing may lead to them any more.
    pub(super) fn remove_all(&mut self, prefix: Bytes) -> Decided<()> {
        self.add_expiry(&prefix, self.time.now, Bytes::from_static(&[1]))
    }

    fn add_expiry(&mut self, key: &[u8], at: i64, value: Bytes) -> Decided<()> {
        let at = expiry_time(at);
        let set = self.set_head()?;
        if set.next_expiry.is_none_or(|next| at < next) {
            self.set_next_expiry(Some(at))?;
        }
        self.rows.set(keys::expiries().signed(at).bytes(key).done(), Some(value));
        Ok(())
    }

    pub(super) fn set_next_expiry(&mut self, next_expiry: Option<i64>) -> Decided<()> {
        let set = self.set_head()?;
        if set.next_expiry != next_expiry {
            self.put(keys::set_head(), &SetHead { next_expiry, ..set });
        }
        self.next_expiry = Some(next_expiry);
        Ok(())
    }

    /// Writes the heads of the queues that have changed, and returns these queues.
    pub(super) fn finish(mut self) -> Vec<OpenQueue> {
        self.queues.retain(|open| {
            let head = (!open.is_removed).then(|| Bytes::from(open.head.encode_to_vec()));
            let is_changed = head.as_ref() != Some(&open.stored);
            if is_changed {
                self.rows.set(keys::queues().text(&open.name).done(), head);
            }
            is_changed
        });
        self.queues
    }
}

impl Index<Queue> for Transaction<'_> {
    type Output = QueueHead;

    fn index(&self, queue: Queue) -> &QueueHead {
        &self.queues[queue.0].head
    }
}

impl IndexMut<Queue> for Transaction<'_> {
    fn index_mut(&mut self, queue: Queue) -> &mut QueueHead {
        &mut self.queues[queue.0].head
    }
}

impl QueueHead {
    pub(super) fn count(&mut self, state: JobState) -> &mut u64 {
        let counts = &mut self.counts;
        match state {
            JobState::Waiting | JobState::Unspecified => &mut counts.waiting,
            JobState::Prioritized => &mut counts.prioritized,
            JobState::Delayed => &mut counts.delayed,
            JobState::WaitingChildren => &mut counts.waiting_children,
            JobState::Active => &mut counts.active,
            JobState::Completed => &mut counts.completed,
            JobState::Failed => &mut counts.failed,
        }
    }

    /// How many jobs wait for nothing but a worker and the limits.
    pub(super) fn ready(&self) -> u64 {
        self.counts.waiting + self.counts.prioritized
    }
}

/// One commit deals with all expiries of a second.
fn expiry_time(at: i64) -> i64 {
    at.saturating_add(999) / 1000 * 1000
}

/// A time plus milliseconds.
pub(super) fn later(time: i64, by: u64) -> i64 {
    time.saturating_add_unsigned(by)
}

/// The milliseconds from `now` to `time`, or 0.
pub(super) fn until(time: i64, now: i64) -> u64 {
    time.saturating_sub(now).try_into().unwrap_or(0)
}

/// Moves a time forward to `at`, if that is earlier.
pub(super) fn at_latest(time: &mut Option<i64>, at: i64) {
    *time = Some(time.map_or(at, |time| time.min(at)));
}

pub(super) fn event(name: &str) -> Event {
    Event { event: name.to_owned(), ..Event::default() }
}

pub(super) fn job_event(name: &str, id: &str) -> Event {
    Event { job_id: Some(id.to_owned()), ..event(name) }
}
