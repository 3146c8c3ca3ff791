//! What tells a file from its copies.

use std::io;
use std::path::Path;
use std::time::UNIX_EPOCH;

use rusqlite::Connection;

use super::read::totals;
use crate::packs::{COPY_NOTE, Identity};

/// It leaves out the device, whose number may change with each mount.
pub(super) fn of(file: &Path) -> io::Result<Identity> {
    let (path, metadata) = (platform::canonicalize(file)?, file.metadata()?);
    let created = metadata.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let (_, number) = platform::file_system::id(file)?;
    Ok(Identity {
        address: path.display().to_string(),
        object: number,
        origin: created.map(|since| since.as_nanos() as u64),
        ..Identity::default()
    })
}

/// The original may run an older program, which has not named it in its buckets.
pub(in crate::sqlite) fn note_copy(copy: &Connection) -> rusqlite::Result<()> {
    if !totals(copy)?.is_empty() {
        copy.execute("INSERT OR IGNORE INTO meta (key, value) VALUES (?1, x'')", [COPY_NOTE])?;
    }
    Ok(())
}
