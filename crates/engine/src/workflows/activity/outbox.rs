//! The content of completion callbacks, and the messages to other executions.

use proto::temporal::api::common::v1::callback::{Nexus, Variant};
use proto::temporal::api::common::v1::link::{Activity, Variant as LinkVariant};
use proto::temporal::api::common::v1::{Callback as Wire, Link};
use proto::temporal::api::failure::v1::Failure;

use super::state::{Callback, Phase, State, Status};
use crate::machine::{AddressedMessage, Effect, ExecutionState, NexusCompletion, NexusOutcome};
use crate::workflows::nexus::callback::{
    CallbackToken, SYSTEM_URL, TOKEN_HEADER, completion_for, message_to,
};
use crate::workflows::nexus::failure::handler_failure;

impl Callback {
    /// A callback that waits for the end of the activity.
    pub(super) fn new(callback: &Wire, request_id: &str, time: i64) -> Self {
        Self {
            callback: Some(callback.clone()),
            request_id: request_id.to_owned(),
            registration_time: time,
            phase: Phase::Standby as i32,
            ..Self::default()
        }
    }

    /// The address and the headers.
    pub(crate) fn nexus(&self) -> Option<&Nexus> {
        match self.callback.as_ref()?.variant.as_ref()? {
            Variant::Nexus(nexus) => Some(nexus),
            Variant::Internal(_) | Variant::NexusHandler(_) => None,
        }
    }

    fn is_internal(&self) -> bool {
        self.nexus().is_some_and(|nexus| nexus.url == SYSTEM_URL)
    }

    /// Whether it goes to another execution of this server, which has not answered yet.
    pub(super) fn is_message(&self) -> bool {
        self.phase() == Phase::Pending && self.is_internal()
    }

    /// Whether it goes to an external address, which has not accepted it yet.
    pub(super) fn is_to_be_called(&self) -> bool {
        self.phase() == Phase::Pending && !self.is_internal()
    }

    /// The activity has ended, so the callback must be delivered. A callback to this server fails at once if its token
    /// is invalid.
    pub(super) fn release(&mut self, time: i64) {
        let token = self.nexus().and_then(|nexus| nexus.header.get(TOKEN_HEADER));
        let known = token.is_some_and(|text| CallbackToken::decode_header(text).is_some());
        if self.is_internal() && !known {
            let failure = handler_failure("BAD_REQUEST", "invalid callback token");
            self.attempted(Phase::Failed, time, 0, Some(failure));
        } else {
            self.phase = Phase::Pending as i32;
            self.due = time;
        }
    }

    /// An attempt to deliver it has ended.
    pub(super) fn attempted(&mut self, phase: Phase, at: i64, due: i64, failure: Option<Failure>) {
        self.attempt += 1;
        self.phase = phase as i32;
        self.last_complete_time = at;
        self.last_failure = failure;
        self.due = due;
    }
}

/// The messages to other executions that are not answered yet.
pub(super) fn messages(state: &State) -> Vec<Effect> {
    let callbacks = (0..).zip(&state.core.callbacks);
    callbacks.filter_map(|(seq, _)| message(state, seq)).map(Effect::Send).collect()
}

/// The message with this number. The number is the position of its callback.
pub(super) fn message(state: &State, seq: u64) -> Option<AddressedMessage> {
    let callback = state.core.callbacks.get(usize::try_from(seq).ok()?)?;
    let nexus = callback.nexus().filter(|_| callback.is_message())?;
    message_to(nexus, seq, completion(state, nexus)?)
}

/// The outcome for the receiver of a callback. `None` while the activity is open.
pub(super) fn completion(state: &State, nexus: &Nexus) -> Option<NexusCompletion> {
    let core = &state.core;
    let failure = || core.failure.clone().unwrap_or_default();
    let outcome = match state.status() {
        Status::Completed => {
            let payloads = core.result.as_ref().map(|result| &result.payloads);
            NexusOutcome::Succeeded(payloads.and_then(|payloads| payloads.first().cloned()))
        }
        Status::Canceled => NexusOutcome::Canceled(failure()),
        Status::Failed | Status::Terminated | Status::TimedOut => NexusOutcome::Failed(failure()),
        _ => return None,
    };
    let link = Activity {
        namespace: core.namespace.clone(),
        activity_id: state.activity_id.to_string(),
        run_id: state.run_id.to_string(),
    };
    Some(NexusCompletion {
        start_time: Some(core.schedule_time),
        close_time: state.close_time().map(|at| at.0),
        links: vec![Link { variant: Some(LinkVariant::Activity(link)) }],
        ..completion_for(nexus, outcome)
    })
}
