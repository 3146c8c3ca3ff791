//! The API's times, counts and names as the commands print them.

use jiff::Timestamp;

pub(super) fn of_wire(time: Option<proto::Timestamp>) -> Option<Timestamp> {
    time.and_then(|time| Timestamp::new(time.seconds, time.nanos).ok())
}

pub(super) fn to_wire(time: Timestamp) -> proto::Timestamp {
    proto::Timestamp { seconds: time.as_second(), nanos: time.subsec_nanosecond().max(0) }
}

/// Job queues count in milliseconds.
pub(super) fn of_millis(time: Option<i64>) -> Option<Timestamp> {
    time.and_then(|time| Timestamp::from_millisecond(time).ok())
}

/// RFC 3339 in UTC with milliseconds, so that the texts sort as the times do.
pub(super) fn rfc_3339(time: Option<Timestamp>) -> Option<String> {
    time.map(|time| format!("{time:.3}"))
}

/// The name of an enum's value without its prefix, such as `timed-out`.
pub(super) fn word(name: &str, prefix: &str) -> String {
    name.trim_start_matches(prefix).to_lowercase().replace('_', "-")
}

/// A count with separators.
pub(super) fn number(count: impl TryInto<i64>) -> String {
    text::number(count.try_into().unwrap_or(i64::MAX))
}

/// As [`number`], but 0 is empty, so that a table can leave out a column of zeros.
pub(super) fn unless_zero(count: impl TryInto<i64>) -> String {
    Some(number(count)).filter(|count| count != "0").unwrap_or_default()
}

/// "1 job", "1,200 jobs".
pub(super) fn counted(count: impl TryInto<i64>, one: &str) -> String {
    text::counted(number(count), one)
}
