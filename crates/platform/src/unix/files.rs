//! Writes and syncs files, which may be on a network share.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use rustix::io::Errno;

use crate::FileId;

/// The VFS with which SQLite takes no locks.
pub const SQLITE_VFS_WITHOUT_LOCKS: &str = "unix-none";

/// As [`File::sync_all`]. On macOS, that asks the disk to empty its cache, which SMB shares refuse. They get a plain `fsync`, as from SQLite.
///
/// # Errors
/// Those of the system.
pub fn sync_file(file: &File) -> io::Result<()> {
    or_plain_sync(file.sync_all(), file)
}

/// The same for [`File::sync_data`].
pub fn sync_data(file: &File) -> io::Result<()> {
    or_plain_sync(file.sync_data(), file)
}

fn or_plain_sync(full_sync: io::Result<()>, file: &File) -> io::Result<()> {
    let is_refusal = |errno| [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY].contains(&errno);
    match &full_sync {
        Err(error) if Errno::from_io_error(error).is_some_and(is_refusal) => {
            Ok(rustix::fs::fsync(file)?)
        }
        _ => full_sync,
    }
}

/// Makes the names in a folder durable.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    sync_file(&File::open(folder)?)
}

pub fn write_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

/// Bytes that this process may still write, and all bytes of the disk.
pub fn room(path: &Path) -> Option<(u64, u64)> {
    let found = rustix::fs::statvfs(path).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Some((bytes(found.f_bavail), bytes(found.f_blocks)))
}

/// Changes with each write, and when the path leads to another file.
pub fn version(file: &Metadata) -> [u64; 4] {
    [file.ino(), file.size(), file.ctime().cast_unsigned(), file.ctime_nsec().cast_unsigned()]
}

/// The path in what follows `file://`.
pub fn path_in_url(text: &str) -> &str {
    text
}

pub(crate) fn id(path: &Path) -> io::Result<FileId> {
    path.metadata().map(|found| (found.dev(), found.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_gets_a_second_attempt() {
        let file = File::open(std::env::temp_dir()).unwrap();
        assert!(or_plain_sync(Err(Errno::NOTSUP.into()), &file).is_ok());
        // After an error of the disk, a second sync would succeed although the data is lost.
        assert!(or_plain_sync(Err(Errno::IO.into()), &file).is_err());
    }
}
