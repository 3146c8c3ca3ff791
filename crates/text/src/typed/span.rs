//! Spans of time.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

use super::number::{split_fraction, without_groups};
use super::{Mistake, tidy};

const FORM: &str = "a time span, such as 90 s, 10 min, 12 h or 3 days";

const SECOND: u128 = 1_000_000_000;
const MINUTE: u128 = 60 * SECOND;
const HOUR: u128 = 60 * MINUTE;
const DAY: u128 = 24 * HOUR;
/// Any span of at most this length fits the API's durations.
const LONGEST: u128 = 20_000 * 365 * DAY;

/// A span such as `90s`, `10 Min`, `1.5 days`, `1h30m`, `01:30:00` or `PT5M`. A month has 30 days, and a year 365.
pub fn span(text: &str) -> Result<Duration, Mistake> {
    let plain = tidy(text);
    let nanos = match in_words(&plain) {
        Err(Wrong::Form) => standard(&plain).ok_or(Wrong::Form),
        other => other,
    };
    let duration = nanos.and_then(|nanos| {
        let seconds = u64::try_from(nanos / SECOND).ok().filter(|_| nanos <= LONGEST);
        Ok(Duration::new(seconds.ok_or(Wrong::TooLong)?, (nanos % SECOND) as u32))
    });
    duration.map_err(|wrong| wrong.mistake(&plain))
}

/// Whether a text that [`span`] refuses is meant as a span, so that its message is the one to show.
pub(super) fn is_unclear(text: &str) -> bool {
    matches!(in_words(text), Err(Wrong::Comma(_) | Wrong::CapitalM))
}

enum Wrong {
    Form,
    TooLong,
    CapitalM,
    /// A number whose comma may separate thousands or a fraction.
    Comma(String),
}

impl Wrong {
    fn mistake(&self, text: &str) -> Mistake {
        let wrong = match self {
            Self::TooLong => format!("is too long: write {FORM}"),
            Self::CapitalM => "may mean minutes or months: write min or months".to_owned(),
            Self::Comma(number) => {
                let (whole, fraction) = (number.replace(',', ""), number.replace(',', "."));
                format!("has two readings: write {whole} or {}", fraction.trim_end_matches('0'))
            }
            Self::Form if text.starts_with('-') || text.ends_with("ago") => {
                format!("is negative: write {FORM}")
            }
            Self::Form if text.parse::<u64>().is_ok() => format!("has no unit: write {FORM}"),
            Self::Form => return Mistake::expected(FORM, text),
        };
        Mistake::of(text, wrong)
    }
}

/// ISO 8601, and hours, minutes and seconds with colons.
fn standard(text: &str) -> Option<u128> {
    let span = text.parse::<Span>().or_else(|_| text.to_lowercase().parse()).ok()?;
    let days = i128::from(span.get_years()) * 365 + i128::from(span.get_months()) * 30;
    let rest = span.years(0).months(0).to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    u128::try_from(days * DAY as i128 + rest.as_nanos()).ok()
}

/// The sum of numbers with units, in nanoseconds.
fn in_words(text: &str) -> Result<u128, Wrong> {
    if text == "0" {
        return Ok(0);
    }
    let mut rest = text.strip_prefix('+').unwrap_or(text);
    let (mut sum, mut last_unit) = (0_u128, u128::MAX);
    loop {
        let (number, after) = split_number(rest);
        let after = after.trim_start_matches([' ', '-']);
        let (name, after) =
            after.split_at(after.find(|it: char| !it.is_alphabetic()).unwrap_or(after.len()));
        let unit = unit(name).filter(|unit| *unit < last_unit).ok_or(Wrong::Form)?;
        // Beside hours or seconds, as in 1H30M, it is clear.
        if name == "M" && last_unit != HOUR && !after.ends_with(['s', 'S']) {
            return Err(Wrong::CapitalM);
        }
        sum = sum.saturating_add(times(number, unit)?);
        last_unit = unit;
        let after = after.strip_prefix(". ").unwrap_or(after).trim_start_matches([' ', ',']);
        rest = after.strip_prefix("and ").unwrap_or(after);
        if matches!(rest, "" | ".") {
            return Ok(sum);
        }
    }
}

/// The number at the beginning, which may be a word, and what follows it.
fn split_number(text: &str) -> (&str, &str) {
    let words = [("half an ", "0.5"), ("half a ", "0.5"), ("an ", "1"), ("a ", "1"), ("one ", "1")];
    for (word, number) in words {
        if let Some((_, rest)) =
            text.split_at_checked(word.len()).filter(|(first, _)| first.eq_ignore_ascii_case(word))
        {
            return (number, rest);
        }
    }
    let is_of_number = |it: char| it.is_ascii_digit() || ".,_ ".contains(it);
    let (number, rest) = text.split_at(text.find(|it| !is_of_number(it)).unwrap_or(text.len()));
    (number.trim_end(), rest)
}

fn unit(name: &str) -> Option<u128> {
    Some(match name.to_lowercase().as_str() {
        "y" | "yr" | "yrs" | "year" | "years" => 365 * DAY,
        "mo" | "mos" | "month" | "months" => 30 * DAY,
        "w" | "wk" | "wks" | "week" | "weeks" => 7 * DAY,
        "d" | "day" | "days" => DAY,
        "h" | "hr" | "hrs" | "hour" | "hours" => HOUR,
        "m" | "min" | "mins" | "minute" | "minutes" => MINUTE,
        "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
        "ms" | "msec" | "msecs" | "milli" | "millis" | "millisecond" | "milliseconds" => 1_000_000,
        "us" | "µs" | "μs" | "usec" | "usecs" | "µsec" | "µsecs" | "micro" | "micros"
        | "microsecond" | "microseconds" => 1_000,
        "ns" | "nsec" | "nsecs" | "nano" | "nanos" | "nanosecond" | "nanoseconds" => 1,
        _ => return None,
    })
}

/// This many units, exactly.
fn times(number: &str, unit: u128) -> Result<u128, Wrong> {
    const FRACTION_DIGITS_MAX: usize = 18;
    let (whole, fraction) =
        split_fraction(number).ok_or_else(|| Wrong::Comma(number.to_owned()))?;
    let whole = without_groups(whole).ok_or(Wrong::Form)?;
    let digits = format!("{whole}{fraction}");
    if digits.is_empty() || !digits.bytes().all(|it| it.is_ascii_digit()) {
        return Err(Wrong::Form);
    }
    let fraction = &fraction[..fraction.len().min(FRACTION_DIGITS_MAX)];
    let value = |digits: &str| format!("0{digits}").parse::<u128>().map_err(|_| Wrong::TooLong);
    let part = value(fraction)? * unit / 10_u128.pow(fraction.len() as u32);
    Ok(value(&whole)?.saturating_mul(unit).saturating_add(part))
}
