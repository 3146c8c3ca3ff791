//! Where a file is, and the name that a crontab gets from it.

use std::fs;
use std::path::{Path, PathBuf};

use proto::steadfast::api::v1::CrontabFile;

use super::identity::File;
use crate::digest::Digest;
use crate::name::{is_name, name_part};
use crate::runner::own_user;
use crate::source::Source;

/// Links are not followed: the target of a ConfigMap's link changes with each edit.
pub(super) fn recorded_file(source: &Source) -> CrontabFile {
    let path = std::path::absolute(shell_folder().join(&source.path))
        .unwrap_or_else(|_| source.path.clone());
    CrontabFile {
        host: whoami::hostname().unwrap_or_default(),
        user: own_user(),
        path: path.display().to_string(),
        is_classic: source.mode.is_classic,
        ..CrontabFile::default()
    }
}

/// The current folder as the shell has it, such as the link `current` of a deployment. Empty if `PWD` is another folder.
fn shell_folder() -> PathBuf {
    let folder = PathBuf::from(std::env::var_os("PWD").unwrap_or_default());
    let is_current =
        fs::canonicalize(&folder).is_ok_and(|it| fs::canonicalize(".").is_ok_and(|own| own == it));
    if is_current { folder } else { PathBuf::new() }
}

/// The file as the roster has it.
pub(super) fn file(source: &Source, version: Digest) -> File {
    let file = recorded_file(source);
    let host = if source.belongs_to_its_place() { file.account() } else { file.host };
    File { host, path: file.path, version }
}

/// Whether a path leads to no file, or is another spelling of `own`.
pub(super) fn is_vacant(path: &str, own: &Path) -> bool {
    match fs::canonicalize(path) {
        Ok(target) => fs::canonicalize(own).is_ok_and(|own| own == target),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    }
}

pub(super) fn stem(path: &Path) -> String {
    let stem = name_part(&path.file_stem().unwrap_or_default().to_string_lossy());
    parse_name(&stem).unwrap_or_else(|_| "crontab".to_owned())
}

/// The name of a crontab. It has no dot, because a dot ends it in the ids of its schedules.
///
/// # Errors
/// What a name may have.
pub fn parse_name(text: &str) -> Result<String, &'static str> {
    let name = text.replace('.', "-");
    is_name(&name).then_some(name).ok_or("a name has up to 100 letters, digits, and - or _")
}
