//! Calls that wait for both an execution and a worker: a [`poll`] takes a task from matching and claims it from its execution, and a
//! [`query`] or an [`update`] waits for a worker's answer. [`dispatch`] traces the way of a task, and [`cache_miss`] finds one
//! that waits for a large history.
//!
//! May use all other parts of the node.

pub(crate) mod cache_miss;
pub(crate) mod dispatch;
mod peek;
pub mod poll;
pub(crate) mod poll_nexus;
pub mod query;
pub mod update;
