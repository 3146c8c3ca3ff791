//! An ordered map that keeps its last changes in memory, and all else in a file.
//!
//! It holds only what the node can find again in the store, so it need not survive the process. A small map has no file. If the
//! file cannot be written, the changes stay in memory, where the budget counts them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use base::background::Vital;
use base::memory_budget::{MemoryBudget, Share, Size, Use};
use base::sync::{Mutex, lock};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::key::Key;
use super::spill_file::{SpillError, SpillFile};

/// The buffered changes are flushed to the file when they reach this many bytes.
const CHANGES_MAX: usize = 768 << 10;
/// About how many bytes a buffered change takes besides its key and its value.
const CHANGE_BYTES: usize = 192;
/// A scan that skips this many tombstones deletes their entries from the file at once. Otherwise
/// each scan from the head of a queue would skip them again.
const SKIPPED_MAX: usize = 64;

/// Why a map cannot write its file, by the name of the map.
pub(super) type WriteFaults = Arc<Mutex<BTreeMap<&'static str, String>>>;

/// Where a map may create its file.
pub(super) enum Folders {
    Usual,
    #[cfg(test)]
    Only(PathBuf),
}

impl Folders {
    fn list(&self) -> Vec<PathBuf> {
        let named = std::env::var_os("TMPDIR").filter(|named| !named.is_empty());
        match self {
            Self::Usual => {
                let usual = ["/var/tmp".into(), std::env::temp_dir(), "/tmp".into(), ".".into()];
                named.map(PathBuf::from).into_iter().chain(usual).collect()
            }
            #[cfg(test)]
            Self::Only(folder) => vec![folder.clone()],
        }
    }

    /// Creates the file in the first folder that is on a disk and can be written. If none is,
    /// returns the error of the first folder.
    pub(super) fn create_file(&self) -> Result<SpillFile, SpillError> {
        let mut created = self.list().into_iter().map(|folder| SpillFile::create(&folder));
        let first = created.next().unwrap_or_else(|| unreachable!("there is no folder"));
        first.or_else(|error| created.find_map(Result::ok).ok_or(error))
    }
}

pub(super) struct Map {
    name: &'static str,
    /// The changes that are not in the file yet. `None` is a tombstone for an entry of the file.
    changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: usize,
    /// The bytes of changes at which they go to the file.
    flush_at: usize,
    share: Share,
    folders: Folders,
    file: Option<SpillFile>,
    vital: Vital,
    faults: WriteFaults,
}

fn bytes_of(key: &[u8], value: Option<&Vec<u8>>) -> usize {
    CHANGE_BYTES + key.len() + value.map_or(0, Vec::len)
}

impl Map {
    pub(super) fn new(
        name: &'static str,
        folders: Folders,
        budget: &Arc<MemoryBudget>,
        vital: Vital,
        faults: WriteFaults,
    ) -> Self {
        let (changes, share) = (BTreeMap::new(), budget.share(Use::Tasks, Size::Small, None));
        let (bytes, flush_at) = (0, CHANGES_MAX);
        Self { name, changes, bytes, flush_at, share, folders, file: None, vital, faults }
    }

    pub(super) fn put(&mut self, key: Key, value: &impl Serialize) {
        let encoded = postcard::to_vec(value);
        let encoded = encoded.unwrap_or_else(|error| unreachable!("no encoding fails: {error}"));
        self.change(key.0, Some(encoded));
    }

    pub(super) fn remove(&mut self, key: Key) {
        match self.file {
            Some(_) => self.change(key.0, None),
            None => self.forget_change(&key.0),
        }
    }

    pub(super) fn get<V: DeserializeOwned>(&self, key: &Key) -> Option<V> {
        match (self.changes.get(&key.0), &self.file) {
            (Some(changed), _) => self.decode(changed.as_ref()?),
            (None, Some(file)) => self.decode(&self.or_end(file.get(&key.0))??),
            (None, None) => None,
        }
    }

    pub(super) fn take<V: DeserializeOwned>(&mut self, key: Key) -> Option<V> {
        self.get(&key).inspect(|_| self.remove(key))
    }

    /// Up to `count` entries whose keys begin with `prefix` and come after `after`, in their order.
    pub(super) fn first<V: DeserializeOwned>(
        &mut self,
        prefix: &Key,
        after: Option<&Key>,
        count: usize,
    ) -> Vec<(Key, V)> {
        let from = after.map_or_else(|| prefix.clone(), |after| after.clone().byte(0)).0;
        let mut found = self.unchanged_in_file(&prefix.0, &from, count);
        // If the scan of the file stopped at `count`, the file may have more entries after the last
        // one found. So merge only the changes before that key, or the result could have a gap.
        let end = found.last().filter(|_| found.len() == count).map(|(key, _)| key.clone());
        let is_in_range =
            |key: &Vec<u8>| key.starts_with(&prefix.0) && end.as_ref().is_none_or(|end| key < end);
        let (mut skipped, mut added) = (Vec::new(), 0);
        for (key, value) in self.changes.range(from..).take_while(|(key, _)| is_in_range(key)) {
            match value {
                _ if added == count => break,
                Some(value) => {
                    found.push((key.clone(), value.clone()));
                    added += 1;
                }
                None => skipped.push(key.clone()),
            }
        }
        if skipped.len() >= SKIPPED_MAX {
            self.remove_from_file(&skipped);
        }
        found.sort_unstable();
        let decoded = |(key, value): (_, Vec<u8>)| Some((Key(key), self.decode(&value)?));
        found.into_iter().take(count).filter_map(decoded).collect()
    }

    /// Removes all entries, and gives the disk its room back.
    pub(super) fn clear(&mut self) {
        self.file = None;
        self.forget_changes();
    }

    fn unchanged_in_file(
        &self,
        prefix: &[u8],
        from: &[u8],
        count: usize,
    ) -> Vec<(Vec<u8>, Vec<u8>)> {
        let (mut found, mut replaced) = (Vec::new(), 0);
        let visit = |key: &[u8], value: &[u8]| {
            match self.changes.get(key) {
                _ if !key.starts_with(prefix) => return false,
                None => found.push((key.to_vec(), value.to_vec())),
                Some(changed) => replaced += usize::from(changed.is_some()),
            }
            // Entries with a new value count, too, because the caller finds them among the changes.
            found.len() + replaced < count
        };
        if let Some(file) = &self.file {
            self.or_end(file.scan(from, visit));
        }
        found
    }

    fn change(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.forget_change(&key);
        self.count(self.bytes + bytes_of(&key, value.as_ref()));
        self.changes.insert(key, value);
        if self.bytes >= self.flush_at {
            self.flush();
        }
    }

    fn forget_change(&mut self, key: &[u8]) {
        if let Some(value) = self.changes.remove(key) {
            self.count(self.bytes - bytes_of(key, value.as_ref()));
        }
    }

    fn forget_changes(&mut self) {
        self.changes.clear();
        self.count(0);
        if std::mem::replace(&mut self.flush_at, CHANGES_MAX) != CHANGES_MAX {
            lock(&self.faults).remove(self.name);
        }
    }

    fn count(&mut self, bytes: usize) {
        /// The budget's counters are shared, so they are not changed for each entry.
        const STEP: usize = 16 << 10;
        self.bytes = bytes;
        self.share.resize(bytes / STEP * STEP);
    }

    /// Whether the last flush to the file has failed. Only a failure changes `flush_at`.
    pub(super) fn is_failing(&self) -> bool {
        self.flush_at != CHANGES_MAX
    }

    pub(super) fn flush(&mut self) {
        let Err(error) = self.write_changes() else { return self.forget_changes() };
        // Back off: each attempt writes all changes, so wait until they have grown by an eighth or
        // more.
        self.flush_at = self.bytes + (self.bytes / 8).max(CHANGES_MAX);
        if lock(&self.faults).insert(self.name, error.to_string()).is_none() {
            tracing::warn!(%error, "{} stay in memory; set TMPDIR to a folder on a disk with room", self.name);
        }
    }

    fn write_changes(&mut self) -> Result<(), SpillError> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(self.folders.create_file()?),
        };
        file.write(self.changes.iter().map(|(key, value)| (&key[..], value.as_deref())))
    }

    /// Deletes the entries of these keys from the file, and drops their tombstones. If the write
    /// fails, the tombstones stay.
    fn remove_from_file(&mut self, keys: &[Vec<u8>]) {
        let removals = keys.iter().map(|key| (&key[..], None));
        if self.file.as_mut().is_some_and(|file| file.write(removals).is_ok()) {
            keys.iter().for_each(|key| self.forget_change(key));
        }
    }

    fn decode<V: DeserializeOwned>(&self, value: &[u8]) -> Option<V> {
        self.or_end(postcard::from_bytes(value).map_err(SpillError::from))
    }

    /// Ends the process if a read has failed. Work that cannot be read would wait for ever, whereas
    /// a restart finds it again in the store.
    fn or_end<T>(&self, read: Result<T, SpillError>) -> Option<T> {
        read.map_err(|error| self.vital.end(format!("the file with {} ({error})", self.name))).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map_in(folder: PathBuf) -> Map {
        let budget = MemoryBudget::new(1 << 30);
        Map::new("numbers", Folders::Only(folder), &budget, Vital::default(), Arc::default())
    }

    fn key(line: u64, number: i64) -> Key {
        Key::of(1).number(line).signed(number)
    }

    /// Applies the same random operations to `map` and to `model`, and checks that their results
    /// agree.
    fn compare(map: &mut Map, model: &mut BTreeMap<Key, String>, seed: u64) {
        let mut random = fastrand::Rng::with_seed(seed);
        for step in 0..6000 {
            let (line, number) = (random.u64(..3), random.i64(-1500..1500));
            let (key, prefix) = (key(line, number), Key::of(1).number(line));
            if random.u8(..10) < 7 {
                map.put(key.clone(), &format!("{step:500}"));
                model.insert(key, format!("{step:500}"));
                continue;
            }
            let (after, count) = (random.bool().then_some(&key), random.usize(1..4));
            let of_line =
                model.range(&prefix..).take_while(|(key, _)| key.0.starts_with(&prefix.0));
            let expected = of_line.filter(|(key, _)| Some(*key) > after).take(count);
            let expected =
                Vec::from_iter(expected.map(|(key, value)| (key.clone(), value.clone())));
            assert!(map.first(&prefix, after, count) == expected, "step {step}");
            let first = expected.into_iter().next().map_or(key, |(first, _)| first);
            assert!(map.take(first.clone()) == model.remove(&first), "step {step}");
        }
    }

    #[test]
    fn it_behaves_like_a_map_in_memory_but_keeps_little_there() {
        let (mut map, mut model) =
            (map_in(crate::memory::spill_folder().unwrap()), BTreeMap::new());
        compare(&mut map, &mut model, 1);
        assert!(map.file.is_some() && map.bytes < CHANGES_MAX && model.len() > 1500);
        map.clear();
        assert!(map.file.is_none() && map.first::<String>(&Key::of(1), None, 1).is_empty());
    }

    #[test]
    fn a_full_disk_loses_nothing_and_is_reported_while_it_lasts() {
        let (mut map, mut model) =
            (map_in(crate::memory::spill_folder().unwrap()), BTreeMap::new());
        compare(&mut map, &mut model, 2);
        map.file.as_ref().unwrap().limit(1);
        compare(&mut map, &mut model, 3);
        assert!(lock(&map.faults)["numbers"].contains("full"));
        assert!(map.share.bytes() > CHANGES_MAX);
        map.file.as_ref().unwrap().limit(1 << 20);
        map.flush();
        assert!(lock(&map.faults).is_empty());
        compare(&mut map, &mut model, 4);
        assert_eq!(map.vital.ended(), None);
    }

    #[test]
    fn it_works_without_a_folder() {
        let mut map = map_in("/no/such/folder".into());
        compare(&mut map, &mut BTreeMap::new(), 5);
        assert!(lock(&map.faults)["numbers"].contains("/no/such/folder"));
    }
}
