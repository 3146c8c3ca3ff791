//! How much room there is on the disk of the database.

use std::path::Path;

use super::open::beside;
use crate::model::Disk;

/// `None` if the file or its disk cannot be read.
pub(super) fn disk(file: &Path) -> Option<Disk> {
    let logs = ["-wal", "-redo"].into_iter().filter_map(|log| size(&beside(file, log)));
    let size = size(file)? + logs.sum::<u64>();
    let (free, total) = room(file)?;
    Some(Disk { size, free, total })
}

/// The disk of a database that does not exist yet.
pub(super) fn planned(file: &Path) -> Option<Disk> {
    let (free, total) = room(std::path::absolute(file).ok()?.parent()?)?;
    Some(Disk { size: 0, free, total })
}

/// As in `files`, this must not ask Linux for the times of the file.
#[cfg(target_os = "linux")]
pub(super) fn size(file: &Path) -> Option<u64> {
    use rustix::fs::{AtFlags, CWD, StatxFlags, statx};
    match statx(CWD, file, AtFlags::empty(), StatxFlags::SIZE) {
        Ok(found) => Some(found.stx_size),
        Err(_) => std::fs::metadata(file).ok().map(|found| found.len()),
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn size(file: &Path) -> Option<u64> {
    std::fs::metadata(file).ok().map(|found| found.len())
}

/// Bytes that this process may still write, and all bytes of the disk.
#[cfg(unix)]
pub(super) fn room(file: &Path) -> Option<(u64, u64)> {
    let found = rustix::fs::statvfs(file).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Some((bytes(found.f_bavail), bytes(found.f_blocks)))
}

#[cfg(not(unix))]
pub(super) fn room(_: &Path) -> Option<(u64, u64)> {
    Some((0, 0))
}
