//! Finds out whether the code would still take a buffered signal: a breadth-first search of what a run can do next.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use proto::temporal::api::enums::v1::CommandType;
use sdk_failures::said;

use super::handlers::Handlers;
use super::stimulus::{self, Stimulus};
use super::{Signal, Signals};
use crate::error::Result;
use crate::history::Run;
use crate::probe::Probe;

/// Each costs a few probes.
const STATES_MAX: usize = 64;
const COMMANDS_MAX: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outlook {
    Taken,
    /// The search was complete, and the run has ended without the signal.
    Never,
    Unknown,
}

enum State {
    Takes,
    Waits(Arc<Run>, Handlers),
    Completes,
    /// The code has failed at a made-up event, or has issued a command whose event cannot be made up.
    Unknown,
}

impl Signals<'_> {
    pub(super) async fn look_ahead(&self, run: &Run, signal: &Signal) -> Result<Outlook> {
        let mut seen = BTreeSet::new();
        let mut queue = VecDeque::from([(BTreeSet::new(), vec![run.clone()])]);
        let mut completes = false;
        let mut is_complete = true;
        while let Some((past, forms)) = queue.pop_front() {
            let (run, handlers) = match self.state_of(forms, signal).await? {
                State::Takes => return Ok(Outlook::Taken),
                State::Waits(run, handlers) => (run, handlers),
                State::Completes => {
                    completes = true;
                    continue;
                }
                State::Unknown => {
                    is_complete = false;
                    continue;
                }
            };
            is_complete &= !handlers.has_updates;
            for stimulus in Stimulus::all(&run, &handlers.signals) {
                let mut next = past.clone();
                is_complete &= seen.len() < STATES_MAX;
                if next.insert(stimulus.clone())
                    && seen.len() < STATES_MAX
                    && seen.insert(next.clone())
                {
                    queue.push_back((next, stimulus.apply(&run, signal.input.as_ref())));
                }
            }
        }
        Ok(if completes && is_complete { Outlook::Never } else { Outlook::Unknown })
    }

    /// The state after the first form of a stimulus that the code accepts.
    async fn state_of(&self, forms: Vec<Run>, signal: &Signal) -> Result<State> {
        for run in forms.into_iter().map(Arc::new) {
            let Some(handlers) = self.handlers(&run).await? else { continue };
            if handlers.take(&signal.name) || self.decodes(&run, &signal.name).await? {
                return Ok(State::Takes);
            }
            return self.record_commands(run, handlers).await;
        }
        Ok(State::Unknown)
    }

    /// A probe reveals one new command at a time.
    async fn record_commands(&self, run: Arc<Run>, handlers: Handlers) -> Result<State> {
        if self.judge.may_run_local_activities() {
            return Ok(State::Unknown);
        }
        let form = self.judge.queue.sdk.form;
        let mut run = Arc::new(Probe::with_completed_task(&run, form));
        for _ in 0..COMMANDS_MAX {
            let length = run.events.len();
            let answer = self.judge.ask(&run, length).await?;
            let fails = answer.fault.is_some_and(|fault| !fault.says(said::is_extra_command));
            let Some(next) = answer.next.filter(|_| !fails) else { break };
            let Some(step) = next.first() else { return Ok(State::Waits(run, handlers)) };
            if step.kind == CommandType::CompleteWorkflowExecution {
                return Ok(State::Completes);
            }
            let (step, id) = self.judge.identify(&run, length, step).await?;
            let Some(event) = stimulus::event_of(&run, step, id.or(answer.next_id), form) else {
                break;
            };
            run = Arc::new(run.extended(vec![event]));
        }
        Ok(State::Unknown)
    }
}
