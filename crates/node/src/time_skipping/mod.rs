//! A clock for tests of users' workflows. It runs like the system's clock, but jumps to the next deadline when no
//! worker and no shard is busy. So a test of a workflow that waits for two weeks takes milliseconds. The engine does
//! not notice the jump.
//!
//! Tests lock and unlock the clock through the API's TestService. While there is a lock, the clock does not jump. After
//! each turn, every shard reports what it waits for. After a jump, all shards are woken.
//!
//! - [`state`]: decides when to jump, and keeps the callers that wait for a time. It has no I/O.
//!
//! May use `shard`.

mod state;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use base::sync::{Mutex, lock};
use clock::{Clock, SystemClock, Waits};
use engine::values::time::Timestamp;
use tokio::sync::{Notify, oneshot};

use self::state::{Holds, State};
use crate::shard::Shards;

/// How many seconds every namespace keeps closed runs: a century, because skipped time must not delete them.
pub const RETENTION_S: u64 = 100 * 365 * 24 * 3600;

pub struct TimeSkipping {
    /// How far this clock is ahead of the system's, in ns.
    ahead: AtomicI64,
    system: SystemClock,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, PartialEq, Eq)]
pub struct NotLocked;

impl TimeSkipping {
    /// Creates a clock that may jump, unless it starts locked.
    pub fn new(is_locked: bool) -> Arc<Self> {
        Arc::new(Self {
            ahead: AtomicI64::new(0),
            system: SystemClock::default(),
            state: Mutex::new(State::new(u64::from(is_locked))),
            changed: Notify::new(),
        })
    }

    /// Prevents jumps until the clock is unlocked again. Locks are counted.
    pub fn lock(&self) {
        lock(&self.state).lock();
    }

    /// Removes one lock.
    ///
    /// # Errors
    /// If there is no lock.
    pub fn unlock(&self) -> Result<(), NotLocked> {
        lock(&self.state).unlock()?;
        self.changed.notify_one();
        Ok(())
    }

    /// Waits until the clock shows a time.
    pub async fn sleep_until(&self, at: Timestamp) {
        let woken = lock(&self.state).sleep(at, Holds::Nothing);
        self.wait(woken).await;
    }

    /// Removes one lock until the clock shows a time, and waits for that time. If there is no lock, the caller must be
    /// a busy worker, for example with an activity that sleeps. This work does not prevent jumps while it sleeps.
    ///
    /// # Errors
    /// If there is no lock, and no worker is busy.
    pub async fn unlock_until(&self, at: Timestamp) -> Result<(), NotLocked> {
        let woken = {
            let mut state = lock(&self.state);
            let holds = if state.unlock().is_ok() {
                Holds::Lock
            } else if state.is_busy() {
                Holds::Work
            } else {
                return Err(NotLocked);
            };
            state.sleep(at, holds)
        };
        self.wait(woken).await;
        Ok(())
    }

    async fn wait(&self, woken: oneshot::Receiver<()>) {
        self.changed.notify_one();
        // An error means that the clock is gone, and with it the server.
        let _ = woken.await;
    }

    /// Makes the clock jump whenever it may. Never returns.
    pub async fn run(self: Arc<Self>, shards: Shards) {
        /// The pause before a jump, in which the shards can handle what has already arrived.
        const SETTLE: Duration = Duration::from_millis(1);
        loop {
            let now = self.now();
            let (next, turns) = {
                let mut state = lock(&self.state);
                state.wake(now);
                (state.jump(now), state.turns())
            };
            let Some(next) = next else {
                let nap = lock(&self.state).first_sleeper().map(|at| at.since(now));
                match nap {
                    Some(nap) => {
                        let _ = tokio::time::timeout(nap, self.changed.notified()).await;
                    }
                    None => self.changed.notified().await,
                }
                continue;
            };
            tokio::time::sleep(SETTLE).await;
            let mut state = lock(&self.state);
            if state.turns() != turns || state.jump(self.now()) != Some(next) {
                continue;
            }
            let leap = next.since(self.now());
            let leap = i64::try_from(leap.as_nanos()).unwrap_or(i64::MAX);
            self.ahead.fetch_add(leap, Ordering::AcqRel);
            state.jumped();
            drop(state);
            shards.clock_jumped();
        }
    }
}

impl Clock for TimeSkipping {
    fn now(&self) -> Timestamp {
        let ahead = self.ahead.load(Ordering::Acquire);
        Timestamp(self.system.now().0.saturating_add(ahead))
    }

    fn turned(&self, shard: u32, waits: &mut dyn FnMut() -> Waits) {
        let changed = lock(&self.state).turned(shard, waits());
        if changed {
            self.changed.notify_one();
        }
    }
}
