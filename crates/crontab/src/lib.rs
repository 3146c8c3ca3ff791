//! **crontab runs the commands of a crontab** (docs/internals/crontabs.md). It is a client: each line is a schedule that adds a job,
//! and this crate is the worker of these jobs. Commands and variables never leave the machine.
//!
//! May use `client` and `due-times`. Nothing of the server.
//!
//! - `source` reads the file, `watcher` notices its edits, and `syntax` turns it into lines. `check` describes them.
//! - `shell` looks into their commands, for names and for the warnings of `advice`. `environment` has their variables.
//! - `sync` keeps the schedules equal to the lines. `runner` takes their jobs. `service` does all of it until a stop.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used))]

mod advice;
mod check;
mod digest;
mod environment;
mod error;
mod line;
mod mode;
mod name;
#[cfg_attr(windows, path = "runner/unsupported.rs")]
pub mod runner;
mod server;
mod service;
mod shell;
mod source;
mod sync;
mod syntax;
mod watcher;
mod zone;

pub use self::check::{Report, check};
pub use self::error::Error;
pub use self::mode::Mode;
pub use self::server::Server;
pub use self::service::{Control, Service};
pub use self::source::Source;
pub use self::sync::{parse_name, retire};
