//! Durations in the buckets of Temporal's server, so that its dashboards and alerts find the same `le` labels.

use std::time::Duration;

/// The upper bounds of the buckets, in milliseconds.
const BOUNDS_MS: [u32; 19] = [
    1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000,
    200_000, 500_000, 1_000_000,
];

#[derive(Clone, Debug, Default)]
pub struct Histogram {
    /// The last bucket has no upper bound.
    buckets: [u64; BOUNDS_MS.len() + 1],
    sum: Duration,
}

impl Histogram {
    pub fn add(&mut self, took: Duration) {
        let nanos = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
        let bucket = BOUNDS_MS.iter().take_while(|ms| u64::from(**ms) * 1_000_000 < nanos).count();
        self.buckets[bucket] += 1;
        self.sum = self.sum.saturating_add(took);
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.buckets.iter_mut().zip(other.buckets).for_each(|(own, other)| *own += other);
        self.sum = self.sum.saturating_add(other.sum);
    }

    pub(super) fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    pub(super) fn sum(&self) -> Duration {
        self.sum
    }

    /// Each bound in seconds, and how many durations are not longer.
    pub(super) fn cumulative(&self) -> impl Iterator<Item = (f64, u64)> {
        BOUNDS_MS.into_iter().zip(self.buckets).scan(0, |total, (bound, count)| {
            *total += count;
            Some((f64::from(bound) / 1000.0, *total))
        })
    }
}
