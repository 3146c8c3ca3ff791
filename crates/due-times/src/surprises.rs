//! Points out times that the author of a spec has probably not meant.

use proto::temporal::api::schedule::v1::{ScheduleSpec, StructuredCalendarSpec};

use crate::options;
use crate::search::Timetable;
use crate::spec::values;

const REMEDY: &str = "“# steadfast: clock-changes=once”";

/// Sentences about a stored spec, each with its remedy.
pub fn warnings(spec: &ScheduleSpec, now_ns: i64) -> Vec<String> {
    let calendars = || spec.structured_calendar.iter();
    let all = [
        clock_changes(spec, now_ns),
        calendars().chain(&spec.exclude_structured_calendar).find_map(ignored_option),
        options::calendars(spec).find_map(impossible_date),
        calendars().find_map(week_as_comment),
    ];
    all.into_iter().flatten().collect()
}

fn clock_changes(spec: &ScheduleSpec, now_ns: i64) -> Option<String> {
    let is_utc = matches!(spec.timezone_name.as_str(), "" | "UTC") && spec.timezone_data.is_empty();
    if is_utc || options::clock_changes(spec).is_some() {
        return None;
    }
    let table = Timetable::compile(spec).ok()?;
    let hits = Vec::from_iter(table.hits(now_ns).map(|(change, time)| {
        let fate = if change.from < change.to { "be lost" } else { "happen twice" };
        format!("the run at {} will {fate}", time.strftime("%H:%M on %-d %B %Y"))
    }));
    (!hits.is_empty()).then(|| {
        let hits = hits.join(", and ");
        format!("Because of a clock change, {hits}. For one run on such days, add the comment {REMEDY} to its rule.")
    })
}

fn impossible_date(calendar: &StructuredCalendarSpec) -> Option<String> {
    let first = calendar.day_of_month.iter().map(|range| range.start).min()?;
    let lacks_it = |month: &i32| *month == 2 || (first == 31 && [4, 6, 9, 11].contains(month));
    (first >= 30 && values(&calendar.month).iter().all(lacks_it)).then(|| {
        format!("Its rule for day {first} never matches, because none of its months has that day. Choose an earlier one.")
    })
}

fn ignored_option(calendar: &StructuredCalendarSpec) -> Option<String> {
    let word = options::ignored(&calendar.comment)?;
    Some(format!(
        "“{word}” in the comment of its rule has no effect. Write an option as in {REMEDY}."
    ))
}

/// Temporal's server and earlier releases store `SUN#1` as each Sunday with the comment "1". So they do with `SUN # 1`, and
/// only the author knows which it was.
fn week_as_comment(calendar: &StructuredCalendarSpec) -> Option<String> {
    let (week, rest) = options::split(&calendar.comment).0.split_at_checked(1)?;
    let is_field =
        rest.trim().is_empty() || [",", " #", " *", " 20"].iter().any(|it| rest.starts_with(it));
    let is_weekly =
        || values(&calendar.day_of_week).len() < 7 && values(&calendar.day_of_month).len() == 31;
    ("12345L".contains(week) && is_field && is_weekly()).then(|| {
        format!(
            "It runs each week, because “#{week}” was stored as a comment. For one run a month, save its rule again \
             without spaces around the #, as in “SUN#{week}”. Otherwise, remove the comment."
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The beginning of 2027.
    const NOW_NS: i64 = 1_798_761_600_000_000_000;

    fn said(text: &str) -> String {
        let cron_string = vec![format!("TZ=Europe/Berlin {text}")];
        let mut spec = ScheduleSpec { cron_string, ..ScheduleSpec::default() };
        crate::spec::canonicalize(&mut spec).unwrap();
        warnings(&spec, NOW_NS).join(" ")
    }

    #[test]
    fn surprises_are_named() {
        for (text, expected) in [
            (
                "30 2 * * *",
                "02:30 on 28 March 2027 will be lost, and the run at 02:30 on 31 October 2027 will happen twice.",
            ),
            ("*/15 2 28 * *", "02:00 on 28 March 2027 will be lost. For one run"),
            ("0 9 31 2,4 *", "day 31 never matches"),
            ("0 9 * * SUN # 1", "“SUN#1”"),
            ("@every 1h # catch-up=once", "“catch-up=once” in the comment"),
        ] {
            assert!(said(text).contains(expected), "{text}: {}", said(text));
        }
    }

    #[test]
    fn ordinary_rules_get_no_warning() {
        for text in [
            "0 3 * * *",
            "59 1 * * *",
            "0 9 30 2,4 *",
            "30 * * * *",
            "30 2 * * 1-5",
            "30 2 * * * # steadfast: clock-changes=once",
            "30 2 * * * # steadfast: clock-changes=follow",
            "0 9 * * SUN#1",
            "0 9 * * SUN # 1 report",
            "@every 1h # steadfast: catch-up=once",
        ] {
            assert_eq!(said(text), "", "{text}");
        }
    }
}
