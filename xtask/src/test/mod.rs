//! `cargo xtask test`: checks what the chosen suites need, builds, runs them, and reports. `table` has the suites.

mod areas;
mod builds;
mod changed;
pub(crate) mod environment;
mod git;
pub(crate) mod listing;
pub(crate) mod needs;
mod output;
mod pattern;
mod process;
mod report;
mod schedule;
pub(crate) mod setup;
mod suite;
mod table;
#[cfg(test)]
mod table_tests;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::step;
use changed::Change;
use environment::{Environment, shell};
use git::Repository;
use process::{LOGS, Process};
use report::Outcome;
use suite::{Kind, Suite};

/// Where the program under test comes from.
enum Server {
    /// The debug build checks its invariants after every step.
    Debug,
    Optimised,
    Given(PathBuf),
}

impl Server {
    fn given(path: &Path) -> Result<Self, String> {
        path.canonicalize().map(Self::Given).map_err(|error| format!("{}: {error}", path.display()))
    }

    fn unless_given(self) -> Result<Self, String> {
        let given = std::env::var_os("STEADFAST_BINARY").filter(|path| !path.is_empty());
        let Some(path) = given else { return Ok(self) };
        Self::given(Path::new(&path)).map_err(|error| format!("STEADFAST_BINARY: {error}"))
    }

    fn path(&self) -> Result<PathBuf, String> {
        // Wherever cargo builds, this program lies in that folder, too.
        let xtask =
            std::env::current_exe().map_err(|error| format!("the path of xtask: {error}"))?;
        Ok(match self {
            Self::Debug => xtask.with_file_name("steadfast"),
            Self::Optimised => xtask.with_file_name("../release/steadfast"),
            Self::Given(path) => path.clone(),
        })
    }

    fn build(&self) -> Result<(), String> {
        let command = match self {
            // The Rust tests have this feature. Without it, cargo would compile most crates a second time.
            Self::Debug => "cargo build --workspace --bin steadfast --features tokio/test-util",
            Self::Optimised => "cargo build --release --bin steadfast",
            Self::Given(path) => {
                println!("== the server under test is {}, and is not built", path.display());
                return Ok(());
            }
        };
        step::run("build the server", shell(command))
    }
}

pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    run_on(&Server::Debug.unless_given()?, words, &[])
}

/// Runs the suites that depend on the files of a change.
pub(crate) fn changed(arguments: &[&str]) -> Result<(), String> {
    let (flags, bases): (Vec<&str>, Vec<&str>) =
        arguments.iter().partition(|it| it.starts_with('-'));
    if bases.len() > 1 || flags.iter().any(|flag| *flag != "--list") {
        return Err("usage: cargo xtask test changed [BASE] [--list]".to_owned());
    }
    let change = Change::read(&Repository::open(crate::root())?, bases.first().copied())?;
    crate::print(&change.explain())?;
    let suites = change.suites();
    if suites.is_empty() || flags.contains(&"--list") { Ok(()) } else { run(&suites) }
}

/// Builds the server that `tests/run` uses.
pub(crate) fn build_server() -> Result<(), String> {
    Server::Debug.build()
}

/// `options` are those of `bench/soak`.
pub(crate) fn soak(options: &[&str]) -> Result<(), String> {
    run_on(&Server::Optimised.unless_given()?, &["soak"], options)
}

/// What the program of a release must pass, after `cargo xtask dist` has packed it.
pub(crate) fn release(program: &str) -> Result<(), String> {
    run_on(&Server::given(Path::new(program))?, &["release"], &[])
}

fn run_on(server: &Server, words: &[&str], arguments: &[&str]) -> Result<(), String> {
    environment::enter_root()?;
    let chosen = suite::choose(words)?;
    needs::check(&chosen, words)?;
    let (suites, skipped): (Vec<_>, Vec<_>) =
        chosen.into_iter().partition(|suite| needs::can_run_here(suite));

    let _lock = process::lock_logs()?;
    let began = Instant::now();
    build(server, &suites)?;
    let build_time = began.elapsed();

    println!("== the output of each suite goes to {LOGS}");
    environment::write_stand_ins()?;
    let mut outcomes = schedule::run(&suites, &Environment { server: server.path()?, arguments })?;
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
    if suites.iter().any(|suite| suite.kind != Kind::Lint) {
        server.build()?;
    }
    let Some(installing) = installing else { return Ok(()) };
    println!("== install the packages for Python and Node.js");
    match installing.wait(Duration::MAX).failure {
        Some(why) => Err(format!("cannot install the packages of the tests: {why}")),
        None => Ok(()),
    }
}
