//! Timeouts of attempts that a worker had while the server was down. The worker could not report, so its silence does
//! not count, and it gets some time to report once the server is back.

use std::time::Duration;

use crate::values::time::Timestamp;

/// How long workers have for their reports. Their clients retry every few seconds.
const REPORT_TIME: Duration = Duration::from_secs(10);

/// When an attempt ends that began at `began` and was due to end at `end`. The server came back at `back`.
pub(crate) fn put_off(end: Timestamp, began: Timestamp, back: Timestamp) -> Timestamp {
    if began < back { end.max(back.after(REPORT_TIME)) } else { end }
}

/// When an attempt has been silent too long, if the server last `heard` from it at that time.
pub(crate) fn silent_too_long(heard: Timestamp, timeout: Duration, back: Timestamp) -> Timestamp {
    put_off(heard.max(back).after(timeout), heard, back)
}
