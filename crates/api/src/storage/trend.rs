//! The sizes that a database has had, and whether it grows (docs/reference/storage.md#the-forecast). It does no I/O.

use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes};
use engine::values::time::Timestamp;

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Up to each age, one sample is kept for this many seconds. A sixth of each window is a multiple of the step for its age.
const KEPT: [(u64, u64); 5] = [
    (10 * MINUTE, 10),
    (2 * HOUR, 2 * MINUTE),
    (DAY, 30 * MINUTE),
    (8 * DAY, 4 * HOUR),
    (90 * DAY, DAY),
];
/// The spans before now in which growth may show, in seconds. Only the longest one sees a job that runs once a day.
const WINDOWS: [u64; 7] =
    [6 * DAY, 2 * DAY, 12 * HOUR, 2 * HOUR, 24 * MINUTE, 6 * MINUTE, 2 * MINUTE];
/// Each window has this many equal parts.
const PARTS: usize = 6;
/// Rates that differ by less than this factor are the same growth, at a busy and at a quiet time.
const VARIATION: f64 = 4.0;
/// How far back a size that came and went counts as a cycle.
const CYCLES_WITHIN: Duration = Duration::from_secs(50 * HOUR);

/// The bytes that were in use, from this time until the next sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sample {
    pub time: Timestamp,
    pub used: u64,
}

/// At most 300 samples, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Trend(Vec<Sample>);

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Outlook {
    TooEarly,
    NotGrowing,
    Growing(Rate),
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Rate {
    pub bytes_per_second: f64,
    /// The window that shows it.
    pub basis: Duration,
}

impl Rate {
    pub(super) fn time_for(self, room: u64) -> Duration {
        const FOR_EVER: u64 = 1000 * 365 * DAY;
        Duration::from_secs(((room as f64 / self.bytes_per_second) as u64).min(FOR_EVER))
    }
}

impl Trend {
    /// The note has the time and the size of each sample, as two numbers of 8 bytes.
    pub(super) fn decode(mut note: &[u8]) -> Self {
        let mut samples = Vec::<Sample>::new();
        while note.len() >= 16 {
            let sample = Sample { time: Timestamp(note.get_i64()), used: note.get_u64() };
            if samples.last().is_none_or(|last| last.time < sample.time) {
                samples.push(sample);
            }
        }
        Self(samples)
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut note = Vec::new();
        for sample in &self.0 {
            note.put_i64(sample.time.0);
            note.put_u64(sample.used);
        }
        note.into()
    }

    pub(super) fn samples(&self) -> &[Sample] {
        &self.0
    }

    /// Adds the newest sample. Of the older ones, the last of each step stays.
    pub(super) fn add(&mut self, new: Sample) {
        // A clock may have been set back.
        self.0.retain(|sample| sample.time < new.time);
        let step_of = |sample: &Sample| {
            let age = new.time.since(sample.time).as_secs();
            let kept = KEPT.iter().find(|(age_max, _)| age < *age_max);
            kept.map(|(_, step)| (*step, sample.time.millis() / 1000 / step.cast_signed()))
        };
        self.0.push(new);
        self.0.reverse();
        self.0.dedup_by_key(|sample| step_of(sample));
        self.0.reverse();
    }

    /// The longest window with steady growth gives the rate, unless a shorter one shows a much higher one.
    pub(super) fn outlook(&self, now: Timestamp) -> Outlook {
        let windows = WINDOWS.into_iter().map(Duration::from_secs);
        let mut covered =
            windows.filter(|window| self.used_at(now.before(*window)).is_some()).peekable();
        if covered.peek().is_none() {
            return Outlook::TooEarly;
        }
        let faster = |long: Rate, short: Rate| {
            if short.bytes_per_second > VARIATION * long.bytes_per_second { short } else { long }
        };
        let rate = covered.filter_map(|window| self.steady_growth(window, now)).reduce(faster);
        rate.map_or(Outlook::NotGrowing, Outlook::Growing)
    }

    fn used_at(&self, time: Timestamp) -> Option<u64> {
        self.0.iter().rfind(|sample| sample.time <= time).map(|sample| sample.used)
    }

    /// The median of the parts, so a jump does not count. Most parts must grow, and the last one must not have levelled off.
    fn steady_growth(&self, window: Duration, now: Timestamp) -> Option<Rate> {
        let part = window / PARTS as u32;
        let used = |parts_ago: usize| self.used_at(now.before(part * parts_ago as u32));
        let sizes = (0..=PARTS).rev().map(used).collect::<Option<Vec<_>>>()?;
        let mut growths = Vec::from_iter(sizes.windows(2).map(|two| two[1] as f64 - two[0] as f64));
        let last = growths[PARTS - 1];
        growths.sort_by(f64::total_cmp);
        let (lower, upper) = (growths[PARTS / 2 - 1], growths[PARTS / 2]);
        let median = f64::midpoint(lower, upper);
        let is_steady = lower > 0.0 && last * VARIATION >= median && sizes[PARTS] > sizes[0];
        // Both the ups and the downs of a cycle are within the long windows.
        let is_cycle =
            window < CYCLES_WITHIN && self.is_in_cycle(sizes[PARTS].abs_diff(sizes[0]) / 2, now);
        (is_steady && !is_cycle)
            .then(|| Rate { bytes_per_second: median / part.as_secs_f64(), basis: window })
    }

    /// Whether the database has lately shrunk by `depth` twice, and is not well above the size from which it did. Once is a clean-up.
    fn is_in_cycle(&self, depth: u64, now: Timestamp) -> bool {
        let recent = &self.0[self.0.partition_point(|it| now.since(it.time) > CYCLES_WITHIN)..];
        let (mut peaks, mut is_falling, mut turn) = (Vec::new(), false, 0);
        for &Sample { used, .. } in recent {
            if (used > turn) != is_falling {
                turn = used;
            } else if used.abs_diff(turn) > depth {
                is_falling = !is_falling;
                peaks.extend(is_falling.then_some(turn));
                turn = used;
            }
        }
        let highest = peaks.iter().copied().max().unwrap_or(0);
        let lowest = recent.iter().map(|sample| sample.used).min().unwrap_or(0);
        // Old samples are too few to have hit the very top.
        let top = highest.saturating_add(highest.saturating_sub(lowest) / 4);
        peaks.len() >= 2 && recent.last().is_some_and(|last| last.used <= top)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Timestamp = Timestamp(1_700_000_003_000_000_000);
    const GB: u64 = 1_000_000_000;

    fn at(second: u64) -> Timestamp {
        START.after(Duration::from_secs(second))
    }

    /// As the leader samples: not while nothing changes. Older times have fewer samples, because few of them stay.
    fn sampled(end: u64, size: impl Fn(u64) -> u64) -> Trend {
        let mut trend = Trend::default();
        let seconds =
            (0..=end).step_by(10).filter(|second| second % 600 == 0 || second + 3 * HOUR > end);
        for sample in seconds.map(|second| Sample { time: at(second), used: size(second) }) {
            if trend.0.last().is_none_or(|last| last.used != sample.used) {
                trend.add(sample);
            }
        }
        trend
    }

    fn outlook(end: u64, size: impl Fn(u64) -> u64) -> Outlook {
        sampled(end, size).outlook(at(end))
    }

    fn assert_rate(outlook: Outlook, wanted: f64) {
        let Outlook::Growing(rate) = outlook else { panic!("{outlook:?}") };
        assert!((0.8..1.25).contains(&(rate.bytes_per_second / wanted)), "{rate:?}, not {wanted}");
    }

    #[test]
    fn the_first_forecast_needs_two_minutes() {
        assert_eq!(Trend::default().outlook(START), Outlook::TooEarly);
        assert_eq!(outlook(100, |second| second * 1000), Outlook::TooEarly);
        for end in [130, 10 * MINUTE, HOUR, 5 * HOUR, 3 * DAY, 20 * DAY] {
            assert_rate(outlook(end, |second| GB + second * 1000), 1000.0);
        }
    }

    #[test]
    fn a_database_that_has_levelled_off_or_shrinks_does_not_grow() {
        assert_eq!(outlook(HOUR, |_| GB), Outlook::NotGrowing);
        assert_eq!(outlook(HOUR, |second| GB - second * 1000), Outlook::NotGrowing);
        for (growth, rest) in [(3 * MINUTE, 30), (3 * HOUR, 25 * MINUTE), (30 * DAY, DAY)] {
            assert_eq!(
                outlook(growth + rest, |second| second.min(growth) * 1000),
                Outlook::NotGrowing
            );
        }
    }

    #[test]
    fn a_jump_is_no_trend() {
        for ago in (0..20 * MINUTE).step_by(50) {
            let jump = |second: u64| second.saturating_sub(HOUR - ago).min(20) * GB;
            assert_eq!(outlook(HOUR, jump), Outlook::NotGrowing, "{ago}");
            assert_rate(outlook(HOUR, |second| jump(second) + second * 1000), 1000.0);
        }
    }

    #[test]
    fn a_sudden_flood_shows_within_minutes() {
        let flood = |second: u64| second.saturating_sub(10 * DAY) * 1_000_000;
        assert_rate(outlook(10 * DAY + 2 * MINUTE, |second| GB + flood(second)), 1e6);
        assert_rate(outlook(10 * DAY + 2 * MINUTE, |second| second * 1000 + flood(second)), 1e6);
    }

    #[test]
    fn a_nightly_job_is_a_trend_also_by_day() {
        let nightly = |second: u64| (second / DAY * HOUR + (second % DAY).min(HOUR)) * 24_000;
        assert_rate(outlook(9 * DAY + 12 * HOUR, nightly), 1000.0);
    }

    #[test]
    fn what_comes_and_goes_is_no_trend() {
        let daily = |second: u64| GB + (second % DAY).min(DAY - second % DAY) * 1000;
        for hour in [1, 6, 11, 12] {
            assert_eq!(outlook(9 * DAY + hour * HOUR, daily), Outlook::NotGrowing, "{hour}");
        }
        let flood = |second: u64| daily(second) + second.saturating_sub(9 * DAY) * 100_000;
        assert_rate(outlook(9 * DAY + 30 * MINUTE, flood), 1e5);
        let often = |second: u64| GB + second % (9 * MINUTE) * 1000;
        assert_eq!(outlook(2 * HOUR + 3 * MINUTE, often), Outlook::NotGrowing);
    }

    #[test]
    fn growth_after_a_clean_up_counts() {
        assert_rate(outlook(HOUR + 5 * MINUTE, |second| second % HOUR * 1000), 1000.0);
    }

    #[test]
    fn the_samples_are_few_and_survive_their_note() {
        let mut trend = sampled(200 * DAY, |second| second);
        assert!((250..=300).contains(&trend.0.len()), "{}", trend.0.len());
        assert_eq!(Trend::decode(&trend.encode()), trend);
        assert_eq!(Trend::decode(b"damaged"), Trend::default());
        trend.add(Sample { time: at(199 * DAY), used: 1 });
        assert!(trend.0.is_sorted_by_key(|sample| sample.time), "the clock was set back");
    }

    #[test]
    fn the_time_follows_from_the_room() {
        let rate = |bytes_per_second| Rate { bytes_per_second, basis: Duration::ZERO };
        assert_eq!(rate(1000.0).time_for(86_400_000).as_secs(), DAY);
        assert_eq!(rate(1000.0).time_for(0), Duration::ZERO);
        assert!(rate(1e-9).time_for(u64::MAX).as_secs() < u64::MAX / 2);
    }
}
