//! The names and places of programs.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

/// The names that Python 3 may have, with the best one first.
pub const PYTHON: &[&str] = &["python3"];
/// The folder of a Python virtual environment that has its programs.
pub const VENV_PROGRAMS: &str = "bin";
/// How the name of a script for the system's own shell ends.
pub const SCRIPT_SUFFIX: &str = "";

/// Gives a program a second name.
pub fn link(program: &Path, link: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(program, link)
}

/// What to pass to `Command::new`, so that it starts the program that a shell would.
pub fn resolve(name: &OsStr) -> PathBuf {
    name.into()
}
