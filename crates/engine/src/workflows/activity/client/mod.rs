//! Requests of clients.

pub(super) mod delete;
pub(super) mod pause;
pub(super) mod request_cancel;
pub(super) mod reset;
pub(super) mod terminate;
pub(super) mod unpause;
pub(super) mod update_options;

use std::time::Duration;

use super::step::Step;
use crate::values::time::{Timestamp, duration};

/// Whether a request repeats the last one of its type.
fn is_repeat(request_id: &str, last: &str) -> bool {
    !request_id.is_empty() && request_id == last
}

/// Now or later, within the jitter, but not before the start delay has passed.
fn with_jitter(step: &mut Step<'_>, jitter: Option<&proto::Duration>) -> Timestamp {
    let jitter = duration(jitter);
    let by = if jitter.is_zero() { Duration::ZERO } else { jitter.mul_f64(step.now.fraction()) };
    let at = step.time().after(by);
    step.state.not_before_delay(at)
}
