//! One command for all checks that a change must pass.
//!
//! CI runs `cargo xtask test`. `cargo xtask test quick` is for daily work. This crate may not have dependencies, so
//! that it builds in a second.

#![allow(clippy::print_stdout, clippy::print_stderr)] // This is a program for a terminal.

mod circles;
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
cargo xtask test all     the same, and for each night: dependencies, cluster, go-java, and long runs from new seeds
cargo xtask test quick   for daily work, under three minutes: format, lints, tidy, unit tests
cargo xtask test cluster the suites that need a server, and the Rust SDK, with each request to another of three nodes on PostgreSQL
cargo xtask test go-java the Go and Java SDKs and their samples, on one server and on three nodes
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
