//! Clients that cancel calls as fast as they make them ("rapid reset"). Each call costs the server work, but does not
//! count as an open call of the client.

/// How many calls a client may cancel beyond its allowance.
const AHEAD_MAX: u64 = 10_000;
/// The allowance for each millisecond.
const PER_MS: u64 = 1;
/// A call that was open for this many milliseconds may be cancelled freely: it may be the poll of a worker that stops.
const OLD: u64 = 1000;

#[derive(Debug, Default)]
pub(super) struct Resets {
    counted: u64,
    at: u64,
}

impl Resets {
    /// Counts cancelled calls, and returns whether they are too many. `open` is the number of calls in progress. Some
    /// of the cancelled calls may be old ones that the server still counts as open, so we allow that many more.
    pub(super) fn count(&mut self, calls: u64, open: u64, now: u64) -> bool {
        let allowed = now.saturating_sub(self.at).saturating_mul(PER_MS);
        self.counted = self.counted.saturating_sub(allowed) + calls;
        self.at = now;
        self.counted > AHEAD_MAX + open
    }

    /// Called when a call has ended. If it was open for long, it does not count as cancelled.
    pub(super) fn forgive(&mut self, duration: u64) {
        if duration >= OLD {
            self.counted = self.counted.saturating_sub(1);
        }
    }
}
