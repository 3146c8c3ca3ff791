//! **crash kills the real server**, fills its disk, sends it invalid requests, and checks that it loses no acknowledged
//! work.
//!
//! May depend on: everything. No other crate may depend on it.
//!
//! - [`process`]: starts, stops and kills a server process, and limits its disk space.
//! - [`kill_loop`]: kills the server many times under load. `steadfast-crash` is its command line.
//! - [`power`]: turns a kill into a power failure, which loses writes that were not synced.
//! - [`preload`]: compiles the libraries that watch or disturb the system calls of a server.
//! - [`stored_data`]: checks a database that no server has open.
//! - `tests/`: a short crash run, which every change must pass, and tests of failures: used ports, locked and damaged
//!   files, a full disk, malformed requests, workflows that always fail.
//!
//! Absent on purpose: the official SDKs, which `samples` and `tests/sdk` use, and timing, which the load generator
//! measures.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod error;
pub mod kill_loop;
pub mod power;
pub mod preload;
pub mod process;
pub mod stored_data;

pub use error::Error;
