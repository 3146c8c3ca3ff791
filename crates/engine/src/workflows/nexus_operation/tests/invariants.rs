//! The invariants of operations, besides those of all kinds.

use proto::temporal::api::nexus::v1::request::Variant;

use crate::machine::{Effect, ExecutionState, NexusCall, OutsideCall};
use crate::tests::world::{Tested, World};
use crate::workflows::nexus::callback::{CallbackToken, TOKEN_HEADER};
use crate::workflows::nexus_operation::{Input, State, outcome};

/// The requests to the handler.
pub(super) fn calls(effects: &[Effect]) -> impl Iterator<Item = &NexusCall> {
    effects.iter().map(|effect| match effect {
        Effect::Call(OutsideCall::Nexus(call)) => &**call,
        _ => panic!("a standalone operation has no use for {effect:?}"),
    })
}

impl Tested for State {
    const STUB: Option<fn(&Self) -> Self> = Some(Self::stub);

    fn deadline() -> Input {
        Input::Deadline
    }

    fn check(&self, world: &World<Self>, loaded: &Self) {
        assert_eq!(self.core.size, world.journal_size());
        for call in calls(&world.effects) {
            if let Some(Variant::StartOperation(start)) = &call.request.variant {
                let header = &start.callback_header[TOKEN_HEADER];
                let token = CallbackToken::decode_header(header).expect("a token");
                assert_eq!(token.run(), Some(self.run_id), "the result comes back here");
            }
        }
        let next = self.next_deadline();
        // Until the operation is started, a request is on its way, or will be sent.
        assert!(
            self.is_started() || self.is_under_way() || next.is_some(),
            "nobody asks for it: {self:#?}"
        );
        // After a restart, a request that was on its way is due at once.
        let forgotten = loaded.next_deadline();
        assert!(
            !self.is_under_way() || forgotten.is_some_and(|at| at <= world.now.time),
            "a request that a crash forgets is not made again"
        );
        assert_eq!(self.is_open(), self.core.close_time == 0);
        assert_eq!(outcome(self).is_none(), self.is_open());
        assert!(self.is_open() || (next.is_none() && !self.is_under_way()));
    }
}
