//! Latencies and their percentiles.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

/// Latencies in microseconds, with three significant digits.
#[derive(Debug, Clone)]
pub(crate) struct Latencies(Histogram<u64>);

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub(crate) struct Percentiles {
    pub(crate) p50_ms: f64,
    pub(crate) p90_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) max_ms: f64,
}

impl Default for Latencies {
    fn default() -> Self {
        let hour_in_micros = 3_600_000_000;
        #[expect(clippy::expect_used, reason = "the bounds are constants and valid")]
        let histogram =
            Histogram::new_with_bounds(1, hour_in_micros, 3).expect("constant bounds are valid");
        Self(histogram)
    }
}

impl Latencies {
    /// Records one latency. Longer ones than an hour count as an hour.
    pub(crate) fn record(&mut self, latency: Duration) {
        self.0.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(u64::MAX).max(1));
    }

    /// Adds the latencies of `other`.
    pub(crate) fn merge(&mut self, other: &Self) {
        for value in other.0.iter_recorded() {
            self.0.saturating_record_n(value.value_iterated_to(), value.count_at_value());
        }
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.len()
    }

    /// `None` if there are no latencies.
    pub(crate) fn percentiles(&self) -> Option<Percentiles> {
        if self.0.is_empty() {
            return None;
        }
        let at = |quantile| millis(self.0.value_at_quantile(quantile));
        Some(Percentiles {
            p50_ms: at(0.5),
            p90_ms: at(0.9),
            p99_ms: at(0.99),
            max_ms: millis(self.0.max()),
        })
    }
}

fn millis(micros: u64) -> f64 {
    Duration::from_micros(micros).as_secs_f64() * 1e3
}

/// Divides `total` by `count`. The result is 0 if `count` is 0.
pub(crate) fn each(total: f64, count: u64) -> f64 {
    if count == 0 { 0.0 } else { total / count as f64 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn latencies(millis: impl IntoIterator<Item = u64>) -> Latencies {
        let mut latencies = Latencies::default();
        for millis in millis {
            latencies.record(Duration::from_millis(millis));
        }
        latencies
    }

    fn near(left: f64, right: f64) -> bool {
        (left - right).abs() <= right * 0.002
    }

    #[test]
    fn percentiles_of_one_to_a_hundred() {
        let percentiles = latencies(1..=100).percentiles().expect("some were recorded");
        assert!(near(percentiles.p50_ms, 50.0), "{percentiles:?}");
        assert!(near(percentiles.p90_ms, 90.0), "{percentiles:?}");
        assert!(near(percentiles.p99_ms, 99.0), "{percentiles:?}");
        assert!(near(percentiles.max_ms, 100.0), "{percentiles:?}");
    }

    #[test]
    fn no_latencies_have_no_percentiles() {
        assert_eq!(Latencies::default().percentiles(), None);
    }

    #[test]
    fn merged_latencies_count_together() {
        let mut left = latencies(1..=50);
        left.merge(&latencies(51..=100));
        assert_eq!(left.count(), 100);
        let median = left.percentiles().expect("some were recorded").p50_ms;
        assert!(near(median, 50.0), "{median}");
    }

    #[test]
    fn a_division_by_zero_is_zero() {
        assert!(each(5.0, 0).abs() < f64::EPSILON);
        assert!((each(5.0, 2) - 2.5).abs() < f64::EPSILON);
    }
}
