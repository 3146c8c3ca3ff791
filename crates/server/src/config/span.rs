//! Reads a span of time from the command line.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

const SHORTEST: Duration = Duration::from_millis(100);

pub(super) fn parse_span(text: &str) -> Result<Duration, &'static str> {
    let span = text.parse::<Span>().ok();
    let span = span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()).ok());
    let span = span.and_then(|span| Duration::try_from(span).ok());
    span.filter(|span| (SHORTEST..=engine::values::time::DURATION_MAX).contains(span))
        .ok_or("give a span from 100ms to 36500d, such as 30s, 5m, 12h or 90d")
}
