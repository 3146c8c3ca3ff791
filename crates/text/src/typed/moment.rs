//! Points in time.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, Zoned};

use super::span::{is_unclear, span};
use super::{Mistake, tidy};

const FORM: &str = "a date and a time, such as 2026-03-17 04:00, yesterday or 2 hours ago";

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// A point in time: RFC 3339, a date or a time of day in `zone`, `yesterday`, a span before now (`1h`, `-1h`, `1 hour ago`,
/// `in the last hour`) or after now (`in 1 hour`, `+1h`), or the time since the epoch. A day stands for its beginning.
pub fn moment(text: &str, now: Timestamp, zone: &TimeZone) -> Result<Timestamp, Mistake> {
    let plain = tidy(text);
    if let Some(time) = standard(&plain, zone).or_else(|| since_epoch(&plain)) {
        return Ok(time);
    }
    let (distance, is_ahead) = distance(&plain);
    match span(&distance) {
        Ok(span) if distance != "0" => {
            let time = if is_ahead { now.checked_add(span) } else { now.checked_sub(span) };
            return time.map_err(|_| Mistake::of(text, "is too far from now"));
        }
        Err(mistake) if is_unclear(&distance) => return Err(mistake),
        _ => {}
    }
    on_calendar(&plain.to_lowercase(), now, zone).map_err(|wrong| match wrong {
        Wrong::Form => Mistake::expected(FORM, text),
        Wrong::Order(one, other) => {
            Mistake::of(text, format!("has two readings: write {one} or {other}"))
        }
    })
}

enum Wrong {
    Form,
    /// Either the day or the month may come first.
    Order(Date, Date),
}

fn standard(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    let zoned = || text.parse::<Zoned>().ok();
    let local = || text.parse::<DateTime>().ok()?.to_zoned(zone.clone()).ok();
    text.parse().ok().or_else(|| Some(zoned().or_else(local)?.timestamp()))
}

/// The number of digits tells the unit, for all times from 1973 on.
fn since_epoch(text: &str) -> Option<Timestamp> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let places = match whole.len() {
        9..=11 => 9,
        12..=14 => 6,
        15..=17 => 3,
        18..=19 => 0,
        _ => return None,
    };
    if !whole.bytes().chain(fraction.bytes()).all(|it| it.is_ascii_digit()) {
        return None;
    }
    let nanos: i128 = format!("{whole}{fraction:0<places$.places$}").parse().ok()?;
    let (seconds, nanos) = (nanos / 1_000_000_000, nanos % 1_000_000_000);
    Timestamp::new(seconds.try_into().ok()?, nanos.try_into().ok()?).ok()
}

/// The span in a time that is relative to now, and whether the time lies ahead.
fn distance(text: &str) -> (String, bool) {
    // The span keeps its letter case, because of "M". ASCII's lower case keeps all positions.
    let lower = text.to_ascii_lowercase();
    let after = |words: &[&str]| {
        let word = words.iter().find(|word| lower.starts_with(**word))?;
        Some(text[word.len()..].trim())
    };
    let before = |word: &str| Some(text[..lower.strip_suffix(word)?.len()].trim());
    let last = ["in the last ", "in the past ", "within the last ", "the last ", "last ", "past "];
    if let Some(rest) = after(&last) {
        let one = if rest.starts_with(|it: char| it.is_ascii_digit()) { "" } else { "1 " };
        return (format!("{one}{rest}"), false);
    }
    if let Some(rest) = after(&["in ", "+", "now+", "now +"]).or_else(|| before(" from now")) {
        return (rest.to_owned(), true);
    }
    let rest = after(&["-", "now-", "now -"]).or_else(|| before(" ago"));
    // Alone, 04:00:00 is a time of day.
    (rest.unwrap_or(if text.contains(':') { "" } else { text }).to_owned(), false)
}

/// A day, a time of day and a zone, in this order. One of the first two is enough.
fn on_calendar(text: &str, now: Timestamp, zone: &TimeZone) -> Result<Timestamp, Wrong> {
    if text == "now" {
        return Ok(now);
    }
    let is_filler = |word: &str| matches!(word, "" | "at" | "on" | "of" | "since");
    let mut words: Vec<&str> = text.split([' ', ',']).filter(|word| !is_filler(word)).collect();
    let own_zone = words.last().filter(|_| words.len() > 1).and_then(|word| zone_of(word));
    if own_zone.is_some() {
        words.pop();
    }
    let zone = own_zone.unwrap_or_else(|| zone.clone());
    let time = take_time(&mut words)?;
    let today = now.to_zoned(zone.clone()).date();
    let date = match words.as_slice() {
        [] if time.is_some() => today,
        ["today"] => today,
        ["yesterday"] => today.yesterday().map_err(|_| Wrong::Form)?,
        ["tomorrow"] => today.tomorrow().map_err(|_| Wrong::Form)?,
        [word] => in_digits(word)?,
        [first, word] if position(&WEEKDAYS, first).is_some() => in_digits(word)?,
        words => with_month_name(words, today.year()).ok_or(Wrong::Form)?,
    };
    let zoned = date.to_datetime(time.unwrap_or(Time::midnight())).to_zoned(zone);
    zoned.map(|zoned| zoned.timestamp()).map_err(|_| Wrong::Form)
}

fn zone_of(word: &str) -> Option<TimeZone> {
    if word.starts_with(['+', '-']) {
        // An offset may have minutes, which no name of a zone can express.
        let midnight: Timestamp = format!("1970-01-01T00:00{word}").parse().ok()?;
        let offset = Offset::from_seconds(i32::try_from(-midnight.as_second()).ok()?).ok()?;
        return Some(TimeZone::fixed(offset));
    }
    word.starts_with(char::is_alphabetic).then(|| super::zone(word).ok())?
}

/// Takes a time of day off the end: `4:00`, `04:00:30.5`, `4pm`, `4:30 pm`.
fn take_time(words: &mut Vec<&str>) -> Result<Option<Time>, Wrong> {
    let (text, count) = match words.as_slice() {
        [.., clock, half @ ("am" | "pm")] => (format!("{clock}{half}"), 2),
        [.., "noon"] => ("12:00".to_owned(), 1),
        [.., "midnight"] => ("0:00".to_owned(), 1),
        [.., last] if last.contains(':') || last.ends_with("am") || last.ends_with("pm") => {
            ((*last).to_owned(), 1)
        }
        _ => return Ok(None),
    };
    words.truncate(words.len() - count);
    let clock = text.strip_suffix("am").or_else(|| text.strip_suffix("pm"));
    let (hour, rest) =
        clock.unwrap_or(&text).split_once(':').unwrap_or((clock.unwrap_or(""), "00"));
    let hour = match (hour.parse::<u8>().map_err(|_| Wrong::Form)?, clock) {
        (hour, None) => hour,
        (hour @ 1..=12, Some(_)) => hour % 12 + if text.ends_with("pm") { 12 } else { 0 },
        _ => return Err(Wrong::Form),
    };
    // The parser would skip an offset.
    let is_plain = rest.bytes().all(|it| it.is_ascii_digit() || b":.".contains(&it));
    let time = format!("{hour:02}:{rest}").parse().ok().filter(|_| is_plain);
    time.map(Some).ok_or(Wrong::Form)
}

/// `2026/3/17`, `17.03.2026`, or `3/17/2026` and `17/3/2026` if only one reading is a date.
fn in_digits(word: &str) -> Result<Date, Wrong> {
    let parts: Vec<&str> = word.split(['-', '/', '.']).collect();
    let date = |year: &str, month: &str, day: &str| {
        let month = month.parse().ok().or_else(|| position(&MONTHS, month))?;
        Date::new(year.parse().ok()?, month, day.parse().ok()?).ok()
    };
    let found = match *parts.as_slice() {
        [year, month, day] if year.len() == 4 => date(year, month, day),
        [day, month, year] if year.len() == 4 && word.contains('.') => date(year, month, day),
        [first, second, year] if year.len() == 4 => {
            match (date(year, first, second), date(year, second, first)) {
                (Some(one), Some(other)) if one != other => return Err(Wrong::Order(one, other)),
                (one, other) => one.or(other),
            }
        }
        _ => None,
    };
    found.ok_or(Wrong::Form)
}

/// `17 Mar 2026`, `Tue, March 17th`. Without a year, it is this year.
fn with_month_name(words: &[&str], this_year: i16) -> Option<Date> {
    let words = match words {
        [first, rest @ ..] if position(&WEEKDAYS, first).is_some() => rest,
        all => all,
    };
    let (first, second, year) = match *words {
        [first, second] => (first, second, this_year),
        [first, second, year] if year.len() == 4 => (first, second, year.parse().ok()?),
        _ => return None,
    };
    let (month, day) = match position(&MONTHS, first) {
        Some(month) => (month, second),
        None => (position(&MONTHS, second)?, first),
    };
    let endings = ["st", "nd", "rd", "th", "."];
    let day = endings.iter().find_map(|ending| day.strip_suffix(ending)).unwrap_or(day);
    Date::new(year, month, day.parse().ok()?).ok()
}

/// The number, from 1, of the name that begins with these three or more letters.
fn position(names: &[&str], word: &str) -> Option<i8> {
    let word = word.trim_end_matches('.');
    let index = names.iter().position(|name| word.len() >= 3 && name.starts_with(word))?;
    i8::try_from(index + 1).ok()
}
