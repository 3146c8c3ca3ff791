//! Size limits of specs. A search for the next time checks each calendar, and the shard processes no other execution
//! meanwhile.

use proto::temporal::api::schedule::v1::{CalendarSpec, ScheduleSpec, StructuredCalendarSpec};

use super::cron_string::calendars_max;
use crate::error::SpecError;

/// Calendars, cron strings, intervals and exclusions.
const ENTRIES_MAX: usize = 1000;
/// Ranges in all fields of all calendars.
const RANGES_MAX: usize = 20_000;
/// Bytes of time zone data in the spec. The largest real zones have 4 KB.
const ZONE_MAX: usize = 64 << 10;

/// Checks a spec that a client sends. Stored specs are not checked, so that a new limit does not stop existing
/// schedules.
///
/// # Errors
/// The spec is too large.
pub fn check_size(spec: &ScheduleSpec) -> Result<(), SpecError> {
    let entries = spec.calendar.len()
        + spec.structured_calendar.len()
        + spec.exclude_calendar.len()
        + spec.exclude_structured_calendar.len()
        + spec.cron_string.iter().map(|text| calendars_max(text)).sum::<usize>()
        + spec.interval.len();
    at_most(ENTRIES_MAX, entries, "calendars, cron strings, intervals and exclusions")?;
    let structured = spec.structured_calendar.iter();
    let structured = structured.chain(&spec.exclude_structured_calendar);
    let texts = spec.calendar.iter().chain(&spec.exclude_calendar);
    let ranges = structured.map(ranges).sum::<usize>()
        + texts.map(ranges_of_texts).sum::<usize>()
        + spec.cron_string.iter().map(|text| listed(text) * calendars_max(text)).sum::<usize>();
    at_most(RANGES_MAX, ranges, "ranges in its calendars")?;
    at_most(ZONE_MAX, spec.timezone_data.len(), "bytes of time zone data")
}

fn at_most(most: usize, count: usize, what: &str) -> Result<(), SpecError> {
    if count <= most {
        return Ok(());
    }
    Err(SpecError(format!("it has {count} {what}, and {most} are allowed")))
}

fn ranges(calendar: &StructuredCalendarSpec) -> usize {
    calendar.second.len()
        + calendar.minute.len()
        + calendar.hour.len()
        + calendar.day_of_month.len()
        + calendar.month.len()
        + calendar.year.len()
        + calendar.day_of_week.len()
}

fn ranges_of_texts(calendar: &CalendarSpec) -> usize {
    let texts = [
        &calendar.second,
        &calendar.minute,
        &calendar.hour,
        &calendar.day_of_month,
        &calendar.month,
        &calendar.year,
        &calendar.day_of_week,
    ];
    texts.into_iter().map(|text| listed(text)).sum()
}

/// How many items a list with commas has.
fn listed(text: &str) -> usize {
    text.bytes().filter(|byte| *byte == b',').count() + 1
}
