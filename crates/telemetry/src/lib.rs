//! What the server tells operators about its work: the [`audit`] log, [`metrics`] and [`traces`]. A [`call_context`] carries the audit
//! entry and the trace of a call.
//!
//! May use `net` and all below it. It knows no shard.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod audit;
pub mod call_context;
pub mod metrics;
pub mod traces;

/// Generated from the schemas in `proto/`.
#[allow(clippy::all, rustdoc::all, unreachable_pub)]
mod schemas {
    include!(concat!(env!("OUT_DIR"), "/formats.rs"));
    pub use self::steadfast::*;
}
