//! One step of a machine without a history. Each change is applied at once, so that the next rule sees it. All checks
//! of a rule come before its first change, so a refused step has nothing to undo.

use bytes::Bytes;
use prost::Message;

use super::journal::{Journaled, Record};
use super::{Effect, Reply};
use crate::Env;
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// The rules of a kind without a history.
pub(crate) trait Machine: Journaled {
    /// The inputs of an existing execution, one for each verb.
    type Input;

    /// What limits the computing time of a step; `()` for nothing.
    type Budget: Default;

    /// The number of the status in lists. A step that changes it writes the index row.
    fn shown_status(&self) -> i32;

    /// The time of the records. Only schedules have their own time.
    fn own_time(&self, now: &Now) -> Timestamp {
        now.time
    }

    /// Takes an input.
    ///
    /// # Errors
    /// A rule refuses the input. Nothing was recorded.
    fn take(step: &mut Step<'_, Self>, input: Self::Input) -> Result<Reply, Rejection>;
}

/// The result of a step. The state already contains it.
#[derive(Debug)]
pub(crate) struct Transition {
    /// The encoded record, which must become durable. `None` if the step changed nothing durable.
    pub(crate) record: Option<Bytes>,
    /// For the caller, when the record is durable.
    pub(crate) reply: Reply,
    /// To carry out in this order, when the record is durable.
    pub(crate) effects: Vec<Effect>,
    /// Whether the index row must be written.
    pub(crate) row_changed: bool,
}

pub(crate) struct Step<'a, S: Machine> {
    pub(crate) state: &'a mut S,
    pub(crate) now: &'a mut Now,
    pub(crate) env: Env<'a>,
    pub(crate) budget: S::Budget,
    time: Timestamp,
    /// Set by a rule that changes the index row but not the status.
    pub(crate) row_changed: bool,
    effects: Vec<Effect>,
    changes: Vec<S::Change>,
    status_before: i32,
}

/// Takes one step.
///
/// # Errors
/// A rule refuses the input. The state has not changed.
pub(crate) fn handle<S: Machine>(
    state: &mut S,
    input: S::Input,
    now: &mut Now,
    env: Env<'_>,
) -> Result<Transition, Rejection> {
    let mut step = Step::begin(state, now, env);
    match S::take(&mut step, input) {
        Ok(reply) => Ok(step.done(reply)),
        Err(rejection) => {
            assert!(step.is_untouched(), "a rejected step recorded something");
            Err(rejection)
        }
    }
}

impl<'a, S: Machine> Step<'a, S> {
    pub(crate) fn begin(state: &'a mut S, now: &'a mut Now, env: Env<'a>) -> Self {
        Self {
            status_before: state.shown_status(),
            time: state.own_time(now),
            budget: S::Budget::default(),
            state,
            now,
            env,
            row_changed: false,
            effects: Vec::new(),
            changes: Vec::new(),
        }
    }

    pub(crate) fn time(&self) -> Timestamp {
        self.time
    }

    /// Whether nothing is recorded yet.
    pub(crate) fn is_untouched(&self) -> bool {
        self.changes.is_empty()
    }

    /// What is recorded so far.
    pub(crate) fn changes(&self) -> &[S::Change] {
        &self.changes
    }

    pub(crate) fn change(&mut self, change: impl Into<S::Change>) {
        let change = change.into();
        assert!(self.state.admits(&change), "{} cannot take {}", self.state.id(), name_of(&change));
        self.state.apply(&change, self.time);
        self.changes.push(change);
    }

    pub(crate) fn effect(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    /// Ends the first step of a new execution.
    pub(crate) fn into_record(self) -> (Bytes, Vec<Effect>) {
        (encode_record(self.state, self.changes, self.time), self.effects)
    }

    pub(crate) fn done(self, reply: Reply) -> Transition {
        let record =
            (!self.changes.is_empty()).then(|| encode_record(self.state, self.changes, self.time));
        Transition {
            record,
            reply,
            effects: self.effects,
            row_changed: self.row_changed || self.status_before != self.state.shown_status(),
        }
    }
}

/// The variant of a change or an event, for a failed assertion. It has no value, so that no payload reaches the log.
pub(crate) fn name_of(change: &impl std::fmt::Debug) -> String {
    let text = format!("{change:?}");
    let variant = text.strip_prefix("Change { kind: Some(").unwrap_or(&text);
    variant.chars().take_while(char::is_ascii_alphanumeric).collect()
}

/// Encodes and counts the record of changes that the state already contains.
pub(crate) fn encode_record<S: Journaled>(
    state: &mut S,
    changes: Vec<S::Change>,
    time: Timestamp,
) -> Bytes {
    let record: Bytes = Record::new(changes, time.0).encode_to_vec().into();
    state.count(record.len());
    record
}
