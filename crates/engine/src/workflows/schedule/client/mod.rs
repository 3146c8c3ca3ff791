//! Requests of clients.

pub(super) mod change;
pub(super) mod create;
pub(super) mod delete;
pub(super) mod patch;
pub(super) mod update;
