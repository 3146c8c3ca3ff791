//! Reads a span of time from the command line.

use std::time::Duration;

const SHORTEST: Duration = Duration::from_millis(100);

pub(super) fn parse_span(text: &str) -> Result<Duration, String> {
    match prose::typed::span(text).map_err(|mistake| mistake.to_string())? {
        span if (SHORTEST..=engine::values::time::DURATION_MAX).contains(&span) => Ok(span),
        _ => Err("give a span from 100ms to 36500d, such as 30s, 5m, 12h or 90d".to_owned()),
    }
}
