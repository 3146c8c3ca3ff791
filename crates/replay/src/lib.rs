//! **replay finds the runs that new workflow code would break.** It gives their histories to the user's own worker, through a
//! stand-in for the server (docs/internals/replay.md).
//!
//! May use `client` for the public API, `sdk-failures` and `base`. Nothing of the server.
//!
//! - `check`: the order of all work. `source`: where histories come from. `worker`: the user's process.
//! - `path` and `sample`: which runs are replayed. `stand_in`: the calls of the worker.
//! - `examiner`: the checks of one run. `judge`: those of its history. `signals` and `activities`: what it waits for.
//! - `scan`: the runs of a task queue. `code_search`: the place of a change in the source files.
//! - `history`, `step`, `probe`, `sentinel`, `answer`, `sdk`, `obstacle`, `gaps` and `report` are pure.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

mod activities;
mod answer;
mod check;
mod code_search;
mod error;
mod examiner;
mod gaps;
mod history;
mod judge;
mod obstacle;
mod options;
mod path;
mod probe;
mod report;
mod sample;
mod scan;
mod sdk;
mod sentinel;
mod signals;
mod source;
mod stand_in;
mod step;
#[cfg(test)]
mod tests;
mod worker;

use proto::temporal::api::workflowservice::v1 as api;

pub use self::check::check;
pub use self::error::Error;
pub use self::options::{Options, Progress};
pub use self::report::{Effect, Finding, Outcome, Report};
pub use self::source::{Files, Selection, Server, Source};
pub use self::worker::Program;
