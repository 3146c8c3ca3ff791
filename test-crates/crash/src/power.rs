//! Simulates power failures: after a server has ended, this takes back writes that no sync has covered.
//!
//! `preload/recorder.rs` runs inside the server and writes a journal. Each record has five little-endian `u64`:
//!
//! - A write or a resize: its kind, the inode, the start and the end of the changed range, and the old length of the file.
//!   The old bytes of the range follow, as far as the file had them. The record comes before the change.
//! - A sync: its kind, the inode, how many changes had ended when it began, and two zeros. The record comes after the sync.
//!
//! Only the contents and lengths of files go back. A file that was created, renamed or deleted stays so.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{DirEntryExt, FileExt};
use std::path::{Path, PathBuf};

use workloads::random::Random;

use crate::error::Error;
use crate::preload::compile;
use crate::process::{Start, beside};

const RECORDER: &str = include_str!("../preload/recorder.rs");

const RESIZE: u64 = 1;
const SYNC: u64 = 2;

/// A disk writes this many bytes completely or not at all.
const SECTOR: u64 = 512;

/// What a sync does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Syncs {
    /// It covers the changes of its file that had ended when it began.
    Honoured,
    /// Nothing, and each failure takes back all changes. This tests the test, which must find lost work.
    Ignored,
}

/// What the power failures did to a file.
#[derive(Debug, Default, Clone, Copy)]
pub struct Exposure {
    /// The failures of servers that had changed the file.
    pub changed: u64,
    /// The failures at which the file had changes that no sync covered.
    pub uncovered: u64,
}

/// The disk under a database.
#[derive(Debug)]
pub(crate) struct Disk {
    database: PathBuf,
    folder: PathBuf,
    library: PathBuf,
    journal: PathBuf,
    syncs: Syncs,
    random: Random,
    /// By the name of the file.
    pub(crate) exposures: BTreeMap<String, Exposure>,
}

impl Disk {
    /// Compiles the recorder into the folder of the database.
    pub(crate) fn new(database: &Path, syncs: Syncs, seed: u64) -> Result<Self, Error> {
        if !cfg!(target_os = "linux") {
            return Err(Error::NeedsLinux);
        }
        // The recorder compares the paths that the kernel reports, and these have no links.
        let folder = database.with_file_name(".").canonicalize();
        let folder = folder.map_err(Error::io("find the folder of the database"))?;
        let library = folder.join("recorder.so");
        compile(RECORDER, &library)
            .map_err(Error::io("compile the recorder of writes with rustc"))?;
        let journal = folder.join("recorder.journal");
        remove(&journal).map_err(Error::io("remove an old journal of writes"))?;
        Ok(Self {
            database: folder.join(database.file_name().unwrap_or_default()),
            folder,
            library,
            journal,
            syncs,
            random: Random::named(seed, "power"),
            exposures: BTreeMap::new(),
        })
    }

    /// Lets the server record its writes. Call [`Self::lose_power`] after each end of a server.
    pub(crate) fn record(&self, start: Start) -> Start {
        start
            .with_variable("LD_PRELOAD", &self.library)
            .with_variable("POWER_DATABASE", &self.database)
            .with_variable("POWER_JOURNAL", &self.journal)
    }

    /// Leaves the files as a power failure could have, at the moment when the server ended.
    pub(crate) fn lose_power(&mut self) -> Result<(), Error> {
        let journal = match fs::read(&self.journal) {
            // The server was killed before its first write.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(Error::io("read the journal of writes"))?,
        };
        let uncovered = uncovered_changes(&journal, self.syncs);
        for entry in fs::read_dir(&self.folder).map_err(Error::io("list the database's files"))? {
            let entry = entry.map_err(Error::io("list the database's files"))?;
            let Some(changes) = uncovered.get(&entry.ino()) else { continue };
            let name = entry.file_name().to_string_lossy().into_owned();
            let exposure = self.exposures.entry(name).or_default();
            exposure.changed += 1;
            exposure.uncovered += u64::from(!changes.is_empty());
            let loss = if self.syncs == Syncs::Ignored { Loss::All } else { self.draw_loss() };
            let file = File::options().read(true).write(true).open(entry.path());
            file.and_then(|file| take_back(&file, changes, loss, &mut self.random))
                .map_err(Error::io("take back writes"))?;
        }
        remove(&self.journal).map_err(Error::io("remove the journal of writes"))?;
        remove(&beside(&self.database, "-shm")).map_err(Error::io("remove the shared memory"))?;
        Ok(())
    }

    fn draw_loss(&mut self) -> Loss {
        // A log is read up to its first gap, so small shares matter as much as large ones.
        let percent = [1, 10, 50][self.random.below(3) as usize];
        [Loss::All, Loss::Changes(percent), Loss::Sectors(percent)][self.random.below(3) as usize]
    }
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        outcome => outcome,
    }
}

/// A write or a resize.
#[derive(Debug)]
struct Change<'a> {
    /// How many changes of all files came before it.
    number: u64,
    is_resize: bool,
    range: Range<u64>,
    old_length: u64,
    old: &'a [u8],
}

/// The changes that no sync has covered, oldest first, for the inode of each changed file.
fn uncovered_changes(mut journal: &[u8], syncs: Syncs) -> BTreeMap<u64, Vec<Change<'_>>> {
    let mut uncovered: BTreeMap<u64, Vec<Change>> = BTreeMap::new();
    let mut number = 0;
    // The kill may have cut off the last record. Then its change has not begun, or its sync has not returned.
    while let Some(head) = journal.split_off(..40) {
        let words = head.as_chunks().0;
        let [kind, inode, start, end, old_length] =
            std::array::from_fn(|index| u64::from_le_bytes(words[index]));
        if kind != SYNC {
            let count = end.min(old_length).saturating_sub(start) as usize;
            let Some(old) = journal.split_off(..count) else { break };
            let is_resize = kind == RESIZE;
            let change = Change { number, is_resize, range: start..end, old_length, old };
            uncovered.entry(inode).or_default().push(change);
            number += 1;
        } else if let (Syncs::Honoured, Some(changes)) = (syncs, uncovered.get_mut(&inode)) {
            changes.retain(|change| change.number >= start);
        }
    }
    uncovered
}

/// What a file loses of its uncovered changes.
#[derive(Debug, Clone, Copy)]
enum Loss {
    All,
    /// This percentage of the changes.
    Changes(u64),
    /// This percentage of the sectors of each write.
    Sectors(u64),
}

/// Each sector, and the length, gets a value that it had at some time since the last sync.
fn take_back(file: &File, changes: &[Change], loss: Loss, random: &mut Random) -> io::Result<()> {
    let mut length = file.metadata()?.len();
    file.set_len(changes.iter().map(|change| change.range.end).fold(length, u64::max))?;
    // What has reached the disk includes all earlier changes of the same sector, or of the length.
    let (mut settled, mut is_length_settled) = (BTreeSet::new(), false);
    for change in changes.iter().rev() {
        let Range { start, end } = change.range;
        let is_lost = match loss {
            Loss::All => true,
            Loss::Changes(percent) | Loss::Sectors(percent) => random.percent(percent),
        };
        let mut bytes = vec![0; (end - start) as usize];
        file.read_exact_at(&mut bytes, start)?;
        let mut old = change.old.to_vec();
        old.resize(bytes.len(), 0);
        for sector in start / SECTOR..end.div_ceil(SECTOR) {
            let is_lost = match loss {
                Loss::Sectors(percent) if !change.is_resize => random.percent(percent),
                _ => is_lost,
            };
            if !is_lost {
                settled.insert(sector);
            } else if !settled.contains(&sector) {
                let within = |offset: u64| (offset.clamp(start, end) - start) as usize;
                let part = within(sector * SECTOR)..within((sector + 1) * SECTOR);
                bytes[part.clone()].copy_from_slice(&old[part]);
            }
        }
        file.write_all_at(&bytes, start)?;
        if !is_length_settled && (change.is_resize || end > change.old_length) {
            if is_lost {
                length = change.old_length;
            } else {
                is_length_settled = true;
            }
        }
    }
    file.set_len(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_covers_only_earlier_changes_of_its_own_file() {
        let write = |inode| [0, inode, 0, 1, 0];
        // The third write ends during the sync. The old bytes of the last record are cut off.
        let records = [write(7), write(8), write(7), [SYNC, 7, 2, 0, 0], [0, 7, 0, 1, 1]];
        let journal: Vec<u8> = records.into_iter().flatten().flat_map(u64::to_le_bytes).collect();
        let numbers = |syncs, inode| -> Vec<u64> {
            let uncovered = uncovered_changes(&journal, syncs);
            uncovered[&inode].iter().map(|change| change.number).collect()
        };
        assert_eq!(numbers(Syncs::Honoured, 7), [2]);
        assert_eq!(numbers(Syncs::Honoured, 8), [1]);
        assert_eq!(numbers(Syncs::Ignored, 7), [0, 2]);
    }

    #[test]
    fn each_sector_gets_one_of_its_earlier_values() {
        let write =
            |range, old_length, old| Change { number: 0, is_resize: false, range, old_length, old };
        // One sector of ones became two sectors of twos, and then of threes.
        let changes = [write(0..1024, 512, &[1; 512][..]), write(0..1024, 1024, &[2; 1024][..])];
        let outcome = |loss, seed| {
            let file = tempfile::NamedTempFile::new().unwrap();
            fs::write(&file, [3; 1024]).unwrap();
            take_back(file.as_file(), &changes, loss, &mut Random::new(seed)).unwrap();
            let bytes = fs::read(&file).unwrap();
            assert!(bytes.chunks(512).all(|sector| sector == [sector[0]; 512]));
            Vec::from_iter(bytes.into_iter().step_by(512))
        };
        let outcomes = |loss| BTreeSet::from_iter((0..300).map(|seed| outcome(loss, seed)));
        assert_eq!(outcome(Loss::All, 0), [1]);
        assert!(outcomes(Loss::Changes(50)).is_superset(&[vec![1], vec![2, 2], vec![3, 3]].into()));
        let torn = outcomes(Loss::Sectors(50));
        assert!(torn.is_superset(&[vec![1, 3], vec![3, 0], vec![2, 3]].into()), "{torn:?}");
    }
}
