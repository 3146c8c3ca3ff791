//! Windows has no PID 1.

use std::io;
use std::process::ExitCode;

/// # Errors
/// Never.
pub fn leave_pid_1() -> io::Result<()> {
    Ok(())
}

pub fn run_if_init() -> Option<ExitCode> {
    None
}
