//! Which close times of one namespace and one kind the mover must read, and when (docs/internals/cold-store.md#no-run-is-left-behind).
//! Nothing here waits, or reads a clock.

use std::time::Duration;

use engine::values::time::Timestamp;
use store::packs::ClosedCursor;

use crate::pack_index::before_all_at;
use crate::rules::{gathering, pause_after_staying};

/// A commit comes after its close time. So the first cursor stays this far behind the clock, and the others read the same times again.
const LAGS: [Duration; 3] =
    [Duration::from_millis(250), Duration::from_secs(5), Duration::from_secs(120)];
const SWEEP_EVERY: Duration = Duration::from_secs(24 * 3600);
/// With more intervals, a new one widens its neighbour.
const INTERVALS_MAX: usize = 64;

/// Why close times must be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    /// A cursor has passed them.
    Passed,
    /// A run has had to stay.
    Stayed,
    /// To find whatever the cursors have missed.
    Sweep,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Interval {
    pub(crate) reason: Reason,
    pub(crate) after: ClosedCursor,
    pub(crate) before: Timestamp,
    pub(crate) due: Timestamp,
}

impl Interval {
    fn new(reason: Reason, from: Timestamp, before: Timestamp, due: Timestamp) -> Self {
        Self { reason, after: before_all_at(from.0), before, due }
    }

    fn start(&self) -> Timestamp {
        Timestamp(self.after.close_time)
    }

    /// Zero if they touch.
    pub(crate) fn distance(&self, other: &Self) -> Duration {
        self.start().since(other.before).max(other.start().since(self.before))
    }
}

struct Cursor {
    lag: Duration,
    /// How long it rests after a step.
    rest: Duration,
    at: Timestamp,
    due: Timestamp,
}

pub(crate) struct ScanPlan {
    pub(crate) delay: Duration,
    cursors: Vec<Cursor>,
    intervals: Vec<Interval>,
    /// No run is known to have closed at this time or later. The cursors stop here, so an idle server reads nothing.
    horizon: Timestamp,
    /// Whether the store has confirmed the horizon. A node whose clock was ahead may have closed runs beyond it.
    is_confirmed: bool,
    sweep_at: Timestamp,
    /// Set if its last move has failed. It reads no interval before this time, because an empty one would look like a success.
    pub(crate) retry_at: Option<Timestamp>,
}

impl ScanPlan {
    /// `stored` is an earlier result of [`Self::progress`].
    pub(crate) fn new(delay: Duration, stored: Timestamp, now: Timestamp) -> Self {
        let first = (delay.max(LAGS[0]), gathering(delay));
        let later = LAGS[1..].iter().filter(|lag| **lag > delay).map(|lag| (*lag, *lag / 2));
        // The clock may have been set back since it was stored.
        let at = stored.before(delay).min(now.before(delay.max(LAGS[2])));
        let cursor = |(lag, rest)| Cursor { lag, rest, at, due: now };
        let cursors = [first].into_iter().chain(later).map(cursor).collect();
        let (intervals, is_confirmed, retry_at) = Default::default();
        Self { delay, cursors, intervals, horizon: now, is_confirmed, sweep_at: now, retry_at }
    }

    /// A run may have closed at this time.
    pub(crate) fn note_close(&mut self, time: Timestamp) {
        self.horizon = self.horizon.max(Timestamp(time.0.saturating_add(1)));
        self.is_confirmed = false;
    }

    /// The horizon, once, when the first cursor has reached it. The caller then looks for a run beyond it.
    pub(crate) fn horizon_to_confirm(&mut self) -> Option<Timestamp> {
        let is_reached = self.cursors.first().is_some_and(|first| first.at >= self.horizon);
        (is_reached && !std::mem::replace(&mut self.is_confirmed, true)).then_some(self.horizon)
    }

    /// Moves the cursors that are due, and begins a sweep when it is time.
    pub(crate) fn advance(&mut self, now: Timestamp) {
        let mut new = Vec::new();
        if self.sweep_at <= now {
            new.push(Interval::new(Reason::Sweep, Timestamp::MIN, self.last_cursor(), now));
            self.sweep_at = now.after(SWEEP_EVERY);
        }
        for cursor in self.cursors.iter_mut().filter(|cursor| cursor.due <= now) {
            let to = now.before(cursor.lag).min(self.horizon);
            if cursor.at < to {
                new.push(Interval::new(Reason::Passed, cursor.at, to, now));
                (cursor.at, cursor.due) = (to, now.after(cursor.rest));
            }
        }
        new.into_iter()
            .filter(|interval| interval.start() < interval.before)
            .for_each(|interval| self.add(interval));
    }

    /// Removes the interval that has been due for the longest time, among those that `fits` accepts.
    pub(crate) fn take(
        &mut self,
        now: Timestamp,
        fits: impl Fn(&Interval) -> bool,
    ) -> Option<Interval> {
        let due = self
            .intervals
            .iter()
            .enumerate()
            .filter(|(_, interval)| interval.due <= now && fits(interval));
        let (index, _) = due.min_by_key(|(_, interval)| interval.due)?;
        Some(self.intervals.remove(index))
    }

    /// Adds an interval, or widens one to cover it.
    pub(crate) fn add(&mut self, new: Interval) {
        let is_crowded = self.intervals.len() >= INTERVALS_MAX;
        let alike = self.intervals.iter_mut().filter(|interval| interval.reason == new.reason);
        match alike.min_by_key(|interval| interval.distance(&new)) {
            // It keeps its time. Otherwise new intervals could put it off for ever, or have a wide one read all the time.
            Some(interval) if is_crowded || interval.distance(&new).is_zero() => {
                (interval.after, interval.before) =
                    (interval.after.min(new.after), interval.before.max(new.before));
            }
            _ => self.intervals.push(new),
        }
    }

    /// The run that closed at this time could not move.
    pub(crate) fn stay(&mut self, closed: Timestamp, now: Timestamp) {
        let due = now.after(pause_after_staying(now.since(closed.after(self.delay))));
        self.add(Interval::new(Reason::Stayed, closed, Timestamp(closed.0.saturating_add(1)), due));
    }

    /// Whether close times that a cursor has passed are still to be read.
    pub(crate) fn has_backlog(&self) -> bool {
        self.intervals.iter().any(|interval| interval.reason == Reason::Passed)
    }

    /// All runs that were due before this time have been read.
    pub(crate) fn progress(&self) -> Timestamp {
        let unread = self.intervals.iter().filter(|interval| interval.reason == Reason::Passed);
        unread.map(Interval::start).fold(self.last_cursor(), Ord::min).after(self.delay)
    }

    fn last_cursor(&self) -> Timestamp {
        self.cursors.iter().map(|cursor| cursor.at).min().unwrap_or(Timestamp::MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: Timestamp = Timestamp(1_800_000_000_000_000_000);
    const SECOND: Duration = Duration::from_secs(1);
    const HOUR: Duration = Duration::from_secs(3600);

    /// Lets these seconds after noon pass. Returns each interval with the second in which it was read.
    fn read(plan: &mut ScanPlan, seconds: std::ops::Range<u32>) -> Vec<(u32, Interval)> {
        let mut read = Vec::new();
        for second in seconds {
            let now = NOON.after(SECOND * second);
            plan.advance(now);
            read.extend(
                std::iter::from_fn(|| plan.take(now, |_| true)).map(|interval| (second, interval)),
            );
        }
        read
    }

    fn seconds_with(read: &[(u32, Interval)], closed: Timestamp) -> Vec<u32> {
        let covering = read.iter().filter(|(_, it)| (it.start()..it.before).contains(&closed));
        covering.map(|(second, _)| *second).collect()
    }

    #[test]
    fn a_close_time_is_read_again_for_late_commits_and_then_the_lane_is_idle() {
        let mut plan = ScanPlan::new(Duration::ZERO, NOON, NOON);
        read(&mut plan, 0..1_000);
        let closed = NOON.after(SECOND * 1_000);
        plan.note_close(closed);
        let seconds = seconds_with(&read(&mut plan, 1_000..1_300), closed);
        assert!(matches!(seconds[..], [1_001, 1_006..=1_009, 1_121..=1_181]), "{seconds:?}");
        assert_eq!(read(&mut plan, 1_300..80_000), []);
    }

    #[test]
    fn a_run_waits_for_its_delay_and_a_tenth_more_at_most() {
        let mut plan = ScanPlan::new(HOUR, NOON, NOON);
        let closed = NOON.after(SECOND * 7);
        plan.note_close(closed);
        let seconds = seconds_with(&read(&mut plan, 0..8_000), closed);
        assert!(matches!(seconds[..], [3_607..=3_967]), "{seconds:?}");
    }

    #[test]
    fn runs_behind_the_cursor_are_found_at_the_start_and_each_day() {
        let mut plan = ScanPlan::new(HOUR, NOON, NOON);
        let imported = NOON.before(HOUR * 1_000);
        assert_eq!(seconds_with(&read(&mut plan, 0..90_000), imported), [0, 86_400]);
    }

    #[test]
    fn a_cursor_from_a_clock_that_was_ahead_hides_no_run() {
        let mut plan = ScanPlan::new(Duration::ZERO, NOON.after(HOUR), NOON);
        let closed = NOON.after(SECOND);
        plan.note_close(closed);
        assert_eq!(seconds_with(&read(&mut plan, 0..3), closed), [2]);
    }

    #[test]
    fn any_number_of_runs_may_stay_and_none_is_forgotten() {
        let mut plan = ScanPlan::new(Duration::ZERO, NOON, NOON);
        read(&mut plan, 0..200);
        let closed = Vec::from_iter((1..1_000).map(|second| NOON.before(SECOND * second)));
        closed.iter().for_each(|closed| plan.stay(*closed, NOON.after(SECOND * 200)));
        assert!(plan.intervals.len() <= INTERVALS_MAX);
        let read = read(&mut plan, 200..600);
        assert!(closed.iter().all(|closed| !seconds_with(&read, *closed).is_empty()));
    }

    #[test]
    fn the_stored_progress_does_not_pass_what_is_unread() {
        let stored = NOON.before(HOUR * 100);
        let mut plan = ScanPlan::new(HOUR, stored, NOON);
        plan.advance(NOON);
        assert_eq!(plan.progress(), stored);
        read(&mut plan, 0..1);
        assert_eq!(plan.progress(), NOON);
    }
}
