//! What a step of a schedule can do, besides recording changes.

use super::outbox;
use super::record::{Cause, Change, ChangeKind};
use super::state::State;
use crate::machine;
use crate::machine::{ActionResult, Effect, Observation};

pub(super) type Step<'a> = machine::Step<'a, State>;

impl Step<'_> {
    /// The number of the next start or backfill.
    pub(super) fn next_number(&self) -> u64 {
        self.state.core.last_number + 1
    }

    /// Derives the next times, and sends the messages after `last_message`.
    pub(super) fn finish(&mut self, last_message: u64) {
        if !self.is_untouched() {
            self.state.find_next(&mut self.budget);
            self.state.find_upcoming(&mut self.budget);
            for message in outbox::messages_after(self.state, last_message) {
                self.effect(message);
            }
            let observations: Vec<_> = self.changes().iter().filter_map(observation).collect();
            for observation in observations {
                self.effect(Effect::Observe(observation));
            }
            // Nearly every step changes what lists show.
            self.row_changed = true;
        }
        self.state.postpone(self.now);
    }
}

fn observation(change: &Change) -> Option<Observation> {
    let (result, count) = match change.kind.as_ref()? {
        ChangeKind::Started(_) => (ActionResult::Started, 1),
        ChangeKind::Skipped(_) => (ActionResult::Skipped, 1),
        ChangeKind::PassedOver(passed) if passed.cause() == Cause::Superseded => {
            (ActionResult::Skipped, passed.count)
        }
        ChangeKind::Refused(refused) if refused.overlaps => (ActionResult::Skipped, 1),
        ChangeKind::Refused(_) => (ActionResult::Refused, 1),
        ChangeKind::Missed(count) => (ActionResult::Missed, *count),
        ChangeKind::Overrun(count) => (ActionResult::Overrun, *count),
        _ => return None,
    };
    Some(Observation::Schedule(result, count))
}
