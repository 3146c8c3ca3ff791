//! A load generator for any server of Temporal's API.
//!
//! It speaks raw gRPC without an SDK, so that the server is the bottleneck and not the client. It starts and executes
//! workflows in one process, checks every result, and reports throughput, latency and the costs of the server's process
//! (CPU, memory, bytes written).
//!
//! May depend on: `proto` for the messages, `client` for raw calls, and public crates. It must not depend on the server
//! that it measures.
//!
//! - `scenario/`: one file for each kind of load; `scenario/floor/`: the cost of the same calls against a server that only
//!   commits.
//! - `script.rs`, `progress.rs`, `decide.rs`, `stats.rs`: code without I/O.
//! - `worker.rs`, `updates.rs`: the worker. `starter.rs`: the client that starts workflows.
//! - `connections.rs`, `api.rs`: calls to the server, for both.
//! - `usage.rs`, `meter.rs`, `report.rs`: measurement and report.

#![cfg_attr(test, allow(clippy::expect_used))]

mod api;
mod cli;
mod commands;
mod connections;
mod context;
mod decide;
mod error;
mod ledger;
mod meter;
mod progress;
mod report;
mod scenario;
mod script;
mod starter;
mod stats;
mod updates;
mod usage;
mod worker;

use std::io::Write;
use std::process::ExitCode;

use clap::Parser;

use crate::cli::Options;
use crate::error::Error;
use crate::report::Report;

/// Exit code 0: all results are right. 1: the run failed. 2: there were anomalies.
fn main() -> ExitCode {
    let options = Options::parse();
    let json = options.json;
    match run(options) {
        Ok(None) => ExitCode::SUCCESS,
        Ok(Some(report)) => {
            let text = if json { report.json() } else { report.text() };
            // If the reader has closed the pipe, the run has not failed.
            let _ = writeln!(std::io::stdout(), "{text}");
            if report.is_clean() { ExitCode::SUCCESS } else { ExitCode::from(2) }
        }
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "steadfast-loadgen: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: Options) -> Result<Option<Report>, Error> {
    if !cfg!(target_os = "linux") {
        return Err(Error::NeedsLinux);
    }
    // Two threads are enough to keep a server busy, and leave most of the CPU to it.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|source| Error::Io { what: "start the runtime", source })?;
    runtime.block_on(scenario::run(options))
}
