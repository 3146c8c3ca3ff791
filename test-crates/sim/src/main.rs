//! **sim runs a whole cluster from a seed**: three real servers on one thread, with simulated time, a simulated network and a
//! simulated database (docs/internals/simulation.md).
//!
//! May depend on: everything. No other crate may depend on it.
//!
//! - [`simulation`]: one seed. [`seeds`]: many, each in a process of its own.
//! - [`scheduler`], [`os`], [`network`], [`database`], [`bucket`], [`app_database`]: the world of the servers.
//! - [`cluster`], [`joined`], [`cluster_port`], [`app_port`]: the nodes. [`faults`], [`ambush`]: what happens to them. [`sites`]: two clusters.
//! - [`workload`]: clients and workers of workflows, and the checks of what they have seen. [`scenarios`]: the same for jobs,
//!   functions and limit rules. [`connection`]: how both call the nodes. [`plant`]: mistakes that the checks must find.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]
#![expect(clippy::print_stdout, reason = "this is a program for a terminal")]

mod ambush;
mod app_database;
mod app_port;
mod bucket;
mod chance;
mod cluster;
mod cluster_port;
mod connection;
mod database;
mod faults;
mod joined;
mod network;
mod os;
mod plant;
mod scenarios;
mod scheduler;
mod seeds;
mod shared;
mod simulation;
mod sites;
mod trace;
mod workload;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;

use crate::plant::Plant;
use crate::simulation::{Backend, Setup};
use crate::trace::Kind;

/// A seed needs a few seconds without optimisation.
const PROCESSOR_TIME_MAX: Duration = Duration::from_secs(60);

/// Simulates a cluster of three nodes with faults, and checks what its clients see.
#[derive(Parser)]
struct Arguments {
    /// How many seeds to run, on all cores.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first of these seeds.
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Runs only this seed, and prints all that happens.
    #[arg(long, conflicts_with_all = ["seeds", "first"])]
    seed: Option<u64>,
    /// With --seed: prints only the faults, the changes of members, the problems and the counts.
    #[arg(long, requires = "seed")]
    outline: bool,
    /// Simulates two sites. Even seeds take over with a guard, and odd ones hand over.
    #[arg(long)]
    sites: bool,
    /// An operator promotes standbys that lack the last commits, and resets workflows.
    #[arg(long, conflicts_with = "sites")]
    failovers: bool,
    /// Schedules start workflows and jobs, and an operator pauses and triggers them.
    #[arg(long, conflicts_with_all = ["sites", "failovers"])]
    schedules: bool,
    /// An application commits work to its outbox, and the nodes drain that.
    #[arg(long, conflicts_with_all = ["sites", "failovers", "schedules"])]
    outbox: bool,
    /// The nodes run the real store for Cassandra, on simulated replicas.
    #[arg(long, conflicts_with_all = ["sites", "failovers", "plant"])]
    cassandra: bool,
    /// With --seed: makes a mistake on purpose. Some seeds must then fail.
    #[arg(long, requires = "seed")]
    plant: Option<Plant>,
}

fn main() -> ExitCode {
    let Arguments {
        seeds,
        first,
        seed,
        outline,
        sites,
        failovers,
        schedules,
        outbox,
        cassandra,
        plant,
    } = Arguments::parse();
    if !cfg!(target_os = "linux") {
        println!("the simulation needs Linux, because it replaces functions of its C library");
        return ExitCode::FAILURE;
    }
    plant.into_iter().for_each(Plant::set);
    let backend = if cassandra { Backend::Cassandra } else { Backend::Postgres };
    let setup = match (sites, failovers, schedules) {
        (true, _, _) => Setup::TwoSites,
        (_, true, _) => Setup::Failovers,
        (_, _, true) => Setup::Schedules(backend),
        _ if outbox => Setup::Outbox(backend),
        _ => Setup::OneSite(backend),
    };
    let has_passed = match seed {
        Some(seed) => run_one(seed, setup, outline),
        None => seeds::run(first..first.saturating_add(seeds), setup.flags()),
    };
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run_one(seed: u64, setup: Setup, is_outline: bool) -> bool {
    os::limit_processor_time(PROCESSOR_TIME_MAX);
    let Ok(trace) = std::thread::spawn(move || simulation::run(seed, setup)).join() else {
        println!("the simulation itself has panicked");
        return false;
    };
    let lines = trace.lines.iter().filter(|(kind, _)| !is_outline || *kind != Kind::Detail);
    let counts = trace.counts.iter().map(|(name, count)| seeds::count_line(name, *count));
    let has_passed = trace.lines.iter().all(|(kind, _)| *kind != Kind::Problem);
    let verdict = format!("seed {seed} has {}", if has_passed { "passed" } else { "failed" });
    let mut out = io::BufWriter::new(io::stdout());
    // The reader may be `head`.
    let _ = lines
        .map(|(_, line)| line.clone())
        .chain(counts)
        .chain([verdict])
        .try_for_each(|line| writeln!(out, "{line}"));
    has_passed
}
