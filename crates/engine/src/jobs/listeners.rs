//! How far the listeners of each queue have read its events, so that the queue keeps the rest. This is only in the set's memory.

use std::collections::BTreeMap;

use crate::values::formats::queue_set::EventId;

/// A listener that has not asked for events for this long no longer counts. Its process may have been killed.
const SILENCE_MAX_MS: i64 = 10 * 60_000;
const LISTENERS_MAX: usize = 25_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Listeners {
    /// By queue and id.
    positions: BTreeMap<(String, String), Position>,
    /// When the set next forgets the silent ones.
    pub(super) sweep_at: Option<i64>,
}

#[derive(Clone, Copy, Debug)]
struct Position {
    after: EventId,
    counts_until: i64,
    /// The last event of its queue, if that was obliterated since the listener's last call.
    obliterated_at: Option<EventId>,
}

impl Listeners {
    pub(super) fn note(&mut self, queue: &str, id: &str, after: EventId, now: i64) {
        let (key, counts_until) = ((queue.to_owned(), id.to_owned()), now + SILENCE_MAX_MS);
        if self.positions.len() < LISTENERS_MAX || self.positions.contains_key(&key) {
            self.positions.insert(key, Position { after, counts_until, obliterated_at: None });
            self.sweep_at.get_or_insert(counts_until);
        }
    }

    pub(super) fn remove(&mut self, queue: &str, id: &str) {
        self.positions.remove(&(queue.to_owned(), id.to_owned()));
        self.sweep_at = self.sweep_at.filter(|_| !self.positions.is_empty());
    }

    /// The events of a queue are gone up to `last`, and its next ones are numbered from 1 again.
    pub(super) fn note_obliterated(&mut self, queue: &str, last: EventId) {
        let from = self.positions.range_mut((queue.to_owned(), String::new())..);
        for (_, position) in from.take_while(|((name, _), _)| name == queue) {
            position.obliterated_at.get_or_insert(last);
        }
    }

    pub(super) fn obliterated_at(&self, queue: &str, id: &str) -> Option<EventId> {
        self.positions.get(&(queue.to_owned(), id.to_owned()))?.obliterated_at
    }

    /// The last event that all listeners of a queue have read, if it has any.
    pub(super) fn slowest(&self, queue: &str, now: i64) -> Option<EventId> {
        let from = self.positions.range((queue.to_owned(), String::new())..);
        let of_queue = from.take_while(|((name, _), _)| name == queue).map(|(_, it)| it);
        of_queue.filter(|it| now < it.counts_until).map(|it| it.after).min_by_key(|id| id.order())
    }

    pub(super) fn sweep(&mut self, now: i64) {
        if self.sweep_at.is_some_and(|at| at <= now) {
            self.positions.retain(|_, position| now < position.counts_until);
            self.sweep_at = self.positions.values().map(|it| it.counts_until).max();
        }
    }
}
