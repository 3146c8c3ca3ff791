//! The stored form of a schedule's spec, which clients see (docs/reference/behaviour.md#schedule-specs). It has structured calendars
//! instead of calendars and cron strings.

mod cron_string;
pub(crate) mod ranges;
mod size;

use jiff::tz::TimeZone;
use proto::temporal::api::schedule::v1::{
    CalendarSpec, IntervalSpec, Range, ScheduleSpec, StructuredCalendarSpec,
};

pub(crate) use self::cron_string::descriptor;
pub use self::cron_string::split_comment;
use self::ranges::RangeError;
pub use self::ranges::values;
pub use self::size::check_size;
use crate::duration::SECOND_NS;
use crate::error::SpecError;
use crate::options::{self, Options};
use crate::zone;

/// The refusal of a spec that a client has sent.
#[derive(Debug, thiserror::Error)]
#[error("Invalid schedule spec: {0}")]
pub struct InvalidSpec(SpecError);

/// Changes a spec that a client sends into its stored form.
///
/// # Errors
/// If the spec is not valid.
pub fn canonicalize(spec: &mut ScheduleSpec) -> Result<(), InvalidSpec> {
    *spec = accepted(spec).map_err(InvalidSpec)?;
    Ok(())
}

fn accepted(spec: &ScheduleSpec) -> Result<ScheduleSpec, SpecError> {
    check_size(spec)?;
    let spec = canonical(spec)?;
    zone_of(&spec)?;
    for calendar in spec.structured_calendar.iter().chain(&spec.exclude_structured_calendar) {
        options::check(&calendar.comment)?;
    }
    Ok(spec)
}

/// Sets the defaults of ranges, so that clients see them.
pub fn fill_ranges(spec: &mut ScheduleSpec) {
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

pub(crate) fn canonical(spec: &ScheduleSpec) -> Result<ScheduleSpec, SpecError> {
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
        spec.structured_calendar.extend(parsed.calendars);
        spec.interval.extend(parsed.interval);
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
pub(crate) const YEAR_MIN: i32 = 2000;
/// The last year in which a schedule is due.
pub(crate) const YEAR_MAX: i32 = 2100;
/// The length limit of a calendar's comment, in bytes.
const COMMENT_MAX: usize = 200;
/// Options have room beyond that, so that each schedule can get them.
const OPTIONS_MAX: usize = 64;

/// Converts a calendar with texts.
fn structured(calendar: &CalendarSpec) -> Result<StructuredCalendarSpec, SpecError> {
    let mut errors: Vec<String> = Vec::new();
    let mut parse = |field: &ranges::Field, text: &str, default: &str| {
        ranges::parse(field, text, default).unwrap_or_else(|error| {
            errors.push(error.to_string());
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
                errors.push(RangeError::Start { name, min, max }.to_string());
            }
            if range.end != 0 && (range.end < range.start || range.end > max) {
                errors.push(RangeError::End { name, min, max }.to_string());
            }
            if range.step < 0 {
                errors.push(RangeError::Step(name).to_string());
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
    let has_options = Options::of(&calendar.comment) != Options::default();
    if calendar.comment.len() > COMMENT_MAX + if has_options { OPTIONS_MAX } else { 0 } {
        errors.push("comment is too long".to_owned());
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(SpecError(format!("invalid calendar spec: {}", errors.join(", "))))
    }
}

pub(crate) fn zone_of(spec: &ScheduleSpec) -> Result<TimeZone, SpecError> {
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
