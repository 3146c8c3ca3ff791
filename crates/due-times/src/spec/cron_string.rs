//! Cron strings of schedules: 5 to 7 fields, with an optional zone before and a comment after them, and forms like
//! `@every`. They become calendars and intervals. The rules differ from those of cron expressions: there, a day matches
//! if one of the two day fields does, there are no years, and `@every` counts from the last run.

use std::collections::BTreeMap;

use proto::temporal::api::schedule::v1::{CalendarSpec, IntervalSpec, StructuredCalendarSpec};

use super::{ranges, structured};
use crate::duration;
use crate::error::SpecError;
use crate::options::{self, Choice, MonthEnd, Options};

pub(super) struct Parsed {
    pub(super) calendars: Vec<StructuredCalendarSpec>,
    pub(super) interval: Option<IntervalSpec>,
    /// Empty if the text has none.
    pub(super) zone: String,
}

pub(super) fn parse(text: &str) -> Result<Parsed, SpecError> {
    let text = text.trim();
    let (zone, text) = match text.split_once('=') {
        Some(("TZ" | "CRON_TZ", rest)) => rest
            .split_once(' ')
            .ok_or_else(|| SpecError::new("CronString has time zone but missing fields"))?,
        _ => ("", text),
    };
    let (fields, comment) = split_comment(text);
    let (fields, comment) = (fields.trim(), comment.trim().to_owned());
    if fields.starts_with("@every") {
        options::check(&comment)?;
        let is_kept =
            Options::of(&comment) != Options::default() || options::ignored(&comment).is_some();
        let calendars = Vec::from_iter(is_kept.then(|| options::carrier(comment)));
        // Intervals do not depend on the zone, so it is ignored.
        return Ok(Parsed { calendars, interval: Some(every(fields)?), zone: String::new() });
    }
    let calendar = CalendarSpec { comment, ..calendar(descriptor(fields))? };
    Ok(Parsed { calendars: by_week(&calendar)?, interval: None, zone: zone.to_owned() })
}

/// The parts of a cron string before and after the `#` of its comment. That of `SUN#1` begins none.
pub fn split_comment(text: &str) -> (&str, &str) {
    let mut splits = text.match_indices('#').map(|(at, _)| (&text[..at], &text[at + 1..]));
    splits.find(|(before, after)| !numbers_a_weekday(before, after)).unwrap_or((text, ""))
}

/// Also true for `5#6`, which is refused, because nobody means it as a comment.
fn numbers_a_weekday(before: &str, after: &str) -> bool {
    let is_border = |it: char| !it.is_alphanumeric();
    let day = before.rsplit(is_border).next().unwrap_or_default().to_lowercase();
    let is_day = match day.parse::<u8>() {
        Ok(number) => number <= 7,
        Err(_) => day.len() > 1 && ranges::DAYS.iter().any(|name| name.starts_with(&day)),
    };
    let number = after.strip_prefix('-').unwrap_or(after).split(is_border).next();
    is_day
        && matches!(
            number.map(str::as_bytes),
            Some([b'0'..=b'9' | b'L' | b'l'] | [b'0', b'1'..=b'5'])
        )
}

/// How many calendars a cron string becomes at most.
pub(super) fn calendars_max(text: &str) -> usize {
    1 + split_comment(text).0.matches('#').take(6).count()
}

/// In which week of a month a weekday counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Week {
    Each,
    Number(i32),
    Last,
}

/// One calendar for the plain weekdays, and one for each week that a form such as `SUN#1` names.
fn by_week(calendar: &CalendarSpec) -> Result<Vec<StructuredCalendarSpec>, SpecError> {
    if !calendar.day_of_week.contains('#') {
        return Ok(vec![structured(calendar)?]);
    }
    let mut weeks = BTreeMap::<Week, Vec<&str>>::new();
    for item in calendar.day_of_week.split(',').filter(|item| !item.is_empty()) {
        let (days, week) = match item.split_once('#') {
            None => (item, Week::Each),
            Some((days, "L" | "l" | "-1")) => (days, Week::Last),
            Some((days, number)) => match number.parse() {
                Ok(number @ 1..=5) => (days, Week::Number(number)),
                _ => {
                    return Err(SpecError::new(
                        "DayOfWeek needs 1 to 5 or L after #; a comment needs a space before its #",
                    ));
                }
            },
        };
        weeks.entry(week).or_default().push(days);
    }
    let with = |days: Vec<&str>| CalendarSpec { day_of_week: days.join(","), ..calendar.clone() };
    weeks.into_iter().map(|(week, days)| only_in(week, structured(&with(days))?)).collect()
}

fn only_in(
    week: Week,
    mut calendar: StructuredCalendarSpec,
) -> Result<StructuredCalendarSpec, SpecError> {
    let allowed = match week {
        Week::Each => return Ok(calendar),
        Week::Number(number) => ranges::week(number),
        Week::Last => {
            options::add(&mut calendar.comment, Choice::End(MonthEnd::Week));
            MonthEnd::Week.earliest()..=31
        }
    };
    let mut dates = ranges::values(&calendar.day_of_month);
    dates.retain(|date| allowed.contains(date));
    if dates.is_empty() {
        return Err(SpecError::new(
            "DayOfMonth has no day in the week that DayOfWeek names, and both must match",
        ));
    }
    calendar.day_of_month = ranges::of_values(&dates);
    Ok(calendar)
}

/// The fields that a name such as `@daily` stands for. Any other text stays.
pub(crate) fn descriptor(text: &str) -> &str {
    match text {
        "@yearly" | "@annually" => "0 0 1 1 *",
        "@monthly" => "0 0 1 * *",
        "@weekly" => "0 0 * * 0",
        "@daily" | "@midnight" => "0 0 * * *",
        "@hourly" => "0 * * * *",
        _ => text,
    }
}

fn calendar(text: &str) -> Result<CalendarSpec, SpecError> {
    let fields: Vec<&str> = text.split_whitespace().collect();
    let (second, rest, year) = match &fields[..] {
        rest @ [_, _, _, _, _] => ("", rest, ""),
        [rest @ .., year] if rest.len() == 5 => ("", rest, *year),
        [second, rest @ .., year] if rest.len() == 5 => (*second, rest, *year),
        _ => return Err(SpecError::new("CronString does not have 5-7 fields")),
    };
    let field = |index: usize| rest[index].to_owned();
    Ok(CalendarSpec {
        second: second.to_owned(),
        minute: field(0),
        hour: field(1),
        day_of_month: field(2),
        month: field(3),
        day_of_week: field(4),
        year: year.to_owned(),
        comment: String::new(),
    })
}

/// `@every 14h`, or with a phase: `@every 14h/3h`.
fn every(text: &str) -> Result<IntervalSpec, SpecError> {
    let (_, spans) = text
        .split_once(' ')
        .ok_or_else(|| SpecError::new("CronString does not have interval after @every"))?;
    let (interval, phase) = spans.split_once('/').unwrap_or((spans, ""));
    Ok(IntervalSpec {
        interval: Some(span(interval)?),
        phase: if phase.is_empty() { None } else { Some(span(phase)?) },
    })
}

fn span(text: &str) -> Result<proto::Duration, SpecError> {
    let nanos = duration::parse_with_days(text)
        .ok_or_else(|| SpecError(format!("time: invalid duration \"{text}\"")))?;
    Ok(proto::Duration {
        seconds: nanos / 1_000_000_000,
        // The remainder of a division by 10^9 always fits.
        nanos: (nanos % 1_000_000_000) as i32,
    })
}
