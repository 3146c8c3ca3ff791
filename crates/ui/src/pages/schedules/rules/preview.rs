//! What cron strings mean. The API only tells that for a schedule that is saved.

use due_times::options::{ClockChanges, default_clock_changes};
use due_times::search::Timetable;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use proto::temporal::api::schedule::v1::ScheduleSpec;

const SHOWN: usize = 3;

/// `None` if the server would refuse the lines.
pub(super) fn spec(lines: &[String]) -> Option<ScheduleSpec> {
    let mut spec = ScheduleSpec { cron_string: lines.to_vec(), ..ScheduleSpec::default() };
    due_times::spec::canonicalize(&mut spec).ok()?;
    Some(spec)
}

pub(super) fn words(lines: &[String]) -> String {
    spec(lines).map_or_else(|| lines.join("; also "), |spec| due_times::words::words(&spec))
}

/// A sentence with the first times after `now`. A line's own zone and choice come before those of the form.
pub(super) fn next_times(
    lines: &[String],
    now: Timestamp,
    zone: &TimeZone,
    choice: Option<ClockChanges>,
) -> Option<String> {
    let mut spec = spec(lines)?;
    if spec.timezone_name.is_empty() {
        spec.timezone_name = zone.iana_name().unwrap_or("UTC").to_owned();
    }
    default_clock_changes(&mut spec, choice.unwrap_or(ClockChanges::Follow));
    let table = Timetable::compile(&spec).ok()?;
    let first = table.next_after(now.as_nanosecond().try_into().ok()?);
    let next = std::iter::successors(first, |last| table.next_after(*last)).take(SHOWN);
    let next = next.filter_map(|time| Timestamp::from_nanosecond(time.into()).ok());
    let shown = next
        .map(|time| table.zone().to_datetime(time).strftime("%a %-d %b %Y %H:%M:%S").to_string());
    Some(match Vec::from_iter(shown).join(", ") {
        shown if shown.is_empty() => "It is not due in the next years.".to_owned(),
        shown => format!("Next: {shown} ({}).", spec.timezone_name),
    })
}
