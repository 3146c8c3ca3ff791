//! Times as people type them: `StartTime > 'in the last hour'`. They are replaced in the text of a query before it is parsed, so
//! that a list or a batch operation can keep what they meant when it began.

use std::ops::Range;

use filter::{Comparison, SearchAttributeType};
use jiff::tz::TimeZone;
use logos::Logos;

use super::fields::{attribute_type, resolve};
use super::token::Token;
use super::{QUERY_BYTES_MAX, Scope, syntax};
use crate::search::search_attributes::value::parse_datetime;
use crate::values::time::Timestamp;

/// A shorter number is more likely a year or a date than seconds since the epoch.
const DIGITS_MIN: usize = 9;

/// The query with RFC 3339 in place of each relative time and plain date, which is in UTC. `None` if it has none. What is no
/// time stays, and so does a time after `=`, which could hardly ever match: [`parse`](super::parse) refuses both.
pub fn with_fixed_times(
    query: &str,
    attributes: &dyn Fn(&str) -> Option<SearchAttributeType>,
    now: Timestamp,
) -> Option<String> {
    if query.len() > QUERY_BYTES_MAX {
        return None;
    }
    let now = jiff::Timestamp::from_nanosecond(now.0.into()).ok()?;
    let is_time = |name: &str| {
        let column = resolve(name, attributes, Scope::Workflows);
        column.is_ok_and(|column| attribute_type(&column) == SearchAttributeType::Datetime)
    };
    let (mut fixed, mut copied) = (String::new(), 0);
    for (text, span) in bounds(query, is_time) {
        let is_short_number =
            text.len() < DIGITS_MIN && text.bytes().all(|byte| byte.is_ascii_digit());
        if is_short_number || parse_datetime(&text).is_some() {
            continue;
        }
        if let Ok(time) = text::typed::moment(&text, now, &TimeZone::UTC) {
            fixed += &format!("{}'{time}'", &query[copied..span.start]);
            copied = span.end;
        }
    }
    // The position of a syntax error must be that in the caller's text.
    (copied > 0 && syntax::parse(query).is_ok()).then(|| fixed + &query[copied..])
}

/// The texts that limit a time from below or above, with their places.
fn bounds(query: &str, is_time: impl Fn(&str) -> bool) -> Vec<(String, Range<usize>)> {
    let (mut found, mut is_about_time, mut expected) = (Vec::new(), false, 0);
    for (token, span) in Token::lexer(query).spanned() {
        match token.unwrap_or(Token::Unknown) {
            Token::Comparison(Comparison::Eq | Comparison::Ne) => expected = 0,
            Token::Comparison(_) => expected = 1,
            word if word.is_word("BETWEEN") => expected = 2,
            word if word.is_word("AND") || word.is_word("NOT") => {}
            Token::Text(text) if is_about_time && expected > 0 => {
                found.push((text, span));
                expected -= 1;
            }
            other => {
                if let Some(name) = other.name() {
                    (is_about_time, expected) = (is_time(name), 0);
                }
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fixed(query: &str) -> Option<String> {
        let now = Timestamp(parse_datetime("2026-03-17T12:00:00Z").unwrap());
        with_fixed_times(
            query,
            &|name| (name == "Due").then_some(SearchAttributeType::Datetime),
            now,
        )
    }

    #[test]
    fn relative_times_and_plain_dates_become_fixed() {
        for (query, expected) in [
            ("StartTime > 'in the last hour'", "StartTime > '2026-03-17T11:00:00Z'"),
            (
                "A = '-1h' AND `Due`<=\"-1h\" ORDER BY A",
                "A = '-1h' AND `Due`<='2026-03-17T11:00:00Z' ORDER BY A",
            ),
            (
                "CloseTime NOT BETWEEN '2026-01-01' AND '2 hours ago' AND WorkflowId > '-1h'",
                "CloseTime NOT BETWEEN '2026-01-01T00:00:00Z' AND '2026-03-17T10:00:00Z' AND WorkflowId > '-1h'",
            ),
            ("Due BETWEEN 0 AND '-1h'", "Due BETWEEN 0 AND '2026-03-17T11:00:00Z'"),
        ] {
            assert_eq!(fixed(query).as_deref(), Some(expected));
        }
    }

    #[test]
    fn all_else_stays_as_it_is() {
        for query in [
            "",
            "StartTime > '2026-01-01T00:00:00+02:00'",
            "StartTime > 1767225600000",
            "StartTime > 'x'",
            "StartTime > '2026'",
            "StartTime = '2026-01-01'",
            "StartTime IN ('-1h')",
            "StartTime > '-1h' AND",
            "ExecutionDuration > '1h'",
            "WorkflowId = 'StartTime > \"-1h\"'",
        ] {
            assert_eq!(fixed(query), None, "{query}");
        }
    }
}
