//! Checks that must pass after every failure.
//!
//! - [`history`]: checks the history of one run, without I/O.
//! - [`linearizable`]: checks the answers to all calls to one workflow id against its histories, without I/O.
//! - [`mod@file`]: checks a database file that no server has open.

pub mod file;
pub mod history;
pub mod linearizable;
