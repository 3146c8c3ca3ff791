//! `timeouts.start` and `timeouts.finish`.
//!
//! A resume or a replay starts a burst of runs, which take slots from each other between their steps. That must not cancel them
//! halfway, so the clock of such a run stops while one of its calls is queued (docs/reference/flow-control.md#after-a-pause).

use super::state::{ChangeKind, State, Step};
use crate::values::time::Timestamp;

/// Moves the timeout by the time for which the clock has stood. It is called before a call leaves the queue of a gate or of its node.
pub(super) fn credit_queue_time(step: &mut Step<'_>) {
    let now = step.time().0;
    if let Some(since) = step.state.clock_stops_at().filter(|since| *since < now) {
        step.change(ChangeKind::Queued(now - since));
    }
}

impl State {
    /// When the run is canceled because it takes too long to start, or to finish.
    pub(crate) fn timeout(&self) -> Option<Timestamp> {
        self.timeout_so_far().filter(|_| self.clock_stops_at().is_none())
    }

    fn timeout_so_far(&self) -> Option<Timestamp> {
        let (stored, start) = (&self.stored, self.start());
        let (from, span) = match stored.started {
            0 => (stored.created.time.max(start.not_before()), start.start_timeout),
            started => (started + stored.queued, start.finish_timeout),
        };
        (span > 0).then(|| Timestamp(from.saturating_add(span)))
    }

    /// From when a call is queued without a credit, if that is before the timeout. The outage of an app counts as for any run.
    fn clock_stops_at(&self) -> Option<i64> {
        let stored = &self.stored;
        if !self.start().is_in_burst || stored.started == 0 {
            return None;
        }
        let timeout = self.timeout_so_far()?;
        let waiting = stored.calls.values().filter(|it| !self.running.contains_key(&it.step_id));
        let due = waiting.filter(|it| it.unreachable_since == 0).map(|it| it.due).min()?;
        let since = due.max(stored.started).max(stored.queued_until);
        (since < timeout.0).then_some(since)
    }
}
