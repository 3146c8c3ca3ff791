//! When to load which execution that is not in memory.
//!
//! All wake times up to a horizon are in memory. Later ones are only in the store's index. The earliest of them is in memory,
//! too, so that the index is read only when there is something in it.

use std::collections::BTreeSet;

use engine::values::time::Timestamp;
use store::ExecutionKey;

#[derive(Debug)]
pub(super) struct WakeTimes {
    known: BTreeSet<(Timestamp, ExecutionKey)>,
    /// Everything in the index before this time is in `known`, in memory, or being loaded.
    horizon: Timestamp,
    /// The index has nothing between the horizon and this time.
    beyond: Option<Timestamp>,
}

impl WakeTimes {
    /// How many runs are kept when the index is read; about 100 bytes each. A run for which the index has no time, or one
    /// that is too late, is always kept.
    const KNOWN_MAX: usize = 100_000;

    /// The index must be read from its beginning.
    pub(super) fn new() -> Self {
        Self { known: BTreeSet::new(), horizon: Timestamp::MIN, beyond: Some(Timestamp::MIN) }
    }

    /// A run leaves memory. `wake` is its next deadline, `stored` the time in the index, which is never later.
    pub(super) fn put(&mut self, wake: Timestamp, stored: Option<i64>, key: ExecutionKey) {
        match stored.map(Timestamp) {
            Some(stored) if stored >= self.horizon => self.expect_beyond(Some(stored)),
            _ => self.remember(wake, key),
        }
    }

    pub(super) fn remember(&mut self, wake: Timestamp, key: ExecutionKey) {
        self.known.insert((wake, key));
    }

    /// Forgets runs that are not wanted.
    pub(super) fn retain(&mut self, is_wanted: impl Fn(&ExecutionKey) -> bool) {
        self.known.retain(|(_, key)| is_wanted(key));
    }

    /// Sets a new horizon. Returns the one before, from which the index must be read.
    pub(super) fn begin_reading(&mut self, horizon: Timestamp) -> Timestamp {
        self.beyond = None;
        std::mem::replace(&mut self.horizon, horizon)
    }

    /// The index was read only up to here.
    pub(super) fn stop_reading(&mut self, horizon: Timestamp) {
        self.horizon = horizon;
        self.expect_beyond(Some(horizon));
    }

    /// The index has a run beyond the horizon at this time.
    pub(super) fn expect_beyond(&mut self, at: Option<Timestamp>) {
        self.beyond = [self.beyond, at].into_iter().flatten().min();
    }

    /// Whether no more of the index should be remembered.
    pub(super) fn is_full(&self) -> bool {
        self.known.len() >= Self::KNOWN_MAX
    }

    /// When the next run must be loaded, or more of the index read.
    pub(super) fn first(&self) -> Option<Timestamp> {
        [self.known.first().map(|(at, _)| *at), self.beyond].into_iter().flatten().min()
    }

    pub(super) fn must_read(&self, now: Timestamp) -> bool {
        self.beyond.is_some_and(|at| at <= now)
    }

    pub(super) fn pop_due(&mut self, now: Timestamp) -> Option<ExecutionKey> {
        if self.known.first()?.0 > now {
            return None;
        }
        self.known.pop_first().map(|(_, key)| key)
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn key(id: u128) -> ExecutionKey {
        ExecutionKey {
            slot: 0,
            namespace: Uuid::nil(),
            kind: 0,
            id: "w".into(),
            run_id: Uuid::from_u128(id),
        }
    }

    #[test]
    fn the_index_is_read_again_only_when_there_is_something_in_it() {
        let mut times = WakeTimes::new();
        assert!(times.must_read(Timestamp(0)));
        assert_eq!(times.begin_reading(Timestamp(100)), Timestamp::MIN);
        assert_eq!(times.first(), None);
        times.put(Timestamp(150), Some(150), key(1));
        times.put(Timestamp(120), Some(120), key(2));
        assert_eq!(times.first(), Some(Timestamp(120)));
        assert!(!times.must_read(Timestamp(119)));
        assert!(times.must_read(Timestamp(120)));
        assert_eq!(times.pop_due(Timestamp(200)), None, "these are the index's to find");
    }

    #[test]
    fn a_run_that_the_index_marks_too_early_is_remembered() {
        let mut times = WakeTimes::new();
        times.begin_reading(Timestamp(100));
        times.put(Timestamp(500), Some(0), key(1));
        assert_eq!(times.first(), Some(Timestamp(500)));
        assert_eq!(times.pop_due(Timestamp(499)), None);
        assert_eq!(times.pop_due(Timestamp(500)), Some(key(1)));
    }
}
