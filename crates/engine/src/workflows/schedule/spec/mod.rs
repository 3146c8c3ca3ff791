//! Schedule specs: their canonical form, which clients see, and the times that match them
//! (docs/reference/behaviour.md#schedule-specs).
//!
//! A time matches if it matches a calendar or an interval, and no exclusion. All times are whole seconds. Jitter then
//! adds a delay, which depends only on the time and the schedule.

mod budget;
mod calendar;
mod cron_string;
mod jitter;
mod ranges;
mod size;

#[cfg(test)]
mod tests;

use std::time::Duration;

use jiff::tz::TimeZone;
use proto::temporal::api::schedule::v1::{
    CalendarSpec, IntervalSpec, Range, ScheduleSpec, StructuredCalendarSpec,
};

use crate::values::time::{Timestamp, duration};
use crate::values::zone;
pub use budget::Budget;
use budget::CLOCKS;
use calendar::{Calendar, Span};
pub use size::check_size;

const SECOND_NS: i64 = 1_000_000_000;

/// The end of the year 2100, in seconds since the epoch. No later time is scheduled.
const END_OF_TIME: i64 = 4_133_980_800;

/// Why a spec is refused. Clients see the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SpecError(String);

impl SpecError {
    fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }
}

/// A validated spec, which can search for times.
#[derive(Clone, Debug)]
pub struct Spec {
    canonical: ScheduleSpec,
    zone: TimeZone,
    calendars: Vec<Calendar>,
    excluded: Vec<Calendar>,
}

/// The result of a search for the next time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    At {
        /// The time that the spec has.
        nominal: Timestamp,
        /// The nominal time with jitter.
        actual: Timestamp,
    },
    /// There is no later time.
    Never,
    /// There is none up to this time. A search from here may find one.
    NotUntil(Timestamp),
}

/// The next second that matches a calendar or an interval. Exclusions are not checked.
enum Nominal {
    At(i64),
    Never,
    NotUntil(i64),
}

/// Changes a spec into its stored form.
///
/// # Errors
/// The message for a client whose spec is not valid.
pub fn canonicalize(spec: &mut ScheduleSpec) -> Result<(), String> {
    let compiled = check_size(spec).and_then(|()| Spec::compile(spec));
    *spec =
        compiled.map_err(|error| format!("Invalid schedule spec: {error}"))?.canonical().clone();
    Ok(())
}

impl Spec {
    /// # Errors
    /// The spec is invalid.
    pub fn compile(spec: &ScheduleSpec) -> Result<Self, SpecError> {
        let canonical = canonical(spec)?;
        let zone = zone_of(&canonical)?;
        let compiled = |all: &[StructuredCalendarSpec]| {
            let all = all.iter().map(Calendar::new);
            all.filter(Calendar::has_any).collect()
        };
        Ok(Self {
            calendars: compiled(&canonical.structured_calendar),
            excluded: compiled(&canonical.exclude_structured_calendar),
            zone,
            canonical,
        })
    }

    /// The form that is stored and shown. It has structured calendars instead of calendars and cron strings.
    pub fn canonical(&self) -> &ScheduleSpec {
        &self.canonical
    }

    /// The first time after `after`. The jitter depends on `seed`.
    pub fn next(&self, seed: &str, after: Timestamp, budget: &mut Budget) -> Next {
        let start = self.canonical.start_time.as_ref();
        let start = start.map_or(Timestamp(0), Timestamp::from_proto);
        let earliest = start.0.saturating_sub(SECOND_NS);
        let mut second = after.0.max(earliest).div_euclid(SECOND_NS);
        budget.spend(CLOCKS);
        loop {
            second = match self.nominal_after(second, budget) {
                Nominal::Never => return Next::Never,
                Nominal::NotUntil(searched) => searched,
                Nominal::At(nominal) => {
                    let at = Timestamp(nominal.saturating_mul(SECOND_NS));
                    let end = self.canonical.end_time.as_ref();
                    if nominal >= END_OF_TIME
                        || end.is_some_and(|end| at > Timestamp::from_proto(end))
                    {
                        return Next::Never;
                    }
                    let Some(until) = self.excluded_until(nominal, budget) else {
                        return Next::At {
                            nominal: at,
                            actual: at.after(self.jitter(seed, nominal, budget)),
                        };
                    };
                    until
                }
            };
            if budget.is_spent() {
                return Next::NotUntil(Timestamp(second.saturating_mul(SECOND_NS)));
            }
        }
    }

    /// The first second after this one that matches a calendar or an interval. Exclusions are not checked. The length
    /// of the search does not depend on the budget, so that jitter is always the same.
    fn nominal_after(&self, second: i64, budget: &mut Budget) -> Nominal {
        /// Most zones change their clocks twice a year, and a search skips the time between. Only an artificial zone
        /// needs more.
        const SPANS_MAX: usize = 8;
        budget.spend(self.canonical.interval.len());
        let intervals = self.canonical.interval.iter();
        let intervals = intervals.filter_map(|interval| interval_after(interval, second));
        let interval = intervals.min();
        let or_interval = || interval.map_or(Nominal::Never, Nominal::At);
        if self.calendars.is_empty() {
            return or_interval();
        }
        let Some(mut from) = second.checked_add(1) else {
            return or_interval();
        };
        for _ in 0..SPANS_MAX {
            budget.spend(CLOCKS + self.calendars.len());
            let Some(span) = Span::new(from, &self.zone) else {
                return or_interval();
            };
            let Some(local) = span.local() else {
                return or_interval();
            };
            let calendars = self.calendars.iter();
            let found = calendars.filter_map(|calendar| calendar.next_local(local));
            let found = found.min().and_then(|found| span.second(found));
            let first = found.into_iter().chain(interval).min();
            if let Some(first) = first.filter(|first| span.cut(*first) == *first) {
                return Nominal::At(first);
            }
            let Some(rest) = span.rest(found) else {
                return or_interval();
            };
            from = rest;
        }
        match interval {
            Some(interval) if interval < from => Nominal::At(interval),
            _ => Nominal::NotUntil(from - 1),
        }
    }

    /// If a second is excluded, the last second up to which all are excluded.
    fn excluded_until(&self, second: i64, budget: &mut Budget) -> Option<i64> {
        if self.excluded.is_empty() {
            return None;
        }
        budget.spend(CLOCKS + self.excluded.len());
        let span = Span::new(second, &self.zone)?;
        let local = span.local()?;
        let mut excluded = self.excluded.iter();
        let covered = excluded.find_map(|calendar| calendar.covers(local))?;
        Some(span.cut(second.saturating_add(covered)))
    }

    /// The delay of an action after its nominal time. It ends before the next nominal time.
    fn jitter(&self, seed: &str, nominal: i64, budget: &mut Budget) -> Duration {
        let most = duration(self.canonical.jitter.as_ref());
        if most.is_zero() {
            return most;
        }
        let most = match self.nominal_after(nominal, budget) {
            // The next time is always later.
            Nominal::At(next) | Nominal::NotUntil(next) => {
                most.min(Duration::from_secs((next - nominal).unsigned_abs()))
            }
            Nominal::Never => most,
        };
        jitter::of(seed, nominal, most)
    }
}

/// The next time of an interval. Intervals count from the epoch.
fn interval_after(interval: &IntervalSpec, second: i64) -> Option<i64> {
    let seconds = |wire| i64::try_from(duration(wire).as_secs()).unwrap_or(i64::MAX);
    let every = seconds(interval.interval.as_ref()).max(1);
    let phase = seconds(interval.phase.as_ref());
    let passed = second.checked_sub(phase)?.div_euclid(every);
    passed.checked_add(1)?.checked_mul(every)?.checked_add(phase)
}

/// Sets the defaults of ranges, so that clients see them.
pub(crate) fn fill_ranges(spec: &mut ScheduleSpec) {
    let all = spec.structured_calendar.iter_mut();
    for calendar in all.chain(&mut spec.exclude_structured_calendar) {
        let fields = [
            &mut calendar.second,
            &mut calendar.minute,
            &mut calendar.hour,
            &mut calendar.day_of_month,
            &mut calendar.month,
            &mut calendar.year,
            &mut calendar.day_of_week,
        ];
        for range in fields.into_iter().flatten() {
            range.end = range.end.max(range.start);
            if range.step == 0 {
                range.step = 1;
            }
        }
    }
}

fn canonical(spec: &ScheduleSpec) -> Result<ScheduleSpec, SpecError> {
    for interval in &spec.interval {
        check_duration(interval.interval.as_ref(), "interval")?;
        check_duration(interval.phase.as_ref(), "phase")?;
    }
    let mut spec = spec.clone();
    for calendar in std::mem::take(&mut spec.calendar) {
        spec.structured_calendar.push(structured(&calendar)?);
    }
    for calendar in std::mem::take(&mut spec.exclude_calendar) {
        spec.exclude_structured_calendar.push(structured(&calendar)?);
    }
    let mut zone: Option<String> = None;
    for text in std::mem::take(&mut spec.cron_string) {
        let parsed = cron_string::parse(&text)?;
        if zone.as_ref().is_some_and(|zone| *zone != parsed.zone) {
            return Err(conflicting_zones());
        }
        zone = Some(parsed.zone);
        match parsed.times {
            cron_string::Times::Calendar(calendar) => spec.structured_calendar.push(calendar),
            cron_string::Times::Interval(interval) => spec.interval.push(interval),
        }
    }
    if let Some(zone) = zone.filter(|zone| !zone.is_empty()) {
        let other = !spec.timezone_name.is_empty() && spec.timezone_name != zone;
        if other || !spec.timezone_data.is_empty() {
            return Err(conflicting_zones());
        }
        spec.timezone_name = zone;
    }
    for calendar in &spec.structured_calendar {
        check_calendar(calendar)?;
    }
    for interval in &spec.interval {
        check_interval(interval)?;
    }
    Ok(spec)
}

fn conflicting_zones() -> SpecError {
    SpecError::new("conflicting timezone names")
}

/// Checks a duration as protobuf does.
fn check_duration(wire: Option<&proto::Duration>, name: &str) -> Result<(), SpecError> {
    /// The limit of protobuf, ten thousand years.
    const SECONDS_MAX: i64 = 315_576_000_000;
    let Some(&proto::Duration { seconds, nanos }) = wire else {
        return Ok(());
    };
    let wrong = if !(-SECONDS_MAX..=SECONDS_MAX).contains(&seconds) {
        "exceeds +-10000 years"
    } else if nanos.unsigned_abs() >= 1_000_000_000 {
        "has out-of-range nanos"
    } else if (seconds > 0 && nanos < 0) || (seconds < 0 && nanos > 0) {
        "has seconds and nanos with different signs"
    } else {
        return Ok(());
    };
    Err(SpecError(format!(
        "{name} is not a valid duration: duration ({seconds}s, {nanos}ns) {wrong}"
    )))
}

fn check_interval(interval: &IntervalSpec) -> Result<(), SpecError> {
    let nanos = |wire: Option<&proto::Duration>| {
        wire.map_or(0, |d| i128::from(d.seconds) * i128::from(SECOND_NS) + i128::from(d.nanos))
    };
    let every = nanos(interval.interval.as_ref());
    let phase = nanos(interval.phase.as_ref());
    if every < i128::from(SECOND_NS) {
        Err(SpecError::new("interval is too small"))
    } else if phase < 0 {
        Err(SpecError::new("phase is negative"))
    } else if phase >= every {
        Err(SpecError::new("phase cannot be greater than Interval"))
    } else {
        Ok(())
    }
}

/// The fields of a calendar, with their names in error texts and their limits.
const SECOND: ranges::Field = ranges::Field::new("Second", 0, 59);
const MINUTE: ranges::Field = ranges::Field::new("Minute", 0, 59);
const HOUR: ranges::Field = ranges::Field::new("Hour", 0, 23);
const DAY_OF_MONTH: ranges::Field = ranges::Field::new("DayOfMonth", 1, 31);
const MONTH: ranges::Field = ranges::Field::new("Month", 1, 12).named(&ranges::MONTHS, 3);
const YEAR: ranges::Field = ranges::Field::new("Year", YEAR_MIN, YEAR_MAX).any_by_default();
const DAY_OF_WEEK: ranges::Field = ranges::Field::new("DayOfWeek", 0, 6);
/// A text may write Sunday as 7.
const DAY_OF_WEEK_TEXT: ranges::Field =
    ranges::Field::new("DayOfWeek", 0, 7).named(&ranges::DAYS, 2);

/// The first year that a calendar can have.
const YEAR_MIN: i32 = 2000;
/// The last year in which a schedule is due.
const YEAR_MAX: i32 = 2100;
/// The length limit of a calendar's comment, in bytes.
const COMMENT_MAX: usize = 200;

/// Converts a calendar with texts.
fn structured(calendar: &CalendarSpec) -> Result<StructuredCalendarSpec, SpecError> {
    let mut errors: Vec<String> = Vec::new();
    let mut parse = |field: &ranges::Field, text: &str, default: &str| {
        ranges::parse(field, text, default).unwrap_or_else(|error| {
            errors.push(error);
            Vec::new()
        })
    };
    let structured = StructuredCalendarSpec {
        second: parse(&SECOND, &calendar.second, "0"),
        minute: parse(&MINUTE, &calendar.minute, "0"),
        hour: parse(&HOUR, &calendar.hour, "0"),
        day_of_week: parse(&DAY_OF_WEEK_TEXT, &calendar.day_of_week, "*"),
        day_of_month: parse(&DAY_OF_MONTH, &calendar.day_of_month, "*"),
        month: parse(&MONTH, &calendar.month, "*"),
        year: parse(&YEAR, &calendar.year, "*"),
        comment: calendar.comment.clone(),
    };
    if errors.is_empty() { Ok(structured) } else { Err(SpecError(errors.join(", "))) }
}

fn check_calendar(calendar: &StructuredCalendarSpec) -> Result<(), SpecError> {
    let mut errors: Vec<String> = Vec::new();
    let mut check = |ranges: &[Range], field: &ranges::Field| {
        let (name, min, max) = (field.name, field.min, field.max);
        for range in ranges {
            if !(min..=max).contains(&range.start) {
                errors.push(format!("{name} Start is not in range [{min}-{max}]"));
            }
            if range.end != 0 && (range.end < range.start || range.end > max) {
                errors.push(format!("{name} End is before Start or not in range [{min}-{max}]"));
            }
            if range.step < 0 {
                errors.push(format!("{name} has invalid Step"));
            }
        }
    };
    check(&calendar.second, &SECOND);
    check(&calendar.minute, &MINUTE);
    check(&calendar.hour, &HOUR);
    check(&calendar.day_of_month, &DAY_OF_MONTH);
    check(&calendar.month, &MONTH);
    check(&calendar.year, &YEAR);
    check(&calendar.day_of_week, &DAY_OF_WEEK);
    if calendar.comment.len() > COMMENT_MAX {
        errors.push("comment is too long".to_owned());
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(SpecError(format!("invalid calendar spec: {}", errors.join(", "))))
    }
}

fn zone_of(spec: &ScheduleSpec) -> Result<TimeZone, SpecError> {
    let name = spec.timezone_name.as_str();
    if !spec.timezone_data.is_empty() {
        return TimeZone::tzif(name, &spec.timezone_data)
            .map_err(|_| SpecError::new("malformed time zone information"));
    }
    if name.contains("..") || name.starts_with(['/', '\\']) {
        return Err(SpecError::new("time: invalid location name"));
    }
    zone::named(name).ok_or_else(|| SpecError(format!("unknown time zone {name}")))
}
