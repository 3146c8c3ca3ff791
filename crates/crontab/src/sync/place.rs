//! Where a file is, and the name that a crontab gets from it.

use std::fs;
use std::path::Path;

use super::identity::File;
use crate::digest::Digest;
use crate::line::is_name;

/// Links are not followed: the target of a ConfigMap's link changes with each edit.
pub(super) fn file(path: &Path, version: Digest) -> File {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    File { host: whoami::hostname().unwrap_or_default(), path: path.display().to_string(), version }
}

/// Whether a path leads to no file, or is another spelling of `own`.
pub(super) fn is_vacant(path: &str, own: &Path) -> bool {
    match fs::canonicalize(path) {
        Ok(target) => fs::canonicalize(own).is_ok_and(|own| own == target),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    }
}

pub(super) fn stem(path: &Path) -> String {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let stem = stem.replace(|letter: char| !letter.is_alphanumeric() && letter != '_', "-");
    parse_name(stem.trim_matches('-')).unwrap_or_else(|_| "crontab".to_owned())
}

/// The name of a crontab. It has no dot, because a dot ends it in the ids of its schedules.
///
/// # Errors
/// What a name may have.
pub fn parse_name(text: &str) -> Result<String, &'static str> {
    let name = text.replace('.', "-");
    is_name(&name).then_some(name).ok_or("a name has up to 100 letters, digits, and - or _")
}
