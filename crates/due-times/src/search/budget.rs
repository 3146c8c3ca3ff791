//! A limit for the computing time of one step.

/// How many calendars, intervals and exclusions one step may check. That takes about a millisecond.
const CHECKS_MAX: i64 = 40_000;

/// The start of a search costs as much as checking this many calendars. So does a lookup in a time zone.
pub(super) const CLOCKS: usize = 16;

/// The work that one step of a schedule may still do. Scheduled times, backfills and future times for lists share it.
/// Later steps do the rest.
///
/// Each search for the next time makes progress, even without any budget. So a later step never repeats the work of
/// this one.
#[derive(Debug)]
pub struct Budget {
    /// Below 0 if the last check cost more than there was.
    left: i64,
}

impl Budget {
    pub fn new() -> Self {
        Self { left: CHECKS_MAX }
    }

    pub fn is_spent(&self) -> bool {
        self.left <= 0
    }

    pub fn of(left: i64) -> Self {
        Self { left }
    }

    pub fn left(&self) -> i64 {
        self.left
    }

    pub(super) fn spend(&mut self, checks: usize) {
        // A spec has far fewer entries than an `i64` can count.
        self.left = self.left.saturating_sub_unsigned(checks as u64);
    }
}

impl Default for Budget {
    fn default() -> Self {
        Self::new()
    }
}
