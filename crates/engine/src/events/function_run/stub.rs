//! What the rules read of a closed function run (docs/internals/engine.md#stubs), unless an input
//! [needs its journal](super::Input::needs_journal).

use std::sync::Arc;

use super::state::State;
use crate::values::formats::function_run::{Closed, Created, Stored};

impl State {
    pub(crate) fn stub(&self) -> Self {
        let whole = &self.stored;
        let bare = |it: &Closed| Closed { output: Default::default(), ..it.clone() };
        let namespace_id = whole.created.namespace_id.clone();
        let stored = Stored {
            created: Created { namespace_id, ..Created::default() },
            seq: whole.seq,
            answered: whole.answered,
            closed: whole.closed.as_ref().map(bare),
            has_request_ended: whole.has_request_ended,
            ..Stored::default()
        };
        Self::of(Arc::clone(&self.id), self.run_id, stored)
    }
}
