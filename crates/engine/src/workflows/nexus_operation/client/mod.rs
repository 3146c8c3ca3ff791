//! Requests of clients.

pub(super) mod delete;
pub(super) mod request_cancel;
pub(super) mod terminate;
