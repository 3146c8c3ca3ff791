//! The events of cron triggers, and the runs that they start. Only these runs count for the health of a function.

use proto::steadfast::api::v1::{RecurringRun, RunOutcome};
use serde_json::json;

use super::Event;
use super::event::TIMER;
use crate::values::formats::functions::Start;
use crate::values::ids::Now;
use crate::values::time::Timestamp;

/// A time in whole seconds, such as `2026-01-01T09:00:00Z`.
fn text(time: i64) -> String {
    format!("{:.0}", jiff::Timestamp::from_nanosecond(time.into()).unwrap_or_default())
}

impl Event {
    pub(crate) fn of_cron(
        function_id: &str,
        cron: &str,
        due: i64,
        jitter: i64,
        now: &mut Now,
    ) -> Self {
        let fire_at = due.saturating_add(jitter);
        let data = json!({"cron": cron, "scheduledAt": text(due), "fireAt": text(fire_at)});
        let event = Self::internal(TIMER, data.to_string().as_bytes(), Timestamp(fire_at), now);
        Self { function_id: function_id.to_owned(), ..event }
    }

    /// `None` unless it is the event of a cron.
    pub(crate) fn due_time(&self) -> Option<proto::Timestamp> {
        if self.name != TIMER {
            return None;
        }
        let due: jiff::Timestamp = self.parsed()["data"]["scheduledAt"].as_str()?.parse().ok()?;
        Some(Timestamp::from_millis(due.as_millisecond()).to_proto())
    }
}

impl Start {
    pub(crate) fn is_manual(&self) -> bool {
        !self.rerun_of.is_empty() || self.events.iter().any(|event| event.is_manual)
    }

    /// `None` unless a cron has made one of its events.
    pub(crate) fn cron_run(&self) -> Option<RecurringRun> {
        let due_time = self.events.iter().find_map(Event::due_time)?;
        Some(RecurringRun {
            id: self.run_id.clone(),
            outcome: RunOutcome::Open.into(),
            due_time: Some(due_time),
            is_manual: self.is_manual(),
            ..RecurringRun::default()
        })
    }
}
