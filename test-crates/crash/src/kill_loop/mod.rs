//! Kills the server many times under load, and then checks that no acknowledged work is lost or repeated.
//!
//! - [`killer`]: the whole run. [`chaos`]: the same with a cluster, and more kinds of faults, or with two sites.
//! - [`load`]: plays the crate `workloads` in a [`world`] of real processes, and adds [`schedules`].
//! - [`context`]: what all tasks share. [`summary`]: what they have found.

pub mod chaos;
mod context;
mod killer;
mod load;
mod schedules;
mod summary;
mod world;

pub use context::Options;
pub use killer::run;
pub use summary::Report;
