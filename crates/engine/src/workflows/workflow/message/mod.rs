//! What a message from another execution does, and the answers to this execution's own messages
//! (docs/architecture.md#invariants, docs/behaviour.md#other-workflows).

mod action;
mod answered;
mod child_closed;
mod received;

pub(crate) use answered::answered;
pub(crate) use received::received;
