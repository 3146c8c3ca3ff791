//! The RPCs about all that recurs (docs/internals/recurring-work.md). Each of the four kinds has a file with the same three functions.
//!
//! May use the node, and what the RPCs share.

pub(crate) mod change_recurring_work;
mod cron_functions;
mod cron_workflows;
pub(crate) mod describe_recurring_work;
pub(crate) mod job_schedulers;
mod judge;
pub(crate) mod late;
pub(crate) mod list_recurring_work;
pub(crate) mod pages;
pub(crate) mod removed;
mod schedules;

use engine::values::limits::Limits;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::{RecurringKey, RecurringKind};

use crate::{Frontend, WireError, validate};

/// The present on the clock of a kind's due times. Jobs have the server's time, and all others that of the wall clock.
pub(crate) fn time_of(frontend: &Frontend, kind: RecurringKind) -> Timestamp {
    let clock = &frontend.node.clock;
    if kind == RecurringKind::JobScheduler { clock.now() } else { clock.read().wall() }
}

fn unknown_kind() -> WireError {
    WireError::invalid(
        "The kind must be that of a schedule, a cron workflow, a job scheduler or a cron function.",
    )
}

fn checked_key(key: Option<RecurringKey>, limits: &Limits) -> Result<RecurringKey, WireError> {
    let key = key.filter(|key| !key.id.is_empty());
    let key = key.ok_or_else(|| WireError::invalid("Set key.kind and key.id."))?;
    validate::length(&key.id, limits, "The id is too long.")?;
    validate::length(&key.job_queue, limits, "The name of the queue is too long.")?;
    if key.job_queue.is_empty() == (key.kind() == RecurringKind::JobScheduler) {
        return Err(WireError::invalid(
            "Set key.job_queue for a job scheduler, and for no other kind.",
        ));
    }
    Ok(key)
}
