//! A row of a tree, or a change of one.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::range::KeyRange;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub key: Bytes,
    pub(super) kind: Kind,
    pub(super) value: Bytes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    Put,
    Insert,
    Delete,
    DeleteLazily,
    /// Only in a leaf. The value names the pages that have the real one.
    Blob,
}

impl Entry {
    pub(crate) fn put(key: Bytes, value: Bytes) -> Self {
        Self { key, kind: Kind::Put, value }
    }

    /// For a key that is known to be absent. A later deletion cancels it, and neither reaches a leaf.
    pub(crate) fn insert(key: Bytes, value: Bytes) -> Self {
        Self { key, kind: Kind::Insert, value }
    }

    /// The next checkpoint frees the room.
    pub(crate) fn delete(key: Bytes) -> Self {
        Self { key, kind: Kind::Delete, value: Bytes::new() }
    }

    /// For a small row with a random key. The deletion may wait in an inner page, until others share the cost of its leaf.
    pub(crate) fn delete_lazily(key: Bytes) -> Self {
        Self { key, kind: Kind::DeleteLazily, value: Bytes::new() }
    }

    pub(super) fn is_deletion(&self) -> bool {
        matches!(self.kind, Kind::Delete | Kind::DeleteLazily)
    }

    /// About what it takes in a page.
    pub(super) fn encoded_len(&self) -> usize {
        self.key.len() + self.value.len() + 4
    }

    /// The one change that does the same as `older` and then this one.
    pub(super) fn over(self, older: &Self) -> Option<Self> {
        assert_ne!(self.kind, Kind::Blob, "a blob is no change");
        // A later deletion would cancel only the insertion, and the older row would come back.
        debug_assert!(self.kind != Kind::Insert || older.is_deletion(), "{:?} exists", self.key);
        match (older.kind, self.kind) {
            (Kind::Insert, Kind::Delete | Kind::DeleteLazily) => None,
            (Kind::Insert, _) => Some(Self { kind: Kind::Insert, ..self }),
            (_, Kind::Insert) => Some(Self { kind: Kind::Put, ..self }),
            _ => Some(self),
        }
    }
}

/// Both lists and the result are in the order of their keys.
pub(super) fn merge(older: Vec<Entry>, newer: Vec<Entry>) -> Vec<Entry> {
    debug_assert!(are_ordered(&older) && are_ordered(&newer), "entries are out of order");
    if newer.is_empty() {
        return older;
    }
    let mut merged = Vec::with_capacity(older.len() + newer.len());
    let mut older = older.into_iter().peekable();
    for entry in newer {
        merged.extend(std::iter::from_fn(|| older.next_if(|old| old.key < entry.key)));
        match older.next_if(|old| old.key == entry.key) {
            Some(old) => merged.extend(entry.over(&old)),
            None => merged.push(entry),
        }
    }
    merged.extend(older);
    merged
}

/// Whether each key is greater than the one before it.
pub(super) fn are_ordered(entries: &[Entry]) -> bool {
    entries.is_sorted_by(|one, next| one.key < next.key)
}

pub(super) fn find<'a>(entries: &'a [Entry], key: &[u8]) -> Option<&'a Entry> {
    entries.get(entries.binary_search_by(|entry| entry.key[..].cmp(key)).ok()?)
}

pub(super) fn within<'a>(entries: &'a [Entry], range: &KeyRange) -> &'a [Entry] {
    let from = &entries[entries.partition_point(|entry| entry.key < range.start)..];
    &from[..from.partition_point(|entry| entry.key < range.end)]
}
