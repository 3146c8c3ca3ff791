//! **client calls a server of Temporal's API** over raw gRPC. It repeats no change and hides no error. The
//! server's command line, the load generator and the crash tests use it.
//!
//! May depend on: `proto` for the messages, and public crates. Nothing of the server.
//!
//! - [`call`]: a connection. [`tls`]: how it is encrypted.
//! - [`parts`]: parts of many requests: task queues, executions, commands.
//! - [`payload`]: values as JSON. [`update`]: a worker's answers to updates.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod call;
pub mod parts;
pub mod payload;
pub mod tls;
pub mod update;

pub use call::{ApiKey, Client, ConnectOptions, Method, detail, is_answer};
