//! Nexus: rules that workflows, the frontend and the HTTP side share.
//!
//! - [`endpoint`]: the rules for an endpoint.
//! - [`answer`]: what a worker's answer means.
//! - [`operation`]: an operation that a caller waits for. [`asking`]: the requests about it. `stored`: its form in
//!   snapshots.
//! - [`callback`]: the allowed addresses for completions, and the token that identifies the receiver.
//! - `delivery`: the results of attempts to deliver completions.
//! - [`failure`]: the failures of the Nexus protocol and of the API, and which of them are final.
//! - [`link`]: the two forms of a link.

pub mod answer;
pub mod asking;
pub mod callback;
pub(crate) mod delivery;
pub mod endpoint;
pub mod failure;
pub mod link;
pub mod operation;
pub(crate) mod stored;
