//! How long a node may work without hearing from the other site (docs/internals/sites.md#the-guard).

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use super::Site;
use crate::lease::counted;

/// The shortest guard. It is longer than any lease, and than two heartbeats of an idle node.
pub const GUARD_MIN: Duration = Duration::from_secs(10);
/// Of the commits within this time, only the first is remembered.
const GRAIN: Duration = Duration::from_millis(100);
const UNSEEN_MAX: usize = 1024;

/// One node's record of which of its commits the standby has.
#[derive(Debug, Clone)]
pub struct Guard {
    /// The guard that the last commit has read.
    span: Option<Duration>,
    allowed_until: Instant,
    /// The numbers of the commits that were not yet seen on the standby, and when each was sent.
    unseen: VecDeque<(u64, Instant)>,
}

impl Guard {
    /// For a node that joins. If there is a guard, it may not work before the standby shows one of its commits.
    pub fn new(now: Instant) -> Self {
        Self { span: None, allowed_until: now, unseen: VecDeque::new() }
    }

    /// Called for each commit that got through, with the [guard in force](Site::guard_in_force) as that commit has read it.
    pub fn committed(&mut self, number: u64, sent: Instant, span: Option<Duration>) {
        self.span = span;
        self.allowed_until = match span {
            // The guard may have become shorter.
            Some(span) => self.allowed_until.min(sent + counted(span)),
            // Any guard begins after this commit, and so does the wait of a take-over that relies on it.
            None => sent + counted(GUARD_MIN),
        };
        if self.unseen.back().is_none_or(|(_, last)| sent >= *last + GRAIN) {
            self.unseen.push_back((number, sent));
        }
        if self.unseen.len() > UNSEEN_MAX {
            self.unseen = self.unseen.iter().copied().step_by(2).collect();
        }
    }

    /// Called when a standby that is still in recovery shows this number of commits in the node's row, and this row of `site`.
    pub fn seen(&mut self, number: u64, shown: &Site) {
        let count = self.unseen.partition_point(|(unseen, _)| *unseen <= number);
        let Some((_, sent)) = self.unseen.drain(..count).next_back() else { return };
        // A take-over waits for the guard that the standby knows.
        let span = shown.guard_in_force().unwrap_or(GUARD_MIN).min(self.span.unwrap_or(GUARD_MIN));
        self.allowed_until = self.allowed_until.max(sent + counted(span));
    }

    /// When the node must have stopped. `None` without a guard.
    pub fn until(&self) -> Option<Instant> {
        self.span.map(|_| self.allowed_until)
    }

    /// The age of the oldest commit that the standby is not known to have.
    pub fn lag(&self, now: Instant) -> Duration {
        self.unseen.front().map_or(Duration::ZERO, |(_, sent)| now.saturating_duration_since(*sent))
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn showing(guard: Option<Duration>) -> Site {
        Site { guard, ..Site::new(Uuid::nil(), "east".parse().unwrap()) }
    }

    #[test]
    fn the_time_counts_from_the_sending_of_the_newest_commit_that_was_seen() {
        let (start, span) = (Instant::now(), Some(20 * SECOND));
        let mut guard = Guard::new(start);
        (1..=5).for_each(|number| guard.committed(number.into(), start + number * SECOND, span));
        assert_eq!(guard.until(), Some(start));
        for _ in 0..2 {
            guard.seen(3, &showing(span));
            assert_eq!(guard.until(), Some(start + 22 * SECOND));
        }
        assert_eq!(guard.lag(start + 9 * SECOND), 5 * SECOND);
        guard.seen(7, &showing(span));
        assert_eq!(guard.lag(start + 9 * SECOND), Duration::ZERO);
    }

    #[test]
    fn while_the_guard_changes_the_shorter_one_counts() {
        let (start, short, long) = (Instant::now(), Some(GUARD_MIN), Some(60 * SECOND));
        let mut guard = Guard::new(start);
        let is_short = |guard: &Guard, from: u32| {
            guard.until() == Some(start + from * SECOND + counted(GUARD_MIN))
        };
        guard.committed(1, start, None);
        assert_eq!(guard.until(), None);
        guard.committed(2, start + SECOND, long);
        assert!(is_short(&guard, 0));
        guard.seen(2, &showing(short));
        assert!(is_short(&guard, 1));
        guard.committed(3, start + 2 * SECOND, long);
        guard.seen(3, &showing(long));
        assert!(guard.until() > Some(start + 50 * SECOND));
        guard.committed(4, start + 3 * SECOND, short);
        assert!(is_short(&guard, 3));
    }

    #[test]
    fn a_long_outage_needs_little_memory_and_keeps_its_beginning() {
        let start = Instant::now();
        let mut guard = Guard::new(start);
        (0..10_000)
            .for_each(|number| guard.committed(number.into(), start + number * SECOND, None));
        assert!(guard.unseen.len() <= UNSEEN_MAX);
        assert_eq!(guard.lag(start + 10_000 * SECOND), 10_000 * SECOND);
    }
}
