//! Time zones. They are part of the binary, so that a schedule means the same on every machine.

use std::sync::OnceLock;

use jiff::tz::{TimeZone, TimeZoneDatabase};

/// The time zones in the binary.
fn zones() -> &'static TimeZoneDatabase {
    static ZONES: OnceLock<TimeZoneDatabase> = OnceLock::new();
    ZONES.get_or_init(TimeZoneDatabase::bundled)
}

/// A zone by its exact name. The empty name means UTC, and so does "Local", whatever the machine's own zone is.
pub fn named(name: &str) -> Option<TimeZone> {
    match name {
        "" | "Local" | "UTC" => Some(TimeZone::UTC),
        _ => {
            let zone = zones().get(name).ok()?;
            (zone.iana_name() == Some(name)).then_some(zone)
        }
    }
}
