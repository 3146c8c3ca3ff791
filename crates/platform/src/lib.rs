//! **platform has what differs between Linux, macOS and Windows**, so that the other crates read the same on each. It uses none of them.
//!
//! `unix` and `windows` have the same modules with the same items. `unix` says what each item is for, and `windows` how it differs.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used))]

#[cfg_attr(not(target_os = "linux"), path = "file_system/other.rs")]
#[cfg_attr(target_os = "linux", path = "file_system/linux.rs")]
pub mod file_system;
#[cfg_attr(not(target_os = "linux"), path = "sandbox/other.rs")]
#[cfg_attr(target_os = "linux", path = "sandbox/linux/mod.rs")]
pub mod sandbox;
#[cfg(unix)]
mod unix;
mod volatile;
#[cfg(windows)]
mod windows;

/// As [`std::fs::canonicalize`], but without the prefix `\\?\` on Windows, which confuses people and SQLite.
pub use dunce::canonicalize;

#[cfg(unix)]
pub use self::unix::{files, init, limits, permissions, processes, programs, signals, terminal};
pub use self::volatile::Volatile;
#[cfg(windows)]
pub use self::windows::{files, init, limits, permissions, processes, programs, signals, terminal};

/// The device and number of a file. They are different for any two files that exist at the same time.
pub type FileId = (u64, u64);

pub fn is_on_path(program: &str) -> bool {
    which::which(program).is_ok()
}
