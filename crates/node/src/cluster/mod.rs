//! Reports on the cluster: its [`state`], the [`events`] that led to it, and its [`problems`].
//!
//! May use `peers` and the store. It changes no ownership: the crate `steadfast` does that.

pub mod events;
pub mod problems;
pub mod state;
