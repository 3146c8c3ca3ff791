//! Puts the other crates together into a [`Server`], and sends its [`alerts`]. The crate `steadfast` runs it, and lets other
//! programs embed it.
//!
//! - `options`, [`dynamic_config`]: how to run it. `start`: its parts, in the order in which it needs them. `server`: start and stop.
//! - `peer_requests`: passes the requests of other nodes on. [`cold_store`]: connects the buckets with the node.
//! - `drainage`: watches the versions that drain. `hand_over`: drains a whole site.
//!
//! May use `http-port`, `transfer` and all below them. It knows no rule of an execution, and no command.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used))]

pub mod alerts;
pub mod cold_store;
mod drainage;
pub mod dynamic_config;
mod hand_over;
mod options;
mod peer_requests;
mod server;
mod start;

/// Generated from the schemas in `proto/`.
#[allow(clippy::all, rustdoc::all, unreachable_pub)]
mod schemas {
    include!(concat!(env!("OUT_DIR"), "/formats.rs"));
    pub use self::steadfast::*;
}

pub use self::options::{ClusterOptions, CodecOptions, Extras, Options, Ports, StartError};
pub use self::server::{Api, Server, program};
