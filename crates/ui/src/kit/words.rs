//! Times, spans and numbers as text.

use std::time::Duration;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, Zoned};
pub(crate) use text::duration::rounded as span_text;
pub(crate) use text::{number, size};

use crate::kit::view::View;

/// From the wire; `None` for a missing time, or one that cannot be shown.
pub(crate) fn time(wire: Option<&proto::Timestamp>) -> Option<Timestamp> {
    let wire = wire?;
    Timestamp::new(wire.seconds, wire.nanos).ok().filter(|time| *time != Timestamp::UNIX_EPOCH)
}

/// For the wire.
pub(crate) fn wire_time(time: Timestamp) -> proto::Timestamp {
    proto::Timestamp { seconds: time.as_second(), nanos: time.subsec_nanosecond() }
}

/// From the wire; zero for a missing or negative span.
pub(crate) fn span(wire: Option<&proto::Duration>) -> Duration {
    let seconds = wire.and_then(|wire| u64::try_from(wire.seconds).ok()).unwrap_or(0);
    let nanos = wire.and_then(|wire| u32::try_from(wire.nanos).ok()).unwrap_or(0);
    Duration::from_secs(seconds).saturating_add(Duration::from_nanos(nanos.into()))
}

impl View {
    /// A time with as much of its date as is needed today: "02:31:04", "yesterday 17:03", "16 March 16:20".
    pub(crate) fn when(&self, time: Timestamp) -> String {
        let (time, today) = (time.to_zoned(self.zone.clone()), self.today());
        match time.date() {
            date if date == today => format!("{}", time.strftime("%H:%M:%S")),
            date => format!("{} {}", day(date, today), time.strftime("%H:%M")),
        }
    }

    fn today(&self) -> Date {
        self.now.to_zoned(self.zone.clone()).date()
    }

    /// The zone as people say it: "Berlin, UTC+1".
    pub(crate) fn zone_name(&self) -> String {
        let offset = Zoned::new(self.now, self.zone.clone()).offset();
        let hours = f64::from(offset.seconds()) / 3600.0;
        let offset = if hours == 0.0 { "UTC".to_owned() } else { format!("UTC{hours:+}") };
        match self.zone.iana_name().filter(|_| self.zone != TimeZone::UTC) {
            Some(name) => {
                let city = name.rsplit('/').next().unwrap_or(name).replace('_', " ");
                format!("{city}, {offset}")
            }
            None => offset,
        }
    }
}

fn day(date: Date, today: Date) -> String {
    if today.tomorrow().is_ok_and(|tomorrow| tomorrow == date) {
        return "tomorrow".to_owned();
    }
    if today.yesterday().is_ok_and(|yesterday| yesterday == date) {
        return "yesterday".to_owned();
    }
    if date.year() == today.year() {
        return date.strftime("%-d %b").to_string();
    }
    date.strftime("%-d %b %Y").to_string()
}

/// The span from one time to another: "41 min". Nothing if the second comes first.
pub(crate) fn span_between(from: Timestamp, to: Timestamp) -> String {
    Duration::try_from(to.duration_since(from)).map_or_else(|_| String::new(), span_text)
}

/// A count with separators, and what it counts: "1,212 workflows".
pub(crate) fn counted(count: i64, one: &str) -> String {
    text::counted(number(count), one)
}
