//! Removes the oldest events of a queue, always those of whole commits (docs/reference/job-protocol.md#how-long-events-stay).

use bytes::Bytes;
use proto::steadfast::jobs::v1::Changed;

use crate::jobs::transaction::{Decided, PAGE, Queue, Transaction, decode, later};
use crate::values::formats::queue_set::{EventBatch, EventId, QueueHead};

const COUNT_DEFAULT: u64 = 10_000;
const AGE_DEFAULT_MS: u64 = 7 * 24 * 3_600_000;
const BYTES_MAX: u64 = if cfg!(test) { 32 << 10 } else { 32 << 20 };
/// Beyond this size, events go although a listener has not read them.
const UNREAD_BYTES_MAX: u64 = 8 * BYTES_MAX;
/// After a restart or a failover, no listener is known. They have this long to ask again, before earlier events go.
const RECONNECT_MS: i64 = 15_000;
const LOST_AFTER_MS: i64 = 60_000;

impl QueueHead {
    fn events_max(&self) -> u64 {
        self.settings.events_max.unwrap_or(COUNT_DEFAULT)
    }

    fn events_age_ms(&self) -> u64 {
        self.settings.events_age_ms.unwrap_or(AGE_DEFAULT_MS)
    }

    /// Whether so many events can go that it is worth a commit. `slowest` gives the last event that all listeners have read.
    pub(in crate::jobs) fn needs_trim(&self, slowest: impl FnOnce() -> Option<EventId>) -> bool {
        let slack = self.events_max() / 8;
        let has_too_many = self.events > self.events_max().saturating_add(slack);
        let is_too_large = self.event_bytes > BYTES_MAX + BYTES_MAX / 8;
        if !has_too_many && !is_too_large {
            return false;
        }
        let unread = slowest().map_or(0, |id| self.last_event.number.saturating_sub(id.number));
        let read = self.events.saturating_sub(unread);
        self.event_bytes > UNREAD_BYTES_MAX || read > if is_too_large { 0 } else { slack }
    }
}

impl Transaction<'_> {
    /// The operation `trimEvents`. With a cursor in the outcome, the caller sends it again as it was.
    pub(super) fn trim_events(&mut self, keep: u64) -> Decided<Changed> {
        self.trim_while(|head, last| head.last_event.number.saturating_sub(last.number) >= keep)
    }

    /// Applies the limits of the queue. `slowest` is the last event that all its listeners have read.
    pub(in crate::jobs) fn trim_to_limits(&mut self, slowest: Option<EventId>) -> Decided<Changed> {
        let (now, back) = (self.time.now, self.time.downtime.back().millis());
        self.trim_while(|head, last| {
            let may_be_unread = last.time <= back && now < back + RECONNECT_MS;
            if may_be_unread || slowest.is_some_and(|read| read.order() < last.order()) {
                return head.event_bytes > UNREAD_BYTES_MAX;
            }
            head.last_event.number.saturating_sub(last.number) >= head.events_max()
                || head.event_bytes > BYTES_MAX
                || later(last.time, head.events_age_ms()) <= now
        })
    }

    /// `may_go` gets the id of the last event of the oldest commit. The outcome has a cursor if further events may go.
    fn trim_while(&mut self, may_go: impl Fn(&QueueHead, EventId) -> bool) -> Decided<Changed> {
        let Some(queue) = self.queue(&self.operation.queue)? else { return Ok(Changed::default()) };
        let (keys, before) = (self.keys(queue), self[queue].events);
        let mut has_more = false;
        for (key, value) in self.rows.scan(keys.events().range(), PAGE)? {
            let last = keys.last_event_of(&key);
            has_more = may_go(&self[queue], last);
            if !has_more {
                break;
            }
            self.remove(key);
            let head = &mut self[queue];
            head.events = head.last_event.number.saturating_sub(last.number);
            head.event_bytes = head.event_bytes.saturating_sub(size_of_events(value));
        }
        let head = &mut self[queue];
        if head.events == 0 {
            head.event_bytes = 0;
        }
        let cursor = (has_more && head.events > 0).then(String::new);
        Ok(Changed { count: before.saturating_sub(head.events), cursor, ..Changed::default() })
    }

    /// While a queue has events, it has an expiry that lets the set look at their age, four times within the limit.
    pub(in crate::jobs) fn schedule_trim(&mut self, queue: Queue) -> Decided<()> {
        let head = &self[queue];
        let at = later(self.time.now, (head.events_age_ms() / 4).max(1000));
        // A node of an earlier release removes the expiry, and leaves its time in the head.
        let is_lost =
            head.trim_at.is_some_and(|scheduled| scheduled + LOST_AFTER_MS < self.time.now);
        if head.events == 0 || !is_lost && head.trim_at.is_some_and(|scheduled| scheduled <= at) {
            return Ok(());
        }
        if is_lost {
            self.request_trim(queue);
        }
        self.cancel_trim(queue);
        self[queue].trim_at = Some(at);
        self.expire(&self.keys(queue).trim_timer(self.name(queue)), at)
    }

    pub(in crate::jobs) fn cancel_trim(&mut self, queue: Queue) {
        if let Some(at) = self[queue].trim_at.take() {
            self.cancel_expiry(&self.keys(queue).trim_timer(self.name(queue)), at);
        }
    }

    /// The expiry with this key is due. The trim is a task of its own, because many queues can be due in one transaction.
    pub(super) fn fire_trim_timer(&mut self, name: &str, key: &[u8]) -> Decided<()> {
        let Some(queue) = self.queue_with_row(name, key)? else { return Ok(()) };
        self.cancel_trim(queue);
        self.request_trim(queue);
        self.schedule_trim(queue)
    }
}

/// A damaged row must go as well.
fn size_of_events(row: Bytes) -> u64 {
    let batch: EventBatch = decode(row).unwrap_or_default();
    batch.events.iter().map(|event| event.len() as u64).sum()
}
