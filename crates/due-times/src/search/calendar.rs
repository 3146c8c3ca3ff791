//! A calendar: sets of seconds, minutes and so on. A time matches if the clocks of the zone show a value from each set.
//! A local time that the clocks skip never matches. One that they repeat matches twice. The option `clock-changes=once` changes both.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time, Weekday, date, time};
use jiff::tz::{Offset, TimeZone};
use proto::temporal::api::schedule::v1::{Range, StructuredCalendarSpec};

use crate::options::{ClockChanges, MonthEnd, Options};
use crate::spec::{YEAR_MAX, YEAR_MIN};

/// A change of clocks moves them by less than this, so they repeat no times beyond it.
const REPEAT_MAX: i64 = 26 * 3600;

/// All minutes or seconds, and all hours.
const ALL_60: u64 = (1 << 60) - 1;
const ALL_24: u64 = (1 << 24) - 1;

/// Sets with one bit for each value.
#[derive(Clone, Debug)]
pub(super) struct Calendar {
    second: u64,
    minute: u64,
    hour: u64,
    day_of_month: u64,
    month: u64,
    day_of_week: u64,
    /// Begins with [`YEAR_MIN`]. `None` means all years.
    years: Option<u128>,
    month_end: Option<MonthEnd>,
    /// `None` follows the clocks too, but nobody has asked for that.
    pub(super) clock_changes: Option<ClockChanges>,
}

impl Calendar {
    pub(super) fn new(spec: &StructuredCalendarSpec) -> Self {
        let bits = |ranges: &[Range]| {
            let values = ranges.iter().flat_map(values);
            let values = values.filter(|value| (0..64).contains(value));
            values.fold(0_u64, |set, value| set | 1 << value)
        };
        let years = spec.year.iter().flat_map(values);
        let years = years.filter(|year| (YEAR_MIN..=YEAR_MAX).contains(year));
        let years = years.fold(0, |set, year| set | 1 << (year - YEAR_MIN));
        let Options { clock_changes, month_end, .. } = Options::of(&spec.comment);
        let hour = bits(&spec.hour);
        let clock_changes = match clock_changes {
            // A list of hours names times of day. With a star, work must not pause for the hour that the clocks repeat.
            Some(_) if spec.hour.len() > 1 => clock_changes,
            _ if hour == ALL_24 => Some(ClockChanges::Follow),
            _ => clock_changes,
        };
        Self {
            second: bits(&spec.second),
            minute: bits(&spec.minute),
            hour,
            day_of_month: bits(&spec.day_of_month),
            month: bits(&spec.month),
            day_of_week: bits(&spec.day_of_week),
            years: (!spec.year.is_empty()).then_some(years),
            month_end,
            clock_changes,
        }
    }

    pub(super) fn is_once(&self) -> bool {
        self.clock_changes == Some(ClockChanges::Once)
    }

    /// Whether any time matches. February 30 never does.
    pub(super) fn has_any(&self) -> bool {
        self.next_local(date(2000, 1, 1).at(0, 0, 0, 0)).is_some()
    }

    /// For how many seconds after this time every second matches. `None` if this time does not match.
    pub(super) fn covers(&self, at: DateTime) -> Option<i64> {
        let has_time = has(self.hour, at.hour())
            && has(self.minute, at.minute())
            && has(self.second, at.second());
        if !has_time || !self.has_year(at.year()) || !has(self.days(at.date()), at.day()) {
            return None;
        }
        let [hour, minute, second] = [at.hour(), at.minute(), at.second()].map(i64::from);
        Some(match (self.second, self.minute, self.hour) {
            (ALL_60, ALL_60, ALL_24) => 86_399 - (hour * 60 + minute) * 60 - second,
            (ALL_60, ALL_60, _) => 3599 - minute * 60 - second,
            (ALL_60, ..) => 59 - second,
            _ => 0,
        })
    }

    /// The first matching local time, from this one on.
    pub(super) fn next_local(&self, from: DateTime) -> Option<DateTime> {
        let first = [self.hour, self.minute, self.second].map(|set| first(set, 0));
        let [Some(hour), Some(minute), Some(second)] = first else {
            return None;
        };
        let today = from.date();
        if self.has_year(today.year())
            && has(self.days(today), today.day())
            && let Some(time) = self.next_time(from, minute, second)
        {
            return Some(today.to_datetime(time));
        }
        let day = self.next_day(today.tomorrow().ok()?)?;
        Some(day.at(hour, minute, second, 0))
    }

    /// The first matching time of the day, from this one on. `minute` and `second` are the first ones of an hour.
    fn next_time(&self, from: DateTime, minute: i8, second: i8) -> Option<Time> {
        if has(self.hour, from.hour()) {
            if has(self.minute, from.minute())
                && let Some(second) = first(self.second, from.second())
            {
                return Some(time(from.hour(), from.minute(), second, 0));
            }
            if let Some(minute) = first(self.minute, from.minute() + 1) {
                return Some(time(from.hour(), minute, second, 0));
            }
        }
        let hour = first(self.hour, from.hour() + 1)?;
        Some(time(hour, minute, second, 0))
    }

    /// The first matching day, from this one on. Each round of the loop checks one month.
    fn next_day(&self, mut from: Date) -> Option<Date> {
        loop {
            let year = self.next_year(from.year())?;
            if year != from.year() {
                from = Date::new(year, 1, 1).ok()?;
            }
            if let Some(day) = first(self.days(from), from.day()) {
                return Date::new(year, from.month(), day).ok();
            }
            from = match first(self.month, from.month() + 1) {
                Some(month) => Date::new(year, month, 1).ok()?,
                None => Date::new(year + 1, 1, 1).ok()?,
            };
        }
    }

    fn has_year(&self, year: i16) -> bool {
        self.next_year(year) == Some(year)
    }

    /// The first matching year, from this one on.
    fn next_year(&self, year: i16) -> Option<i16> {
        let Some(years) = self.years else {
            return (i32::from(year) <= YEAR_MAX).then_some(year);
        };
        let before = (i32::from(year) - YEAR_MIN).max(0);
        let rest = years.checked_shr(before.unsigned_abs())?;
        let ahead = (rest != 0).then(|| rest.trailing_zeros())?;
        i16::try_from(YEAR_MIN + before + ahead as i32).ok()
    }

    /// The matching days of this date's month.
    fn days(&self, date: Date) -> u64 {
        if !has(self.month, date.month()) {
            return 0;
        }
        let first = date.first_of_month().weekday().to_sunday_zero_offset();
        // Two weeks, moved so that the first bit is the weekday on which the month begins. Five of these weeks cover a
        // month.
        let week = ((self.day_of_week | self.day_of_week << 7) >> first) & 0x7f;
        let weeks = (0..5).fold(0, |all, number| all | week << (7 * number + 1));
        let last = date.days_in_month();
        let month = match self.month_end {
            None => (2 << last) - 2,
            Some(MonthEnd::Day) => 1 << last,
            Some(MonthEnd::Week) => 0x7f << (last - 6),
            Some(MonthEnd::Weekday) => match date.last_of_month().weekday() {
                Weekday::Saturday => 1 << (last - 1),
                Weekday::Sunday => 1 << (last - 2),
                _ => 1 << last,
            },
        };
        self.day_of_month & weeks & month
    }
}

/// A change of the clocks.
#[derive(Clone, Copy)]
pub(crate) struct Change {
    pub(super) second: i64,
    /// What they would have shown at that second.
    pub(crate) from: DateTime,
    /// What they show.
    pub(crate) to: DateTime,
}

impl Change {
    pub(super) fn at(instant: Timestamp, zone: &TimeZone) -> Option<Self> {
        let second = instant.as_second();
        let before = zone.to_offset(Timestamp::from_second(second - 1).ok()?);
        Some(Self { second, from: before.to_datetime(instant), to: zone.to_datetime(instant) })
    }

    /// The last one up to this second, if it is recent enough to matter.
    pub(super) fn recent(second: i64, zone: &TimeZone) -> Option<Self> {
        let since = Timestamp::from_second(second.checked_sub(REPEAT_MAX)?).ok()?;
        let instant = zone.following(since).next()?.timestamp();
        (instant.as_second() <= second).then(|| Self::at(instant, zone))?
    }
}

/// A period in which the clocks of a zone do not change.
pub(super) struct OffsetPeriod {
    /// The first second.
    from: i64,
    offset: Offset,
    /// When the clocks change next.
    change: Option<i64>,
}

impl OffsetPeriod {
    /// `None` if the time is out of range.
    pub(super) fn new(from: i64, zone: &TimeZone) -> Option<Self> {
        let instant = Timestamp::from_second(from).ok()?;
        let change = zone.following(instant).next();
        let change = change.map(|change| change.timestamp().as_second());
        Some(Self {
            from,
            offset: zone.to_offset(instant),
            change: change.filter(|change| *change > from),
        })
    }

    /// The local time at the first second.
    pub(super) fn local(&self) -> Option<DateTime> {
        let instant = Timestamp::from_second(self.from).ok()?;
        Some(self.offset.to_datetime(instant))
    }

    /// When these clocks show a local time. It may lie outside this period.
    pub(super) fn second(&self, local: DateTime) -> Option<i64> {
        Some(self.offset.to_timestamp(local).ok()?.as_second())
    }

    /// The earlier of this second and the last one of the period.
    pub(super) fn cut(&self, second: i64) -> i64 {
        self.change.map_or(second, |change| second.min(change - 1))
    }

    /// Where a search continues that found nothing in this period: at the next change of clocks. If the clocks do not
    /// change for long, it can skip the time up to `found`. `None` if there is no later period.
    pub(super) fn rest(&self, found: Option<i64>) -> Option<i64> {
        let change = self.change?;
        // Shortly after a change, clocks may repeat times from before this period.
        if change - self.from < REPEAT_MAX {
            return Some(change);
        }
        Some(change.max(found? - REPEAT_MAX))
    }
}

/// The values of a range. It is empty if it ends before its start. A missing step is 1.
fn values(range: &Range) -> impl Iterator<Item = i32> + use<> {
    let step = usize::try_from(range.step).unwrap_or(1).max(1);
    // No calendar has values outside these limits.
    let start = range.start.max(-1);
    let end = range.end.max(range.start).min(YEAR_MAX + 1);
    (start..=end).step_by(step)
}

fn has(set: u64, value: i8) -> bool {
    set & (1 << value) != 0
}

/// The first value of a set, from this one on.
fn first(set: u64, from: i8) -> Option<i8> {
    let rest = set >> from << from;
    // A set has 64 values at most.
    (rest != 0).then(|| rest.trailing_zeros() as i8)
}
