//! Reads a span of time from the command line.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

use super::error::ValueError;

const SHORTEST: Duration = Duration::from_millis(100);

pub(super) fn parse_span(text: &str) -> Result<Duration, ValueError> {
    // In a flag, `1,500 s` is one and a half seconds: a server must start with the settings that it has.
    let with_fraction = || {
        let span = text.parse::<Span>().ok()?;
        Duration::try_from(span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?).ok()
    };
    let span = text::typed::span(text);
    match span.or_else(|mistake| with_fraction().ok_or(mistake))? {
        span if (SHORTEST..=engine::values::time::DURATION_MAX).contains(&span) => Ok(span),
        _ => Err(ValueError::Span),
    }
}

pub(super) fn parse_span_or_zero(text: &str) -> Result<Duration, ValueError> {
    let is_zero = text.trim() == "0" || text::typed::span(text).is_ok_and(|span| span.is_zero());
    if is_zero { Ok(Duration::ZERO) } else { parse_span(text) }
}
