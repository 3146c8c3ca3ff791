//! What a cron string of seven fields means. The API only tells that for a schedule that is saved.

use std::ops::RangeInclusive;

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use proto::temporal::api::schedule::v1::{Range, ScheduleSpec, StructuredCalendarSpec};

use crate::pages::schedules::spec::{self, MONTHS, values};

const WEEKDAYS: [&str; 7] =
    ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const SHOWN: usize = 3;
/// Long enough to find a 29 February.
const DAYS_MAX: usize = 9 * 366;

/// `None` if the server would refuse the line.
pub(super) fn calendar(line: &str) -> Option<StructuredCalendarSpec> {
    let fields = line.split('#').next()?.split_whitespace().filter(|field| !field.contains('='));
    let [second, minute, hour, day, month, weekday, year] = Vec::from_iter(fields)[..] else {
        return None;
    };
    let weekdays = values(&ranges(weekday, 0..=7, &WEEKDAYS)?);
    let single = |day: i32| Range { start: day % 7, end: 0, step: 0 };
    Some(StructuredCalendarSpec {
        second: ranges(second, 0..=59, &[])?,
        minute: ranges(minute, 0..=59, &[])?,
        hour: ranges(hour, 0..=23, &[])?,
        day_of_month: ranges(day, 1..=31, &[])?,
        month: ranges(month, 1..=12, &MONTHS)?,
        day_of_week: weekdays.into_iter().map(single).collect(),
        year: if year == "*" { Vec::new() } else { ranges(year, 2000..=2100, &[])? },
        comment: String::new(),
    })
}

/// `names` are those of the values, from the first on.
fn ranges(field: &str, all: RangeInclusive<i32>, names: &[&str]) -> Option<Vec<Range>> {
    let value = |text: &str| {
        let lower = text.to_lowercase();
        let is_meant = |name: &str| text.len() > 1 && name.to_lowercase().starts_with(&lower);
        let named = all.clone().zip(names).find(|(_, name)| is_meant(name));
        named.map(|(value, _)| value).or_else(|| text.parse().ok()).filter(|it| all.contains(it))
    };
    let range = |part: &str| {
        let (span, step) = match part.split_once('/') {
            Some((span, step)) => (span, Some(step.parse::<i32>().ok().filter(|step| *step > 0)?)),
            None => (part, None),
        };
        let (start, end) = match span.split_once('-') {
            _ if span == "*" => (*all.start(), *all.end()),
            Some((start, end)) => (value(start)?, value(end)?),
            None if step.is_some() => (value(span)?, *all.end()),
            None => (value(span)?, value(span)?),
        };
        (start <= end).then_some(Range { start, end, step: step.unwrap_or(1) })
    };
    field.split(',').map(range).collect()
}

pub(super) fn words(lines: &[String]) -> String {
    let structured_calendar = lines.iter().filter_map(|line| calendar(line)).collect();
    spec::words(&ScheduleSpec { structured_calendar, ..ScheduleSpec::default() })
}

/// A sentence with the first times after `now`. A line's own zone comes before `zone`.
pub(super) fn next_times(lines: &[String], now: Timestamp, zone: &TimeZone) -> String {
    let own = lines.first().and_then(|line| line.strip_prefix("CRON_TZ=")?.split(' ').next());
    let zone = own.and_then(|name| prose::typed::zone(name).ok()).unwrap_or_else(|| zone.clone());
    let now = now.to_zoned(zone.clone()).datetime();
    let mut times = Vec::new();
    for calendar in lines.iter().filter_map(|line| calendar(line)) {
        let clocks = times_of_day(&calendar);
        let all = days(&calendar, now.date())
            .flat_map(|day| clocks.iter().map(move |clock| day.to_datetime(*clock)));
        times.extend(all.filter(|time| *time > now).take(SHOWN));
    }
    times.sort_unstable();
    times.dedup();
    let shown = times.iter().take(SHOWN).map(|it| it.strftime("%a %-d %b %Y %H:%M:%S").to_string());
    match Vec::from_iter(shown).join(", ") {
        shown if shown.is_empty() => "It is not due in the next years.".to_owned(),
        shown => format!("Next: {shown} ({}).", zone.iana_name().unwrap_or("UTC")),
    }
}

fn times_of_day(calendar: &StructuredCalendarSpec) -> Vec<Time> {
    let (minutes, seconds) = (values(&calendar.minute), values(&calendar.second));
    let mut times = Vec::new();
    for hour in values(&calendar.hour) {
        for minute in &minutes {
            let time = |second: &i32| Time::new(hour as i8, *minute as i8, *second as i8, 0).ok();
            times.extend(seconds.iter().filter_map(time));
        }
    }
    times
}

fn days(calendar: &StructuredCalendarSpec, first: Date) -> impl Iterator<Item = Date> {
    let [days, months, weekdays, years] =
        [&calendar.day_of_month, &calendar.month, &calendar.day_of_week, &calendar.year]
            .map(|ranges| values(ranges));
    let all = std::iter::successors(Some(first), |day| day.tomorrow().ok());
    all.take(DAYS_MAX).filter(move |day| {
        days.contains(&day.day().into())
            && months.contains(&day.month().into())
            && weekdays.contains(&day.weekday().to_sunday_zero_offset().into())
            && (years.is_empty() || years.contains(&day.year().into()))
    })
}
