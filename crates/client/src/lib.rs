//! **client calls a server of Temporal's API** over raw gRPC, or over a [`Transport`] of its user. It repeats no change and hides
//! no error. The command line, the web UI, the MCP tools, the crontab, the load generator and the crash tests use it.
//!
//! May use `proto` for the messages, and `tls-trust`. Nothing of the server.
//!
//! - [`call`]: a connection. [`tls`]: how it is encrypted.
//! - [`typed`]: typed calls over any transport. [`jobs`]: the reads and changes of job queues, on top of them.
//! - [`parts`]: parts of many requests: task queues, executions, commands.
//! - [`payload`]: values as JSON. [`update`]: a worker's answers to updates.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod call;
pub mod jobs;
pub mod parts;
pub mod payload;
pub mod tls;
pub mod typed;
pub mod update;

pub use call::{ApiKey, Client, ConnectOptions, Method, detail, is_answer};
pub use jobs::{JobCaller, JobQueue};
pub use typed::{BoxFuture, Caller, Transport};
