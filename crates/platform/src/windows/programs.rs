//! The names and places of programs.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Python's installer puts only `py` on the `PATH` by default.
pub const PYTHON: &[&str] = &["python", "py", "python3"];
pub const VENV_PROGRAMS: &str = "Scripts";
pub const SCRIPT_SUFFIX: &str = ".cmd";

/// A symbolic link needs a privilege, and a hard link the same volume.
pub fn link(program: &Path, link: &Path) -> io::Result<()> {
    fs::hard_link(program, link).or_else(|_| fs::copy(program, link).map(drop))
}

/// `Command` alone finds no script such as `npm.cmd`.
pub fn resolve(name: &OsStr) -> PathBuf {
    which::which(name).unwrap_or_else(|_| name.into())
}
