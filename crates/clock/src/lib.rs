//! Time, as a parameter: the one [`Clock`] of a server, which never runs backwards, also across starts.
//!
//! May use `base`, `engine` and `store`.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use base::sync::{Mutex, lock};
use engine::values::steady_time::SteadyTime;
use engine::values::time::Timestamp;
use prost::Message;
use store::{Store, StoreError, StoreFuture};

/// The server's clock: one for the whole process, so that all agree.
pub trait Clock: Send + Sync {
    /// This instant. Never before an earlier one: see [`engine::values::steady_time`].
    fn now(&self) -> Timestamp;

    /// This instant, and how it stands to the wall clock.
    fn read(&self) -> SteadyTime {
        SteadyTime::of(self.now())
    }

    /// The last reading before the [last jump](SteadyTime::last_jump), if this process has seen that jump.
    fn before_jump(&self) -> Option<SteadyTime> {
        None
    }

    /// A shard gives a commit to the store next. The clock may write something first.
    fn commits(&self, _store: &dyn Store) {}

    /// A shard has had a turn. A clock that wants to know what it waits for may ask.
    fn turned(&self, _shard: u32, _waits: &mut dyn FnMut() -> Waits) {}
}

/// What a shard waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Waits {
    /// For nothing: it has work.
    Busy,
    /// For others.
    Idle {
        /// How many workers are at work, or should be.
        at_work: usize,
        /// The next deadline of an open execution.
        next: Option<Timestamp>,
    },
}

/// The clock of the operating system, made steady: see [`engine::values::steady_time`].
#[derive(Debug)]
pub struct SystemClock {
    /// The monotonic time counts from here.
    started: Instant,
    last: Mutex<Last>,
    /// The time that was last stored.
    stored: AtomicI64,
}

#[derive(Debug)]
struct Last {
    time: SteadyTime,
    /// When that was, in monotonic time.
    at: Duration,
    before_jump: Option<SteadyTime>,
}

impl Last {
    /// The fast path estimates the monotonic time from the wall clock, to save a second reading. The two clocks may differ in
    /// speed, so the estimate is corrected once a second. Otherwise the slow path would count the drift as time that has passed.
    fn read(&mut self, wall: Timestamp, monotonic: impl FnOnce() -> Duration) {
        if let Some(passed) = self.time.go_on(wall) {
            let estimate = self.at + passed;
            self.at = if estimate.as_secs() == self.at.as_secs() { estimate } else { monotonic() };
            return;
        }
        let (at, before) = (monotonic(), self.time);
        self.time.read(wall, at.saturating_sub(self.at));
        self.at = at;
        self.note_jump(before);
    }

    fn note_jump(&mut self, before: SteadyTime) {
        if self.time.last_jump() != before.last_jump() {
            self.before_jump = Some(before);
        }
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::starting_at(SteadyTime::first(wall_time()))
    }
}

impl SystemClock {
    pub const KEY: &str = "clock";

    fn starting_at(time: SteadyTime) -> Self {
        let last = Mutex::new(Last { time, at: Duration::ZERO, before_jump: None });
        Self { started: Instant::now(), last, stored: AtomicI64::new(i64::MIN) }
    }

    /// Goes on from the time up to which a store was used.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn open(store: &dyn Store) -> Result<Self, StoreError> {
        let stored = store.meta_get(Self::KEY).await?;
        // One that cannot be read is as good as none.
        let last = stored.and_then(|bytes| SteadyTime::decode(bytes).ok());
        let Some(before) = last else {
            return Ok(Self::default());
        };
        let (mut time, wall) = (before, wall_time());
        time.resume(wall);
        let ahead = time.ahead();
        if time.wall() != wall {
            tracing::warn!(
                "the clock differs from the time of the last start by more than a year; the server ignores it for an \
                 hour, unless it is set"
            );
        } else if !ahead.is_zero() {
            tracing::warn!(
                ?ahead,
                "the clock was set back since the last start; time slows down until it has caught up"
            );
        }
        let clock = Self::starting_at(time);
        lock(&clock.last).note_jump(before);
        Ok(clock)
    }

    /// Stores the time, for the next start.
    pub fn save(&self, store: &dyn Store) -> StoreFuture<()> {
        let time = self.read();
        let saved = store.meta_put(vec![(Self::KEY.to_owned(), Some(time.encode_to_vec().into()))]);
        self.stored.store(time.time().0, Ordering::Relaxed);
        saved
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        self.read().time()
    }

    /// Keeps the stored time close to that of the commits. Otherwise, after a crash and a correction of the wall clock, time
    /// would run backwards.
    fn commits(&self, store: &dyn Store) {
        let time = lock(&self.last).time.time();
        let stored = Timestamp(self.stored.load(Ordering::Relaxed));
        if time.since(stored) >= SteadyTime::STORED_EVERY {
            // The store writes it before the commit. If that fails, the commit probably fails, too.
            drop(self.save(store));
        }
    }

    fn read(&self) -> SteadyTime {
        let mut last = lock(&self.last);
        last.read(wall_time(), || self.started.elapsed());
        last.time
    }

    fn before_jump(&self) -> Option<SteadyTime> {
        lock(&self.last).before_jump
    }
}

#[expect(clippy::disallowed_methods, reason = "this is the one place that reads the wall clock")]
pub fn wall_time() -> Timestamp {
    let since_epoch = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let seconds = i64::try_from(since_epoch.as_secs()).unwrap_or(i64::MAX);
    let nanos = i64::from(since_epoch.subsec_nanos());
    Timestamp(seconds.saturating_mul(1_000_000_000).saturating_add(nanos))
}

#[cfg(test)]
mod tests {
    use store::MemoryStore;

    use super::*;

    #[test]
    fn a_fast_monotonic_clock_does_not_put_the_time_ahead_after_a_busy_hour() {
        let start = wall_time();
        let mut last = Last { time: SteadyTime::of(start), at: Duration::ZERO, before_jump: None };
        let busy = (0..3_600_000).step_by(70);
        for passed in busy.chain([3_601_100]).map(Duration::from_millis) {
            last.read(start.after(passed), || passed.mul_f64(1.02));
            assert_eq!(last.time.ahead(), Duration::ZERO);
            assert_eq!(last.time.set_back_to(), Timestamp(0));
        }
    }

    #[tokio::test]
    async fn after_a_kill_and_a_correction_time_does_not_run_backwards() {
        for leap in [60, 2 * 3600, 5 * 24 * 3600].map(Duration::from_secs) {
            let store = MemoryStore::new();
            let clock = SystemClock::open(&store).await.unwrap();
            clock.commits(&store);
            // The wall clock jumps ahead.
            lock(&clock.last).time.read(wall_time().after(leap), Duration::ZERO);
            clock.commits(&store);
            let used = clock.now();
            let again = SystemClock::open(&store).await.unwrap();
            assert!(again.now() >= used, "{leap:?}");
        }
    }
}
