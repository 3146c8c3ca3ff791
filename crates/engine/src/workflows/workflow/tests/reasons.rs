//! A refusal is right only if its reason is true. This checks each answer against what the world has seen, and not against the flags
//! by which the machine decides.

use std::collections::BTreeSet;

use proto::temporal::api::history::v1::history_event::Attributes;

use super::world::{Broken, Run};
use crate::machine::{Effect, Message, MessageAnswer, Reply, UpdateNews, UpdateStage};
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::workflow::input::Input;
use crate::workflows::workflow::{State, cut_off};

/// Where a run is in the retry of a close that buffered events have prevented.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Retry {
    #[default]
    None,
    Due,
    /// A worker has had its task since this time.
    Started(Timestamp),
}

impl Retry {
    /// After a step with this answer.
    pub(super) fn after(self, state: &State, answer: Result<&Reply, &Rejection>) -> Self {
        let started = state.started_workflow_task().map(|(_, started)| started.time);
        let brings_task = matches!(answer, Ok(Reply::WorkflowTaskCompleted(_)));
        match (self, started) {
            _ if is_refused_close(answer) => Self::Due,
            (Self::Due, Some(since)) => Self::Started(since),
            (Self::Started(since), _) if started != Some(since) || brings_task => Self::None,
            _ => self,
        }
    }
}

fn is_refused_close(answer: Result<&Reply, &Rejection>) -> bool {
    answer.is_err_and(|rejection| *rejection == Rejection::invalid("UnhandledCommand"))
}

/// What must be true before an input for each refusal of it.
pub(super) struct Excuses {
    is_closed: bool,
    is_closing: bool,
    /// For a signal between workflows.
    signal: Option<SignalExcuses>,
}

struct SignalExcuses {
    is_for_another: bool,
    is_beyond_limit: bool,
    has_overtaken: bool,
}

impl Excuses {
    pub(super) fn of(run: &Run, input: &Input, limits: &Limits) -> Self {
        let state = &run.state;
        let signal = match input {
            Input::Message(Message::Signal(signal)) => Some(signal),
            _ => None,
        };
        let is_signal = |it: &Option<Attributes>| {
            matches!(it, Some(Attributes::WorkflowExecutionSignaledEventAttributes(_)))
        };
        let events = || run.audit.history.iter().chain(state.buffered_events());
        let signal = signal.map(|signal| SignalExcuses {
            is_for_another: signal.from.to_child.is_some()
                || signal.from.execution.run_id == state.run_id.to_string(),
            is_beyond_limit: events().filter(|event| is_signal(&event.attributes)).count() as i64
                >= limits.signals_per_execution_max,
            has_overtaken: signal.follows.is_some(),
        });
        Self {
            is_closed: !state.is_open(),
            is_closing: matches!(run.retry, Retry::Started(_)),
            signal,
        }
    }

    /// `after` is the state after the input.
    pub(super) fn check(
        &self,
        answer: Result<&Reply, &Rejection>,
        after: &State,
    ) -> Result<(), Broken> {
        let is_true = match (answer, &self.signal) {
            (Err(Rejection::AlreadyCompleted), _) => self.is_closed,
            (Err(Rejection::BusyWorkflow(_)), _) => self.is_closing,
            (Ok(Reply::MessageAnswer(answer)), Some(signal)) => match answer {
                MessageAnswer::Taken(()) => true,
                MessageAnswer::NotFound(()) => self.is_closed || signal.is_for_another,
                MessageAnswer::SignalLimit(()) => signal.is_beyond_limit,
                // A full history terminates the run.
                MessageAnswer::TooEarly(()) => {
                    self.is_closing || signal.has_overtaken || !after.is_open()
                }
                _ => false,
            },
            // Its worker takes 0 for a task that was kept.
            (Ok(Reply::WorkflowTaskCompleted(reply)), _) => {
                reply.reset_history_event_id > 0 || after.core.previous_started_event_id > 0
            }
            _ => true,
        };
        if is_true { Ok(()) } else { Err(format!("the answer {answer:?} is not true")) }
    }
}

/// No update gets a final error because of a passing state: a refused close, a reset, or the next run of its chain.
pub(super) fn check_updates(
    state: &State,
    answer: Result<&Reply, &Rejection>,
    news: &[UpdateNews],
) -> Result<(), Broken> {
    let is_reset = state.core.ended_by_reset;
    let goes_on = is_reset || state.successor_run_id().is_some();
    let is_false = |news: &&UpdateNews| match &news.stage {
        UpdateStage::Aborted(why) => is_refused_close(answer) || goes_on && !why.is_transient(),
        stage => is_reset && *stage == cut_off(),
    };
    news.iter().find(is_false).map_or(Ok(()), |news| Err(format!("{news:?} is not true")))
}

/// The first runs of the chains that a schedule has asked to cancel, and that have not ended since.
#[derive(Clone, Default)]
pub(super) struct CanceledChains(BTreeSet<String>);

impl CanceledChains {
    pub(super) fn note_request(&mut self, before: &State, input: &Input) {
        if let Input::Message(Message::StopAction(wish)) = input
            && before.is_open()
            && before.core.start.watcher.is_some()
            && wish.first_execution_run_id == before.first_execution_run_id()
        {
            self.0.insert(wish.first_execution_run_id.clone());
        }
    }

    pub(super) fn note_end(&mut self, after: &State, effects: &[Effect]) {
        let has_closed = effects.iter().any(|effect| matches!(effect, Effect::WithdrawAll));
        if has_closed && !after.core.ended_by_reset && after.successor_run_id().is_none() {
            self.0.remove(after.first_execution_run_id());
        }
    }

    /// A new run of such a chain has the request.
    pub(super) fn check(&self, run: &Run) -> Result<(), Broken> {
        if self.0.contains(run.state.first_execution_run_id()) && !run.state.core.cancel_requested {
            return Err(format!("{} does not know that its schedule has canceled it", run.label));
        }
        Ok(())
    }
}
