//! Kills the server many times under load, and then checks that no acknowledged work is lost or repeated.
//!
//! - [`plan`], [`progress`], [`decide`]: what the workflows do, without I/O.
//! - [`clients`], [`workflow_worker`], [`activity_worker`]: the clients and workers.
//! - [`workloads`]: more load: updates, resets, batch operations, schedules, Nexus, standalone activities.
//! - [`scenarios`]: job queues, functions and limit rules.
//! - [`ledger`]: records what the server has acknowledged. [`verify`]: compares this with the data at the end.
//! - [`killer`]: the whole run. [`chaos`]: the same with a cluster, and more kinds of faults, or with two sites.

mod activity_worker;
pub mod chaos;
mod clients;
mod context;
mod decide;
mod killer;
mod ledger;
mod plan;
mod progress;
mod scenarios;
mod verify;
mod workflow_worker;
mod workloads;

pub use killer::{Options, Report, run};
