//! A filter as people type it, and as the server wants it. What the server accepts keeps its meaning, except for a time in seconds
//! or milliseconds, which it would read as nanoseconds of the year 1970.

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use proto::temporal::api::enums::v1::IndexedValueType;
use text::typed::moment;

use super::filter::{is_of_word, quoted, quoted_length, unquoted};
use crate::kit::view::View;

const TIMES: [&str; 4] = ["StartTime", "CloseTime", "ExecutionTime", "TemporalScheduledStartTime"];
const STATUS: &str = "ExecutionStatus";
/// Each status, and another way to write it.
const STATUSES: [(&str, &str); 8] = [
    ("Running", "open"),
    ("Paused", "pause"),
    ("Completed", "complete"),
    ("Failed", "failure"),
    ("Canceled", "cancelled"),
    ("Terminated", "terminate"),
    ("TimedOut", "timeout"),
    ("ContinuedAsNew", "continueasnew"),
];
/// Words after which a value has ended.
const JOINING: [&str; 4] = ["AND", "OR", "ORDER", "GROUP"];
const DOUBLE_QUOTES: [char; 5] = ['“', '”', '„', '«', '»'];
const SINGLE_QUOTES: [char; 3] = ['‘', '’', '‚'];

/// Who reads a filter, and when.
pub(crate) struct Reader<'r> {
    now: Timestamp,
    zone: &'r TimeZone,
    /// The namespace's own attributes of the type Datetime.
    times: Vec<&'r str>,
    /// Whether a relative time becomes what it means now.
    fixes_times: bool,
}

impl<'r> Reader<'r> {
    /// `attributes` has the types of the namespace's own.
    pub(crate) fn of(view: &'r View, attributes: &'r BTreeMap<String, i32>) -> Self {
        let times =
            attributes.iter().filter(|(_, kind)| **kind == IndexedValueType::Datetime as i32);
        let times = times.map(|(name, _)| name.as_str()).collect();
        Self { now: view.now, zone: &view.zone, times, fixes_times: false }
    }

    /// For an action, which must apply to what the list has shown, however much later it is confirmed.
    pub(crate) fn with_fixed_times(self, query: &str) -> String {
        Self { fixes_times: true, ..self }.mended(query)
    }

    /// The filter with straight quotes, `=` for `==`, statuses as the server names them, and times in the visitor's zone.
    pub(crate) fn mended(&self, query: &str) -> String {
        let (mut mended, mut rest, mut name) = (String::new(), query, "");
        let mut operator = String::new();
        while !rest.is_empty() {
            let is_time = TIMES.contains(&name) || self.times.contains(&name);
            if is_time && let Some((other_operator, time, length)) = self.time(&operator, rest) {
                if let Some(other) = other_operator {
                    mended =
                        format!("{} {other} ", mended.trim_end().trim_end_matches('=').trim_end());
                }
                mended += &time;
                rest = &rest[length..];
                operator = if operator == "BETWEEN" { "BETWEEN …" } else { "?" }.to_owned();
                continue;
            }
            let (piece, length) = next_piece(rest);
            let is_word = |word: &str| piece.eq_ignore_ascii_case(word);
            if piece.starts_with(['=', '<', '>', '!'])
                || is_word("BETWEEN")
                || is_word("IN")
                || is_word("IS")
            {
                operator = piece.to_ascii_uppercase();
            } else if is_word("AND") && (operator == "BETWEEN" || operator == "BETWEEN …") {
                "BETWEEN … AND".clone_into(&mut operator);
            } else if JOINING.into_iter().any(is_word) || piece == "&" || piece == "|" {
                (name, operator) = ("", String::new());
            } else if name.is_empty()
                && !is_word("NOT")
                && piece.starts_with(|it| it == '`' || is_of_word(it))
            {
                name = rest[..length].trim_matches('`');
            }
            mended +=
                &status(&piece).filter(|_| name == STATUS && !operator.is_empty()).unwrap_or(piece);
            rest = &rest[length..];
        }
        mended
    }

    /// If `rest` begins with a time that follows this operator: the operator that it needs instead, how to write it, and its length.
    fn time(&self, operator: &str, rest: &str) -> Option<(Option<&'static str>, String, usize)> {
        let (text, length) = value(rest)?;
        let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
        let is_bound = matches!(operator, "<" | "<=" | ">" | ">=" | "BETWEEN" | "BETWEEN … AND");
        // As in `StartTime in the last hour`.
        let is_phrase = operator.is_empty() && text.to_ascii_lowercase().starts_with("in the ");
        if !(is_bound || is_phrase || operator == "=")
            || (is_number && ![10, 13].contains(&text.len()))
        {
            return None;
        }
        let (time, in_utc) =
            (moment(&text, self.now, self.zone).ok()?, moment(&text, self.now, &TimeZone::UTC));
        let is_exact = text.parse::<Timestamp>().is_ok() && text.contains('T');
        let is_fixed = is_number || (self.fixes_times && !is_exact) || in_utc.ok() != Some(time);
        let written = match is_fixed {
            true => self.written(time),
            false if rest.starts_with(['\'', '"']) => rest[..length].to_owned(),
            false => quoted(&text),
        };
        let local = time.to_zoned(self.zone.clone());
        let (other_operator, written) = match operator {
            "=" if is_exact || is_number => (None, written),
            "=" if text.to_ascii_lowercase().contains("last") => (Some(">"), written),
            "=" if local.start_of_day().is_ok_and(|start| start == local) => {
                let end = local
                    .tomorrow()
                    .ok()?
                    .timestamp()
                    .checked_sub(jiff::SignedDuration::from_nanos(1))
                    .ok()?;
                (Some("BETWEEN"), format!("{} AND {}", self.written(time), self.written(end)))
            }
            "=" => (None, self.written(time)),
            "" => (Some(">"), written),
            _ => (None, written),
        };
        Some((other_operator, written, length))
    }

    fn written(&self, time: Timestamp) -> String {
        format!("'{}'", time.display_with_offset(self.zone.to_offset(time)))
    }
}

/// The value with which `rest` begins, and its length. Without quotes, it reaches to the next condition.
fn value(rest: &str) -> Option<(String, usize)> {
    let (first, length) = next_piece(rest);
    if first.starts_with(['\'', '"']) {
        return Some((unquoted(&first)?, length));
    }
    let (mut at, mut end) = (0, 0);
    // No time is longer.
    while at < rest.len().min(60) {
        let (piece, length) = next_piece(&rest[at..]);
        let is_space = piece.trim().is_empty();
        let is_part = piece.starts_with(|it| is_of_word(it) || ":+/".contains(it))
            && !JOINING.iter().any(|word| piece.eq_ignore_ascii_case(word));
        if !(is_part || (is_space && at > 0)) {
            break;
        }
        at += length;
        end = if is_space { end } else { at };
    }
    (end > 0).then(|| (rest[..end].to_owned(), end))
}

/// The text, word, operator or other character with which `rest` begins, as the server wants it, and its length.
fn next_piece(rest: &str) -> (String, usize) {
    let Some(first) = rest.chars().next() else { return (String::new(), 0) };
    let length_of = |belongs: fn(char) -> bool| rest.find(|it| !belongs(it)).unwrap_or(rest.len());
    let length = match first {
        '\'' | '"' | '`' => quoted_length(rest, first),
        '-' if rest.starts_with("--") => rest.find('\n').unwrap_or(rest.len()),
        '/' if rest.starts_with("/*") => rest[2..].find("*/").map_or(rest.len(), |end| end + 4),
        '=' | '<' | '>' | '!' => length_of(|it| "=<>!".contains(it)),
        _ if is_of_word(first) => length_of(is_of_word),
        _ => match in_curly_quotes(rest, first) {
            Some((text, length)) => return (quoted(text), length),
            None => first.len_utf8(),
        },
    };
    let piece = match &rest[..length] {
        "==" | "===" => "=",
        "!==" => "!=",
        piece => piece,
    };
    (piece.to_owned(), length)
}

/// The text between `first` and its closing quote, and the length with both. An apostrophe inside a word closes nothing.
fn in_curly_quotes(rest: &str, first: char) -> Option<(&str, usize)> {
    let both = [(&DOUBLE_QUOTES[..], '"'), (&SINGLE_QUOTES[..], '\'')];
    let (quotes, straight) = both.into_iter().find(|(quotes, _)| quotes.contains(&first))?;
    let inside = &rest[first.len_utf8()..];
    let (end, quote) = inside
        .match_indices(|it| it == straight || quotes.contains(&it))
        .find(|(at, quote)| !inside[at + quote.len()..].starts_with(char::is_alphanumeric))?;
    Some((&inside[..end], first.len_utf8() + end + quote.len()))
}

/// The status that a value stands for, if it is written in another way.
fn status(piece: &str) -> Option<String> {
    let text = unquoted(piece)?;
    let plain = text.replace([' ', '_', '-'], "");
    let is_meant = |(name, other): &(&str, &str)| {
        plain.eq_ignore_ascii_case(name) || plain.eq_ignore_ascii_case(other)
    };
    let (name, _) = STATUSES.into_iter().find(is_meant)?;
    (text != name || text == piece).then(|| quoted(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mended(query: &str, fixes_times: bool) -> String {
        let (now, zone) =
            ("2026-03-17T12:00:00Z".parse().unwrap(), TimeZone::fixed(jiff::tz::offset(1)));
        Reader { now, zone: &zone, times: vec!["Due"], fixes_times }.mended(query)
    }

    #[test]
    fn what_people_type_becomes_what_the_server_wants() {
        for (typed, expected) in [
            ("WorkflowType = “Payment”", "WorkflowType = 'Payment'"),
            ("A IN (‘it’s’, „b“) OR B==“c\"", "A IN ('it’s', 'b') OR B='c'"),
            (
                "ExecutionStatus == \"running\" AND A = 'running'",
                "ExecutionStatus = 'Running' AND A = 'running'",
            ),
            (
                "NOT ExecutionStatus IN ('Cancelled', TIMED_OUT, Failed)",
                "NOT ExecutionStatus IN ('Canceled', 'TimedOut', 'Failed')",
            ),
            ("StartTime > \"2026-01-01\"", "StartTime > '2026-01-01T00:00:00+01:00'"),
            ("(Due>=2026-01-01 09:30) AND A=1", "(Due>='2026-01-01T09:30:00+01:00') AND A=1"),
            ("CloseTime < 1767225600000", "CloseTime < '2026-01-01T01:00:00+01:00'"),
            ("StartTime > -1h ORDER BY A", "StartTime > '-1h' ORDER BY A"),
            ("StartTime in the last hour AND A = 1", "StartTime > 'in the last hour' AND A = 1"),
            (
                "Due BETWEEN '2026-01-01' AND 1767225600 AND ExecutionStatus = failed",
                "Due BETWEEN '2026-01-01T00:00:00+01:00' AND '2026-01-01T01:00:00+01:00' AND ExecutionStatus = 'Failed'",
            ),
            (
                "StartTime='2026-01-01'",
                "StartTime BETWEEN '2026-01-01T00:00:00+01:00' AND '2026-01-01T23:59:59.999999999+01:00'",
            ),
        ] {
            assert_eq!(mended(typed, false), expected);
            assert_eq!(mended(expected, false), expected);
        }
    }

    #[test]
    fn what_the_server_accepts_stays_as_it_is() {
        for query in [
            "A = '“x” == y' AND `“` != \"it’s\" -- ‘x’ ==",
            "ExecutionStatus = \"Failed\" OR ExecutionStatus IS NOT NULL",
            "StartTime > 1767225600000000000 AND Amount > 1767225600000",
            "StartTime=\"2026-01-01T00:00:00Z\" AND CloseTime IN ('2026-01-01T00:00:00Z')",
            "CloseTime IS NULL AND StartTime > \"-1h\" ORDER BY StartTime DESC",
            "A = 'open",
        ] {
            assert_eq!(mended(query, false), query);
        }
    }

    #[test]
    fn an_action_gets_the_time_that_the_list_had() {
        assert_eq!(mended("StartTime > '-1h'", true), "StartTime > '2026-03-17T12:00:00+01:00'");
    }
}
