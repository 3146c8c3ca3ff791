//! The commands that test and pack Steadfast. This crate may not have dependencies, so that it builds in a second.

#![allow(clippy::print_stdout, clippy::print_stderr)] // This is a program for a terminal.

mod circles;
mod dist;
mod docs;
mod layers;
mod references;
mod sim;
mod step;
mod test;
mod tidy;

use std::io::{ErrorKind, Write};
use std::path::Path;
use std::process::ExitCode;

const USAGE: &str = "\
cargo xtask test         the tier core, which needs only Rust, a C compiler, Node.js and Python
cargo xtask test ci      the tier ci: linters, and the suites with PostgreSQL, Chromium and other services
cargo xtask test all [--fresh | --list]
                         the suites of core, ci and nightly that have not yet passed on this commit; all of them take hours,
                         so it can be interrupted and continued; --fresh starts over, and --list only shows what remains
cargo xtask test quick   only the Rust tests of core, format and tidy
cargo xtask test NAME... these tiers, groups or suites, such as wire, lint, cluster, go-java or installs
cargo xtask test changed [BASE] [--list]
                         the nightly suites that depend on the commits since BASE and on uncommitted files; --list only shows them;
                         BASE is by default the upstream of main, or else main
cargo xtask test list    each suite with its tier, its needs, its command and its paths
cargo xtask test jobs    the names for the jobs of the nightly workflow, as JSON
cargo xtask test build   only builds the server, for tests/run
cargo xtask test soak [OPTION...]
                         two hours of work with a short retention on both stores; sizes, memory and latency must level off
cargo xtask test release FILE
                         the API's behaviour with this program, and the packages in target/packages, which must hold it
cargo xtask setup [NAME...]
                         installs the programs that these suites need; the default is ci
cargo xtask dist [--target TRIPLE] [--binary FILE] [--out FOLDER] [--url BASE]
                         builds the program, or takes FILE, and packs it and the clients into target/packages; BASE is where that will be served
cargo xtask dist gather [--out FOLDER] [--url BASE]
                         the install script, the formula, npm's launcher, the clients and the sums, for the packages of all platforms in FOLDER
cargo xtask docs         builds the manual as a site with search, into target/site
cargo xtask sim          a cluster under faults: --seeds N runs many seeds, --seed S shows one
cargo xtask tidy         the project's own rules for its source";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match words.as_slice() {
        ["--help" | "-h" | "help"] | ["test" | "setup", "--help" | "-h"] => print(USAGE),
        ["test", "all" | "changed", "--help" | "-h"] => print(USAGE),
        ["test"] => test::run(&["core"]),
        ["test", "build"] => test::build_server(),
        ["test", "list"] => print(&test::listing::text()),
        ["test", "jobs"] => print(&test::listing::jobs()),
        ["test", "all", options @ ..] => test::all(options),
        ["test", "changed", arguments @ ..] => test::changed(arguments),
        ["test", "soak" | "--soak", options @ ..] => test::soak(options),
        ["test", "release", program] => test::release(program),
        ["test", "release", ..] => Err(USAGE.to_owned()),
        ["test", names @ ..] => test::run(names),
        ["setup"] => test::setup::run(&["ci"]),
        ["setup", names @ ..] => test::setup::run(names),
        ["dist", "gather", arguments @ ..] => dist::gather(arguments),
        ["dist", arguments @ ..] => dist::pack(arguments),
        ["docs"] => docs::build(),
        ["sim", arguments @ ..] => sim::run(arguments),
        ["tidy"] => tidy::check(),
        _ => Err(USAGE.to_owned()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("{why}");
            ExitCode::FAILURE
        }
    }
}

/// A reader such as `head` may leave early.
fn print(text: &str) -> Result<(), String> {
    match writeln!(std::io::stdout(), "{text}") {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error.to_string()),
        _ => Ok(()),
    }
}

/// The root of the repository.
fn root() -> &'static Path {
    let xtask = Path::new(env!("CARGO_MANIFEST_DIR"));
    xtask.parent().unwrap_or(xtask)
}
