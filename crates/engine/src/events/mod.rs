//! The machines behind Inngest's API.
//!
//! - [`event_bus`]: events, and the flow control of functions and limit rules.
//! - [`function_run`]: one run of a function with steps. [`functions`]: their settings, events and expressions.
//!
//! May use `owned_rows`, `machine` and all below them.

pub mod event_bus;
pub mod function_run;
pub mod functions;
