//! The RPCs by which workers report on themselves, and those that return the reports.
//!
//! May use the node, `access`, and what the RPCs share.

mod filter;
pub(crate) mod list_workers;
pub(crate) mod record_worker_heartbeat;
pub(crate) mod shutdown_worker;
