//! One command for all checks that a change must pass, and one for all packages.
//!
//! CI runs `cargo xtask test`. `cargo xtask test quick` is for daily work. This crate may not have dependencies, so
//! that it builds in a second.

#![allow(clippy::print_stdout, clippy::print_stderr)] // This is a program for a terminal.

mod circles;
mod dist;
mod layers;
mod references;
mod server;
mod sim;
mod step;
mod test;
mod tidy;

use std::process::ExitCode;

const USAGE: &str = "\
cargo xtask test         what each change must pass: format, lints, Rust tests, the API's behaviour, SDKs, samples, released data
cargo xtask test all     the same, and for each night: dependencies, cluster, go-java, installs, and long runs from new seeds
cargo xtask test quick   for daily work, under three minutes: format, lints, tidy, unit tests
cargo xtask test cluster the suites that need a server, and the Rust SDK, with each request to another of three nodes on PostgreSQL
cargo xtask test go-java the Go and Java SDKs and their samples, on one server and on three nodes
cargo xtask test soak [OPTION...]
                         two hours of work with a short retention on both stores; sizes, memory and latency must level off
cargo xtask test installs
                         cargo install and pip install from a git URL, and cargo package; each compiles the server
cargo xtask test release FILE
                         the API's behaviour with this program, and the packages in target/packages, which must hold it
cargo xtask dist [--target TRIPLE] [--binary FILE] [--out FOLDER] [--url BASE]
                         builds the program, or takes FILE, and packs it and the clients into target/packages; BASE is where that will be served
cargo xtask dist gather [--out FOLDER] [--url BASE]
                         the install script, the formula, npm's launcher, the clients and the sums, for the packages of all platforms in FOLDER
cargo xtask sim          a cluster under faults: --seeds N runs many seeds, --seed S shows one
cargo xtask tidy         the project's own rules for its source";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match words.as_slice() {
        ["test"] => test::each_change(),
        ["test", "all"] => test::all(),
        ["test", "quick"] => test::quick(),
        ["test", "cluster"] => test::cluster(),
        ["test", "go-java"] => test::go_and_java(),
        ["test", "soak" | "--soak", options @ ..] => test::soak(options),
        ["test", "installs"] => test::installs(),
        ["test", "release", program] => test::release(program),
        ["dist", "gather", arguments @ ..] => dist::gather(arguments),
        ["dist", arguments @ ..] => dist::pack(arguments),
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
