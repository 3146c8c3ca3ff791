//! Decides when the clock jumps, and to which time.

use std::collections::BTreeMap;

use clock::Waits;
use engine::values::time::Timestamp;
use tokio::sync::oneshot;

use super::NotLocked;

/// Locks, sleepers, and what shards wait for.
pub(super) struct State {
    locks: u64,
    sleepers: BTreeMap<(Timestamp, u64), Sleeper>,
    sleeper_count: u64,
    /// The number of sleepers that the shards count as busy workers.
    busy_sleepers: usize,
    /// What each shard has last reported.
    shards: BTreeMap<u32, Waits>,
    turns: u64,
}

/// What a sleeper continues with when it wakes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Holds {
    /// Nothing: it only sleeps.
    Nothing,
    /// With the lock that it has removed.
    Lock,
    /// With the work that a shard counts.
    Work,
}

struct Sleeper {
    holds: Holds,
    woken: oneshot::Sender<()>,
}

impl State {
    pub(super) fn new(locks: u64) -> Self {
        Self {
            locks,
            sleepers: BTreeMap::new(),
            sleeper_count: 0,
            busy_sleepers: 0,
            shards: BTreeMap::new(),
            turns: 0,
        }
    }

    pub(super) fn lock(&mut self) {
        self.locks += 1;
    }

    pub(super) fn unlock(&mut self) -> Result<(), NotLocked> {
        self.locks = self.locks.checked_sub(1).ok_or(NotLocked)?;
        Ok(())
    }

    /// Adds a sleeper. The receiver gets a message when the clock shows the time.
    pub(super) fn sleep(&mut self, at: Timestamp, holds: Holds) -> oneshot::Receiver<()> {
        let (woken, receiver) = oneshot::channel();
        self.sleeper_count += 1;
        self.busy_sleepers += usize::from(holds == Holds::Work);
        let sleeper = Sleeper { holds, woken };
        self.sleepers.insert((at, self.sleeper_count), sleeper);
        receiver
    }

    /// Wakes the sleepers whose time has come.
    pub(super) fn wake(&mut self, now: Timestamp) {
        while let Some(first) = self.sleepers.first_entry()
            && first.key().0 <= now
        {
            let sleeper = first.remove();
            self.locks += u64::from(sleeper.holds == Holds::Lock);
            self.busy_sleepers -= usize::from(sleeper.holds == Holds::Work);
            // The caller may have disconnected.
            let _ = sleeper.woken.send(());
        }
    }

    pub(super) fn first_sleeper(&self) -> Option<Timestamp> {
        self.sleepers.keys().next().map(|(at, _)| *at)
    }

    /// Records what a shard waits for after a turn. Returns whether this has changed.
    pub(super) fn turned(&mut self, shard: u32, waits: Waits) -> bool {
        self.turns += 1;
        self.shards.insert(shard, waits) != Some(waits)
    }

    /// The number of turns that shards have reported.
    pub(super) fn turns(&self) -> u64 {
        self.turns
    }

    /// Called after a jump. The reports of the shards are outdated, so each shard counts as busy until it reports
    /// again.
    pub(super) fn jumped(&mut self) {
        for waits in self.shards.values_mut() {
            *waits = Waits::Busy;
        }
    }

    /// Whether a shard or a worker is busy. Workers that sleep do not count. A busy shard may have work for workers
    /// that it has not counted yet.
    pub(super) fn is_busy(&self) -> bool {
        let mut at_work = 0;
        for waits in self.shards.values() {
            match waits {
                Waits::Busy => return true,
                Waits::Idle { at_work: some, .. } => at_work += some,
            }
        }
        at_work > self.busy_sleepers
    }

    /// The time to which the clock may jump: the next deadline of a shard or a sleeper, if nothing is busy.
    pub(super) fn jump(&self, now: Timestamp) -> Option<Timestamp> {
        if self.locks > 0 || self.shards.is_empty() || self.is_busy() {
            return None;
        }
        let deadlines = self.shards.values().filter_map(|waits| match waits {
            Waits::Busy => None,
            Waits::Idle { next, .. } => *next,
        });
        let next = deadlines.chain(self.first_sleeper()).min();
        // What is already due will be handled without a jump.
        next.filter(|next| *next > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(100);
    const OUTSIDE: Waits = working(0, None);
    const WORK: Waits = working(1, None);

    const fn working(at_work: usize, next: Option<Timestamp>) -> Waits {
        Waits::Idle { at_work, next }
    }

    const fn time(at: i64) -> Waits {
        working(0, Some(Timestamp(at)))
    }

    fn unlocked(shards: &[Waits]) -> State {
        let mut state = State::new(0);
        for (shard, waits) in (0..).zip(shards) {
            state.turned(shard, *waits);
        }
        state
    }

    #[test]
    fn the_clock_jumps_to_the_next_deadline_of_all() {
        for (shards, next) in [
            (&[][..], None),
            (&[OUTSIDE], None),
            (&[time(200)], Some(Timestamp(200))),
            (&[time(300), OUTSIDE, time(200)], Some(Timestamp(200))),
            (&[time(200), WORK], None),
            (&[time(200), Waits::Busy], None),
            (&[time(100)], None),
        ] {
            assert_eq!(unlocked(shards).jump(NOW), next, "{shards:?}");
        }
    }

    #[test]
    fn locks_are_counted() {
        let mut state = unlocked(&[time(200)]);
        state.lock();
        state.lock();
        assert_eq!(state.unlock(), Ok(()));
        assert_eq!(state.jump(NOW), None);
        assert_eq!(state.unlock(), Ok(()));
        assert!(state.jump(NOW).is_some());
        assert_eq!(state.unlock(), Err(NotLocked));
    }

    #[test]
    fn sleepers_are_woken_in_time_and_put_their_lock_back_on() {
        let mut state = unlocked(&[OUTSIDE]);
        let mut later = state.sleep(Timestamp(300), Holds::Nothing);
        let mut sooner = state.sleep(Timestamp(200), Holds::Lock);
        assert_eq!(state.jump(NOW), Some(Timestamp(200)));
        state.wake(Timestamp(200));
        assert_eq!(sooner.try_recv(), Ok(()));
        assert!(later.try_recv().is_err());
        assert_eq!(state.jump(Timestamp(200)), None, "locked again");
        state.unlock().unwrap();
        assert_eq!(state.jump(Timestamp(200)), Some(Timestamp(300)));
    }

    #[test]
    fn work_that_sleeps_does_not_prevent_jumps() {
        let deadline = Some(Timestamp(200));
        let mut state = unlocked(&[working(1, deadline)]);
        assert_eq!(state.jump(NOW), None);
        assert!(state.is_busy());
        let mut sleeper = state.sleep(Timestamp(300), Holds::Work);
        assert_eq!(state.jump(NOW), deadline, "a deadline comes before");
        assert!(!state.is_busy());
        state.turned(0, working(2, deadline));
        assert_eq!(state.jump(NOW), None, "another worker is busy");
        state.turned(0, WORK);
        assert_eq!(state.jump(NOW), Some(Timestamp(300)));
        state.wake(Timestamp(300));
        assert_eq!(sleeper.try_recv(), Ok(()));
        assert!(state.is_busy());
    }

    #[test]
    fn after_a_jump_shards_must_report_first() {
        let mut state = unlocked(&[time(200)]);
        state.jumped();
        assert_eq!(state.jump(NOW), None);
        assert!(state.turned(0, OUTSIDE));
        assert!(!state.turned(0, OUTSIDE));
    }
}
