//! One run of some suites: it builds, runs them, and reports.

use std::path::Path;
use std::time::{Duration, Instant};

use super::environment::{self, Environment, shell};
use super::process::{LOGS, Process};
use super::report::{self, Outcome};
use super::server::Server;
use super::suite::{Kind, Suite};
use super::{needs, schedule};
use crate::step;

/// The caller holds the lock of the logs. If a suite has failed, the error is the summary.
pub(super) fn run(
    server: &Server,
    chosen: &[&Suite],
    arguments: &[&str],
    on_end: &mut dyn FnMut(&Outcome),
) -> Result<(), String> {
    let (suites, skipped): (Vec<_>, Vec<_>) =
        chosen.iter().copied().partition(|suite| needs::can_run_here(suite));

    let began = Instant::now();
    build(server, &suites)?;
    let build_time = began.elapsed();

    println!("== the output of each suite goes to {LOGS}");
    environment::write_stand_ins()?;
    let environment = Environment { server: server.path()?, arguments };
    let mut outcomes = schedule::run(&suites, &environment, on_end)?;
    outcomes.extend(skipped.iter().map(|suite| Outcome::needs_linux(suite.name)));
    let summary = report::summary(&outcomes, build_time, began.elapsed() - build_time);
    if outcomes.iter().any(|outcome| outcome.failure.is_some()) {
        return Err(summary);
    }
    println!("{summary}");
    Ok(())
}

/// Compiles what the suites run, and meanwhile installs their packages.
fn build(server: &Server, suites: &[&Suite]) -> Result<(), String> {
    let any_runs = |text| suites.iter().any(|suite| suite.command.contains(text));
    let install = || Process::start("prepare", shell("tests/prepare"), Path::new(LOGS));
    let installing = any_runs("tests/").then(install).transpose()?;
    if any_runs("cargo test") {
        step::run("build the Rust tests", shell("cargo test --workspace --no-run"))?;
    }
    if suites.iter().any(|suite| suite.kind != Kind::Background) {
        server.build()?;
    }
    let Some(installing) = installing else { return Ok(()) };
    println!("== install the packages for Python and Node.js");
    match installing.wait(Duration::MAX).failure {
        Some(why) => Err(format!("cannot install the packages of the tests: {why}")),
        None => Ok(()),
    }
}
