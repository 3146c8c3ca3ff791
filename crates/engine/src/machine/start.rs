//! Starts of executions without a history, and the id policies.

use bytes::Bytes;
use proto::temporal::api::enums::v1::{
    ActivityIdConflictPolicy as Conflict, ActivityIdReusePolicy as Reuse,
    NexusOperationIdConflictPolicy, NexusOperationIdReusePolicy,
};
use uuid::Uuid;

use super::journal::Journaled;
use super::step::{Transition, encode_record};
use super::{Attached, Effect};
use crate::values::earlier_starts::{self, EarlierStart};
use crate::values::time::Timestamp;

/// The result of a start. All of it is committed together.
#[derive(Debug)]
pub(crate) struct StartOutcome<S> {
    /// The step of the current run, if the start has attached something to it.
    pub(crate) current: Option<Transition>,
    pub(crate) new_run: Option<OpenedRun<S>>,
    pub(crate) reply: StartedRun,
}

/// A new run.
#[derive(Debug)]
pub struct OpenedRun<S> {
    /// With the first record applied.
    pub(crate) state: S,
    /// The first record, encoded.
    pub(crate) record: Bytes,
    /// To carry out when the record is durable.
    pub(crate) effects: Vec<Effect>,
}

/// The answer to a start.
#[derive(Clone, Copy, Debug)]
pub struct StartedRun {
    /// The new run, or the one that the start uses.
    pub run_id: Uuid,
    /// Whether this request has started the run.
    pub started: bool,
}

impl<S> StartOutcome<S> {
    /// The start uses an existing run.
    pub(crate) fn found(run_id: Uuid) -> Self {
        Self { current: None, new_run: None, reply: StartedRun { run_id, started: false } }
    }
}

impl<S: Journaled> StartOutcome<S> {
    /// The start opens a run. `state` was created from the change `created`.
    pub(crate) fn opened(
        mut state: S,
        created: impl Into<S::Change>,
        time: Timestamp,
        effects: impl FnOnce(&mut S) -> Vec<Effect>,
    ) -> Self {
        let record = encode_record(&mut state, vec![created.into()], time);
        let reply = StartedRun { run_id: state.run_id(), started: true };
        let effects = effects(&mut state);
        Self { current: None, new_run: Some(OpenedRun { state, record, effects }), reply }
    }
}

/// The current run of the id.
pub(crate) struct CurrentRun<'a> {
    pub(crate) run_id: Uuid,
    /// The id of the request that started it.
    pub(crate) request_id: &'a str,
    /// Later starts that used it.
    pub(crate) attached: &'a [Attached],
    pub(crate) start_time: Timestamp,
    /// The starts of the id before this one.
    pub(crate) earlier_starts: &'a [EarlierStart],
    pub(crate) is_open: bool,
    /// Whether it has succeeded.
    pub(crate) is_completed: bool,
}

/// What a start does with the current run of its id.
pub(crate) enum Admission {
    /// Open a new run in its place, which gets these earlier starts.
    Replace(Vec<EarlierStart>),
    /// The start is a repeat. It has started this run before.
    Repeat(Uuid),
    /// Use the current run, and perhaps attach something.
    Use,
    Refuse,
}

// All kinds have the same numbers for their policies.
const _: () = {
    assert!(Reuse::RejectDuplicate as i32 == NexusOperationIdReusePolicy::RejectDuplicate as i32);
    let failed_only = NexusOperationIdReusePolicy::AllowDuplicateFailedOnly as i32;
    assert!(Reuse::AllowDuplicateFailedOnly as i32 == failed_only);
    assert!(Conflict::UseExisting as i32 == NexusOperationIdConflictPolicy::UseExisting as i32);
};

impl CurrentRun<'_> {
    /// Applies the id policies of a start. They are numbers, because each kind has its own types for them.
    pub(crate) fn admit(
        &self,
        request_id: &str,
        (reuse, conflict): (i32, i32),
        now: Timestamp,
    ) -> Admission {
        let mut attached = self.attached.iter();
        if self.request_id == request_id || attached.any(|start| start.request_id == request_id) {
            return Admission::Repeat(self.run_id);
        }
        let earlier = earlier_starts::find(self.earlier_starts, request_id, now);
        if let Some(run_id) = earlier.and_then(EarlierStart::run_id) {
            return Admission::Repeat(run_id);
        }
        if self.is_open {
            let uses = conflict == Conflict::UseExisting as i32;
            return if uses { Admission::Use } else { Admission::Refuse };
        }
        match Reuse::try_from(reuse) {
            Ok(Reuse::RejectDuplicate) => Admission::Refuse,
            Ok(Reuse::AllowDuplicateFailedOnly) if self.is_completed => Admission::Refuse,
            _ => {
                let own =
                    EarlierStart::of_single_run(self.request_id, self.run_id, self.start_time.0);
                Admission::Replace(earlier_starts::for_next(own, self.earlier_starts, now))
            }
        }
    }
}
