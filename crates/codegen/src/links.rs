//! Follows the repository's symbolic links, also where Git has not created them.

use std::fs;
use std::path::{Path, PathBuf};

/// Where a path leads. By default, Git for Windows writes a link as a plain file that has only its target.
#[expect(clippy::print_stdout, reason = "a build script talks to cargo in this way")]
pub fn follow(path: &Path) -> PathBuf {
    let text = fs::read_to_string(path).unwrap_or_default();
    if !text.starts_with("../") || text.contains('\n') {
        return path.to_owned();
    }
    let target = path.with_file_name(text);
    println!("cargo::rerun-if-changed={}", target.display());
    target
}
