//! The observations of a standalone activity. A rule makes them before it records the end of an attempt.

use super::state::State;
use super::step::Step;
use crate::machine::{ActivityNames, AttemptEnd, Effect, Observation};
use crate::values::time::Timestamp;

impl Step<'_> {
    /// An attempt ends, and another one follows.
    pub(super) fn observe_retry(&mut self, end: AttemptEnd) {
        self.observe_attempt(end, false);
    }

    /// An attempt ends, and the activity with it.
    pub(super) fn observe_last_attempt(&mut self, end: AttemptEnd) {
        self.observe_attempt(end, true);
    }

    pub(super) fn observe_worker(&mut self, worker: &str, has_type: bool) {
        let (activity, worker) = (names(self.state), worker.into());
        self.effect(Effect::Observe(Observation::WorkerHasType { activity, worker, has_type }));
    }

    fn observe_attempt(&mut self, end: AttemptEnd, closes: bool) {
        let (state, now) = (&*self.state, self.time());
        let started = state.status().has_attempt().then_some(Timestamp(state.core.started_time));
        let observation = Observation::AttemptEnded {
            activity: names(state),
            end,
            ran: started.map(|started| now.since(started)),
            closed_after: closes.then(|| now.since(state.first_dispatch_time())),
        };
        self.effect(Effect::Observe(observation));
    }
}

pub(super) fn scheduled(state: &State) -> Effect {
    Effect::Observe(Observation::ActivityScheduled(names(state)))
}

fn names(state: &State) -> ActivityNames {
    ActivityNames {
        workflow_type: None,
        activity_type: state.activity_type().into(),
        task_queue: state.task_queue().into(),
    }
}
