//! Which worker gets a task: [`deployment`] chooses its version, and [`matching`] pairs it with a poller.
//!
//! May use `values`.

pub mod deployment;
pub mod matching;
