//! The changes that no page has yet. A clone costs nothing, and never changes.

use bytes::Bytes;
use rpds::RedBlackTreeMapSync;

use super::entry::Entry;
use super::range::KeyRange;

/// The memory of the map and the allocator for one entry.
const OVERHEAD: usize = 200;

#[derive(Clone, Default)]
pub(super) struct Overlay {
    entries: RedBlackTreeMapSync<Bytes, Entry>,
    memory: usize,
}

impl Overlay {
    pub(super) fn apply(&mut self, change: Entry) {
        let key = change.key.clone();
        let combined = match self.entries.get(&key) {
            Some(older) => {
                self.memory -= older.encoded_len() + OVERHEAD;
                change.over(older)
            }
            None => Some(change),
        };
        match combined {
            Some(entry) => {
                self.memory += entry.encoded_len() + OVERHEAD;
                self.entries.insert_mut(key, entry);
            }
            None => drop(self.entries.remove_mut(&key)),
        }
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.entries.get(key)
    }

    /// The range must not end before it starts.
    pub(super) fn within(&self, range: KeyRange) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries.range(range).map(|(_, entry)| entry)
    }

    pub(super) fn entries(&self) -> Vec<Entry> {
        self.entries.values().cloned().collect()
    }

    pub(super) fn memory(&self) -> usize {
        self.memory
    }
}
