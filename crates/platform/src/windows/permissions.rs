//! Files have no modes here. A new one inherits the access control list of its folder.

use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::path::Path;

pub fn private() -> OpenOptions {
    OpenOptions::new()
}

pub fn executable() -> OpenOptions {
    OpenOptions::new()
}

pub fn create_like(path: &Path, _other: &Metadata) -> io::Result<File> {
    File::create_new(path)
}

pub fn give_to_owner_of(_: &Path, _other: &Metadata) {}

/// PostgreSQL's own client does not check this on Windows either.
pub fn is_open_to_others(_: &Metadata) -> bool {
    false
}

/// Sees only the attribute "read-only", which has no effect on a folder.
pub fn check_writable(path: &Path) -> io::Result<()> {
    let found = path.metadata()?;
    if found.is_file() && found.permissions().readonly() {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    Ok(())
}
