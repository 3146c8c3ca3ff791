//! `cargo xtask test`: checks what the chosen suites need, builds, runs them, and reports. `table` has the suites.

mod areas;
mod builds;
mod changed;
pub(crate) mod environment;
mod exit_message;
mod git;
mod inputs;
pub(crate) mod listing;
pub(crate) mod needs;
mod output;
mod passes;
mod pattern;
mod process;
mod report;
mod runner;
mod schedule;
mod server;
pub(crate) mod setup;
mod suite;
mod table;
#[cfg(test)]
mod table_tests;

use std::path::Path;

use changed::Change;
use exit_message::ExitMessage;
use git::Repository;
use inputs::Settings;
use passes::Passes;
use report::Outcome;
use server::Server;

const ALL_USAGE: &str = "usage: cargo xtask test all [--fresh | --list]";

/// Runs the named suites, even those that have passed before.
pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    if words.contains(&"all") {
        return Err(ALL_USAGE.to_owned());
    }
    run_on(&Server::Debug.unless_given()?, words, &[])
}

/// Runs the suites of the three tiers that have not yet passed on these inputs.
pub(crate) fn all(options: &[&str]) -> Result<(), String> {
    let settings = Settings::read(std::env::vars_os());
    let server = Server::Debug.unless_given()?;
    let is_fresh = match options {
        [] => false,
        ["--fresh"] => true,
        ["--list"] => return crate::print(&open_passes(settings)?.progress()),
        _ => return Err(ALL_USAGE.to_owned()),
    };
    environment::enter_root()?;
    let _lock = process::lock_logs()?;
    let passes = open_passes(settings)?;
    if is_fresh {
        // A run that cannot start must not lose the passes.
        needs::check(&suite::choose(&["all"])?, &["all"])?;
        passes.forget_all()?;
    }
    println!("{}", passes.progress());
    if passes.remaining().is_empty() {
        return crate::print("Nothing to run. `cargo xtask test all --fresh` starts over.");
    }
    needs::check(&passes.remaining(), &["all"])?;
    run_remaining(&server, &passes)
}

/// Its last lines say what remains, however the run ends.
fn run_remaining(server: &Server, passes: &Passes) -> Result<(), String> {
    let interrupted =
        || format!("\n{}\nInterrupted. `cargo xtask test all` continues.\n", passes.progress());
    let mut message = ExitMessage::start(std::io::stderr())?;
    message.set(&interrupted());
    let result = runner::run(server, &passes.remaining(), &[], &mut |outcome| {
        remember(passes, outcome);
        message.set(&interrupted());
    });
    message.cancel();
    // Suites that have passed on different files do not show that any one state passes them all.
    match result.and_then(|()| passes.inputs.check_unchanged()) {
        Ok(()) => crate::print(&passes.progress()),
        Err(why) => Err(format!("{why}\n{}", passes.progress())),
    }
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
    let settings = Settings::read(std::env::vars_os());
    environment::enter_root()?;
    let chosen = suite::choose(words)?;
    needs::check(&chosen, words)?;
    let _lock = process::lock_logs()?;
    // The first tier must also run without git, and then nothing is remembered.
    let passes = open_passes(settings).ok();
    runner::run(server, &chosen, arguments, &mut |outcome| {
        passes.iter().for_each(|passes| remember(passes, outcome));
    })
}

fn open_passes(settings: Settings) -> Result<Passes, String> {
    Passes::open(Repository::open(crate::root())?, settings, suite::choose(&["all"])?)
}

fn remember(passes: &Passes, outcome: &Outcome) {
    if let Err(why) = passes.record(outcome) {
        println!("== {}: not remembered for `cargo xtask test all`: {why}", outcome.name);
    }
}
