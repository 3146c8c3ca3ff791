//! A pause makes a run *late*: each of its steps comes after the *nominal* time that it would have had. Its waits must still get the
//! events of that time (docs/reference/flow-control.md#after-a-pause).

use proto::steadfast::api::v1::function_step::Kind as StepKind;

use super::state::{ChangeKind, State, Step};
use crate::events::functions::when::When;
use crate::values::formats::function_run::FunctionStep;
use crate::values::formats::functions::Superseded;
use crate::values::time::Timestamp;

/// The time of the event that has ended a step.
fn awaited_event(step: &FunctionStep) -> Option<i64> {
    let ended = step.ended.as_ref().filter(|_| step.kind() == StepKind::WaitForEvent)?;
    (!ended.source_id.is_empty()).then_some(ended.time)
}

pub(super) fn supersede(step: &mut Step<'_>, mut news: Superseded) {
    let state = &*step.state;
    news.unmet_waits
        .retain(|id| state.open_step(id).is_some() && !state.stored.unmet_waits.contains(id));
    if news.nominal_cancel > state.start().nominal_cancel || !news.unmet_waits.is_empty() {
        step.change(ChangeKind::Superseded(news));
    }
}

impl State {
    pub(super) fn has_started_late(&self) -> bool {
        self.start().nominal_start > 0
    }

    /// When its first call was due.
    fn first_due(&self) -> i64 {
        self.stored.created.time.max(self.start().not_before())
    }

    /// How late the run is now, in nanoseconds.
    fn lateness(&self) -> i64 {
        self.lateness_since(self.first_due())
    }

    /// A run catches up while it waits for an event or a date, because no pause moves these.
    fn lateness_since(&self, began: i64) -> i64 {
        if !self.has_started_late() {
            return 0;
        }
        let at_first = began - self.start().nominal_start.max(self.start().not_before());
        let ended = self.stored.steps.values().filter(|step| step.ended.is_some());
        let after_steps = ended.filter_map(|step| {
            let fixed_end = awaited_event(step).or((step.date > 0).then_some(step.date))?;
            Some(step.begin_time - fixed_end)
        });
        after_steps.fold(at_first, i64::min).max(0)
    }

    /// A wait that begins now looks back to this time. No event reaches a run twice.
    pub(super) fn nominal_waits_since(&self) -> i64 {
        if let since @ 1.. = self.start().waits_since {
            let own = self.stored.steps.values().filter(|step| !step.is_kept);
            return own.filter_map(awaited_event).fold(since, i64::max).min(self.waits_since());
        }
        let awaited = self.stored.steps.values().filter_map(awaited_event);
        let triggers = self.start().events.iter().map(|event| event.time);
        let nominal = awaited.chain(triggers).fold(self.waits_since() - self.lateness(), i64::max);
        nominal.min(self.waits_since())
    }

    /// For a wait that begins now: the time between its nominal timeout and its real beginning.
    pub(super) fn gap(&self, timeout: Option<When>, now: Timestamp) -> Option<(i64, i64)> {
        let lateness = Some(self.lateness()).filter(|lateness| *lateness > 0)?;
        let nominal_timeout = timeout?.from(Timestamp(now.0 - lateness));
        Some((nominal_timeout.0, self.waits_since().max(self.first_due())))
    }

    /// 0 unless a late run has closed. The wait for its first call does not count, because a resume starts many runs at once.
    pub(super) fn nominal_end(&self) -> i64 {
        let Some(closed) = self.stored.closed.as_ref().filter(|_| self.has_started_late()) else {
            return 0;
        };
        let first_call = self.started().map_or(closed.time, |time| time.0);
        // The bus compares this with its own times, and its clock may be ahead by more than the run is late.
        let after_work = self.start().nominal_start + (closed.time - first_call).max(0);
        let awaited = self.stored.steps.values().filter_map(awaited_event);
        awaited.fold(after_work, i64::max).max(closed.time - self.lateness_since(first_call))
    }

    /// When the run has had as much time as the next event of its singleton would have left it.
    pub(super) fn superseded_at(&self) -> Option<Timestamp> {
        let nominal = Some(self.start().nominal_cancel).filter(|time| *time > 0)?;
        if nominal < self.start().not_before() {
            return Some(Timestamp(nominal));
        }
        let due = nominal + self.lateness_since(self.started()?.0);
        // If it would only sleep or wait until then, it ends at once. So its successors catch up.
        let lasts = |step: &FunctionStep| match step.kind() {
            StepKind::Sleep => step.due > due || step.date > nominal,
            _ => self.stored.unmet_waits.contains(&step.id) && !(1..=due).contains(&step.due),
        };
        let is_idle = self.stored.calls.is_empty() && self.open_steps().all(lasts);
        Some(Timestamp(if is_idle { nominal } else { due }))
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::values::formats::function_run::{StepEnded, Stored};

    /// By the clock of the bus, it was due at 1000. By its own, it has run for 30.
    fn late_run(first_call: i64) -> State {
        let mut run = State::of("run".into(), Uuid::nil(), Stored::default());
        run.stored.created.start.nominal_start = 1000;
        run.stored.started = first_call;
        run.stored.closed.get_or_insert_default().time = first_call + 30;
        run
    }

    #[test]
    fn a_late_run_lasts_equally_long_by_any_clock() {
        for first_call in [100, 990, 1000, 5000] {
            assert_eq!(late_run(first_call).nominal_end(), 1030, "{first_call}");
        }
    }

    #[test]
    fn a_late_run_never_ends_before_an_event_that_it_has_awaited() {
        for (first_call, expected) in [(100, 1200), (1100, 1200), (5000, 1220)] {
            let mut run = late_run(first_call);
            let ended =
                StepEnded { source_id: "event".to_owned(), time: 1200, ..StepEnded::default() };
            let wait = FunctionStep {
                kind: StepKind::WaitForEvent.into(),
                begin_time: first_call + 10,
                ended: Some(ended),
                ..FunctionStep::default()
            };
            run.stored.steps.insert("wait".to_owned(), wait);
            assert_eq!(run.nominal_end(), expected, "{first_call}");
        }
    }
}
