//! Stories of the workflow machine (`testdata/workflow/*.txt`) and random worlds (`fuzz.rs`).
//!
//! A story is a file of inputs in the domain's words, each with its result. `UPDATE=1` rewrites all stories; check the
//! diff against docs/reference/behaviour.md before you keep it. Every step is also checked against the invariants (`check.rs`,
//! `audit.rs`).

mod audit;
mod check;
mod commands;
mod cron;
mod deployment;
mod fuzz;
mod jobs;
mod line;
mod many_signals;
mod moves;
mod nexus;
mod older_journals;
mod operator;
mod permits;
mod reasons;
mod requests;
mod scheduled;
mod script;
mod show;
mod show_event;
mod sizes;
mod small_sdk;
mod stub;
mod updates;
mod why;
mod worker;
mod world;

use crate::tests::story;

#[test]
fn stories() {
    story::run_all("workflow", || {
        let mut script = script::Script::new();
        move |line: &str| script.play(line).map_err(|fault| fault.to_string())
    });
}
