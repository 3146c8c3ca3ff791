//! **workloads has the clients, the workers and the checks of the tests with faults.** `sim` plays them against a simulated cluster,
//! and `crash` against real processes (docs/internals/simulation.md#the-workload).
//!
//! May depend on: `client`, `engine` and `proto`. Only `sim` and `crash` may depend on it.
//!
//! - [`world`]: calls, time and chance, which each of the two provides.
//! - [`workflows`]: workflows, and the features around them. [`scenarios`]: jobs, functions, limit rules, streams and large payloads.
//! - [`check`]: checks of histories. [`api`]: builds requests. [`random`]: numbers from a seed.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod api;
pub mod check;
pub mod random;
pub mod scenarios;
pub mod workflows;
pub mod world;
