//! Checks that must pass after every failure. They have no I/O.
//!
//! - [`history`]: checks the history of one run.
//! - [`linearizable`]: checks the answers to all calls to one workflow id against its histories.

pub mod history;
pub mod linearizable;
