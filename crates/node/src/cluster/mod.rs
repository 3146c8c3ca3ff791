//! Reports on the cluster: its [`state`], the [`events`] that led to it, its [`sites`], and its [`problems`].
//!
//! May use `peers` and the store. It changes no ownership: the crate `steadfast` does that.

pub mod events;
mod problem;
pub mod problems;
pub mod sites;
pub mod state;
