//! What a step of an operation can do, besides recording changes.

use super::record::{ChangeKind, Closed};
use super::state::State;
use crate::machine;
use crate::machine::{Effect, NexusCall, OutsideCall};

pub(super) type Step<'a> = machine::Step<'a, State>;

impl Step<'_> {
    pub(super) fn close(&mut self, closed: Closed) {
        self.change(ChangeKind::Closed(Box::new(closed)));
    }

    pub(super) fn call(&mut self, call: NexusCall) {
        self.effect(Effect::Call(OutsideCall::Nexus(Box::new(call))));
    }
}
