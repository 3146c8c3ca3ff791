//! When to load which execution that is not in memory.
//!
//! All wake times up to a horizon are in memory. Later ones are only in the store's index. The earliest of them is in memory,
//! too, so that the index is read only when there is something in it.

use std::collections::BTreeSet;

use engine::values::time::Timestamp;
use store::{ExecutionKey, Wake};

#[derive(Debug)]
pub(super) struct WakeTimes {
    known: BTreeSet<(Timestamp, ExecutionKey)>,
    /// Closed runs, by the end of their retention. They may have to wait, and must not delay deadlines.
    closed: BTreeSet<(Timestamp, ExecutionKey)>,
    /// The index has closed runs that are not in `closed`.
    more_closed: bool,
    /// The closed runs before the horizon must be read again.
    read_closed_again: bool,
    /// Everything in the index before this time is in `known`, in memory, or being loaded.
    horizon: Timestamp,
    /// The index has nothing between the horizon and this time.
    beyond: Option<Timestamp>,
}

impl WakeTimes {
    /// How many runs are kept when the index is read, and how many closed runs; about 100 bytes each. A run for which the
    /// index has no time, or one that is too late, is always kept.
    const KNOWN_MAX: usize = 100_000;

    /// The index must be read from its beginning.
    pub(super) fn new() -> Self {
        Self {
            known: BTreeSet::new(),
            closed: BTreeSet::new(),
            more_closed: false,
            read_closed_again: false,
            horizon: Timestamp::MIN,
            beyond: Some(Timestamp::MIN),
        }
    }

    /// A run leaves memory. `wake` is its next deadline, `stored` the time in the index, which is never later.
    pub(super) fn put(
        &mut self,
        wake: Timestamp,
        stored: Option<i64>,
        key: ExecutionKey,
        is_closed: bool,
    ) {
        match stored.map(Timestamp) {
            Some(stored) if stored >= self.horizon => self.expect_beyond(Some(stored)),
            _ if is_closed => self.remember_closed(wake, key),
            _ => self.remember(wake, key),
        }
    }

    pub(super) fn remember(&mut self, wake: Timestamp, key: ExecutionKey) {
        self.known.insert((wake, key));
    }

    pub(super) fn remember_closed(&mut self, expires: Timestamp, key: ExecutionKey) {
        if self.closed.len() < Self::KNOWN_MAX {
            self.closed.insert((expires, key));
        } else {
            self.more_closed = true;
        }
    }

    /// Forgets runs that are not wanted.
    pub(super) fn retain(&mut self, is_wanted: impl Fn(&ExecutionKey) -> bool) {
        self.known.retain(|(_, key)| is_wanted(key));
        self.closed.retain(|(_, key)| is_wanted(key));
    }

    /// Sets a new horizon. Returns which part of the index must be read.
    pub(super) fn begin_reading(&mut self, horizon: Timestamp) -> Reading {
        self.beyond = None;
        let known_to = std::mem::replace(&mut self.horizon, horizon);
        let from =
            if std::mem::take(&mut self.read_closed_again) { Timestamp::MIN } else { known_to };
        Reading { from, known_to }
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
    pub(super) fn first(&self, has_room_for_closed: bool) -> Option<Timestamp> {
        let known = self.known.first().map(|(at, _)| *at);
        let closed = self.closed.first().filter(|_| has_room_for_closed);
        [known, closed.map(|(at, _)| *at), self.beyond].into_iter().flatten().min()
    }

    pub(super) fn must_read(&self, now: Timestamp) -> bool {
        self.beyond.is_some_and(|at| at <= now)
    }

    pub(super) fn pop_due(&mut self, now: Timestamp) -> Option<ExecutionKey> {
        pop_due(&mut self.known, now)
    }

    pub(super) fn pop_closed(&mut self, now: Timestamp) -> Option<ExecutionKey> {
        let popped = pop_due(&mut self.closed, now);
        if self.closed.is_empty() && std::mem::take(&mut self.more_closed) {
            self.read_closed_again = true;
            self.beyond = Some(Timestamp::MIN);
        }
        popped
    }
}

/// A part of the index that is read in one pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Reading {
    pub(super) from: Timestamp,
    /// Before this time only closed runs are new. Open ones are known.
    pub(super) known_to: Timestamp,
}

impl Reading {
    pub(super) fn is_new(&self, wake: &Wake) -> bool {
        expires(wake) || wake.wake_at >= self.known_to.0
    }
}

/// Whether a run only waits for the end of its retention. A closed run that has messages to deliver has the earliest time.
pub(super) fn expires(wake: &Wake) -> bool {
    wake.is_closed && wake.wake_at > Timestamp::MIN.0
}

fn pop_due(
    times: &mut BTreeSet<(Timestamp, ExecutionKey)>,
    now: Timestamp,
) -> Option<ExecutionKey> {
    if times.first()?.0 > now {
        return None;
    }
    times.pop_first().map(|(_, key)| key)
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
        let whole = Reading { from: Timestamp::MIN, known_to: Timestamp::MIN };
        assert_eq!(times.begin_reading(Timestamp(100)), whole);
        assert_eq!(times.first(true), None);
        times.put(Timestamp(150), Some(150), key(1), false);
        times.put(Timestamp(120), Some(120), key(2), false);
        assert_eq!(times.first(true), Some(Timestamp(120)));
        assert!(!times.must_read(Timestamp(119)));
        assert!(times.must_read(Timestamp(120)));
        assert_eq!(times.pop_due(Timestamp(200)), None, "these are the index's to find");
    }

    #[test]
    fn a_run_that_the_index_marks_too_early_is_remembered() {
        let mut times = WakeTimes::new();
        times.begin_reading(Timestamp(100));
        times.put(Timestamp(500), Some(0), key(1), false);
        assert_eq!(times.first(true), Some(Timestamp(500)));
        assert_eq!(times.pop_due(Timestamp(499)), None);
        assert_eq!(times.pop_due(Timestamp(500)), Some(key(1)));
    }

    #[test]
    fn no_deadline_waits_behind_closed_runs() {
        let mut times = WakeTimes::new();
        times.begin_reading(Timestamp(1_000_000));
        for id in 0..=WakeTimes::KNOWN_MAX as u128 {
            times.remember_closed(Timestamp(1), key(id));
        }
        assert!(!times.is_full());
        times.remember(Timestamp(500), key(1));
        assert_eq!(times.first(false), Some(Timestamp(500)));
        assert_eq!(times.pop_due(Timestamp(500)), Some(key(1)));
        // Those beyond what is remembered are found in the index again, and no open run that is known.
        while times.pop_closed(Timestamp(500)).is_some() {}
        assert!(times.must_read(Timestamp(500)));
        let reading = times.begin_reading(Timestamp(2_000_000));
        assert_eq!(reading.from, Timestamp::MIN);
        for (is_closed, wake_at, is_new) in [
            (true, 1, true),
            (true, 1_500_000, true),
            (false, 999_999, false),
            (false, 1_000_000, true),
            (false, Timestamp::MIN.0, false),
            (true, Timestamp::MIN.0, false),
        ] {
            let wake = Wake { key: key(1), wake_at, is_closed };
            assert_eq!(reading.is_new(&wake), is_new, "{wake:?}");
        }
        let next = times.begin_reading(Timestamp(3_000_000));
        assert_eq!(next.from, Timestamp(2_000_000));
    }
}
