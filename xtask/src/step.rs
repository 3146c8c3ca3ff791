//! Runs a command in the foreground, and prints its result.

use std::process::{Child, Command};
use std::time::Instant;

pub(crate) fn run(name: &str, mut command: Command) -> Result<(), String> {
    println!("== {name}");
    let began = Instant::now();
    let status = spawn(&mut command)?.wait().map_err(|error| format!("{name}: {error}"))?;
    if !status.success() {
        return Err(format!("{name}: failed ({status})"));
    }
    println!("== {name}: done in {} s", began.elapsed().as_secs());
    Ok(())
}

pub(crate) fn spawn(command: &mut Command) -> Result<Child, String> {
    // Cargo describes this package to us. Build scripts that read these variables would run again, and cargo would compile
    // half of the server again.
    remove_variables(command, |name| {
        name.starts_with("CARGO_MANIFEST_") || name.starts_with("CARGO_PKG_")
    });
    command.spawn().map_err(|error| format!("cannot run {:?}: {error}", command.get_program()))
}

pub(crate) fn remove_variables(command: &mut Command, is_unwanted: impl Fn(&str) -> bool) {
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(&is_unwanted) {
            command.env_remove(name);
        }
    }
}
