//! Runs the simulation of a cluster, with an optimised build (docs/internals/simulation.md).

use std::process::Command;

use crate::step;

pub(crate) fn run(arguments: &[&str]) -> Result<(), String> {
    let mut command = Command::new(env!("CARGO"));
    command.args(["run", "--profile", "sim", "--package", "steadfast-sim", "--"]).args(arguments);
    step::run("simulation", command)
}
