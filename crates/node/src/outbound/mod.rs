//! Calls that executions make to other servers: [`nexus`] handlers, and the apps of [`functions`]. [`calls`] has the loop of both.
//! [`callback_tokens`] proves that this server gave out the token of a callback.
//!
//! May use `shard`, `matching`, `registry` and `peers`.

pub mod callback_tokens;
pub mod calls;
pub mod functions;
pub mod nexus;
