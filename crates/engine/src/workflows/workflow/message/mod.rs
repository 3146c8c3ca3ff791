//! What a message from another execution does, and the answers to this execution's own messages
//! (docs/internals/architecture.md#invariants, docs/reference/behaviour.md#other-workflows).

mod action;
mod answered;
mod child_closed;
mod received;

pub(crate) use answered::answered;
pub(crate) use received::received;
