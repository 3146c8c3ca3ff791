//! How much room there is on the disk of the database.

use std::path::Path;

use platform::file_system::size;
use platform::files::room;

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
