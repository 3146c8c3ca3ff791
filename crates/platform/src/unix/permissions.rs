//! Who owns a file, and who may use it.

use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, chown, fchown};
use std::path::Path;

/// For a new file that only its owner can read.
pub fn private() -> OpenOptions {
    with_mode(0o600)
}

/// For a new script.
pub fn executable() -> OpenOptions {
    with_mode(0o777)
}

fn with_mode(mode: u32) -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(mode);
    options
}

/// Creates a file with the permissions and the owner of another one.
pub fn create_like(path: &Path, other: &Metadata) -> io::Result<File> {
    let file = with_mode(other.mode() & 0o777).write(true).create_new(true).open(path)?;
    // Only root may give a file away, and only root needs to.
    let _ = fchown(&file, Some(other.uid()), Some(other.gid()));
    Ok(file)
}

/// Does nothing unless root calls it.
pub fn give_to_owner_of(path: &Path, other: &Metadata) {
    let _ = chown(path, Some(other.uid()), Some(other.gid()));
}

pub fn is_open_to_others(file: &Metadata) -> bool {
    file.mode() & 0o077 != 0
}

/// Checks a file or a folder without opening it.
pub fn check_writable(path: &Path) -> io::Result<()> {
    Ok(rustix::fs::access(path, rustix::fs::Access::WRITE_OK)?)
}
