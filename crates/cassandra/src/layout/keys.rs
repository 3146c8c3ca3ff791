//! The keys of a tree. The first byte says what a row is.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store::{ExecutionKey, WakeCursor};
use uuid::Uuid;

use crate::codec::{digest_of, encode};
use crate::tree::{Entry, KeyRange, PageId, prefixed};

/// The small rows that most checkpoints change come first, so that they share a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tag {
    Epoch = 1,
    /// A list of pages that no tree uses.
    Garbage = 2,
    /// A series of pages that a checkpoint has begun, and not ended.
    Unfinished = 3,
    /// A [`Body`] whose run is deleted.
    Deleted = 4,
    Counter = 5,
    /// A run that has owned rows.
    Owner = 6,
    Wake = 7,
    Current = 8,
    Index = 9,
    Run = 10,
    Body = 11,
    Audit = 12,
    /// The revision of an entry, in the tree of the registry.
    Revision = 13,
    /// The value of such an entry, unless it is removed.
    Registry = 14,
}

impl Tag {
    pub(crate) fn key(self, parts: &[&[u8]]) -> Bytes {
        let mut key = Vec::with_capacity(1 + parts.iter().map(|part| part.len()).sum::<usize>());
        key.push(self as u8);
        parts.iter().for_each(|part| key.extend_from_slice(part));
        key.into()
    }

    pub(crate) fn all(self) -> KeyRange {
        prefixed(&[self as u8])
    }
}

/// Bytes that have the order of their numbers.
pub(crate) fn ordered(number: i64) -> [u8; 8] {
    (number ^ i64::MIN).to_be_bytes()
}

/// The last bytes of a key.
pub(crate) fn suffix<const N: usize>(key: &[u8]) -> [u8; N] {
    key.last_chunk().copied().unwrap_or([0; N])
}

pub(crate) fn run(run_id: Uuid) -> Bytes {
    Tag::Run.key(&[run_id.as_bytes()])
}

pub(crate) fn current(slot: u16, namespace: Uuid, kind: u8, id: &str) -> Bytes {
    Tag::Current.key(&[namespace.as_bytes(), &digest_of(&(slot, kind, id))])
}

pub(crate) fn current_of(key: &ExecutionKey) -> Bytes {
    current(key.slot, key.namespace, key.kind, &key.id)
}

pub(crate) fn wake(WakeCursor { wake_at, run_id }: WakeCursor) -> Bytes {
    Tag::Wake.key(&[&ordered(wake_at), run_id.as_bytes()])
}

/// Entries of different nodes may have the same time.
pub(crate) fn audit(time: i64, node: Uuid) -> Bytes {
    Tag::Audit.key(&[&ordered(time), node.as_bytes()])
}

/// The row that has the garbage collector delete these pages. No page is in two lists.
pub(crate) fn garbage(pages: &[PageId]) -> Option<Entry> {
    Some(Entry::insert(Tag::Garbage.key(&[&encode(pages.first()?)]), encode(pages)))
}

/// Names the snapshot, the journal and the owned rows of a run. A run id that begins again gets another one, so a deletion
/// need not wait for these rows. The numbers grow, so runs that began together share pages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Body([u8; 16]);

impl Body {
    /// The length of what comes before the key of an owned row.
    pub(crate) const PREFIX_LEN: usize = 18;

    /// For the run that is the `index`th to begin in the log entry at `position`.
    pub(crate) fn new(tenure: u32, position: u64, index: u32) -> Self {
        Self(
            (u128::from(tenure) << 96 | u128::from(position) << 32 | u128::from(index))
                .to_be_bytes(),
        )
    }

    /// The body whose id follows the tag of a key.
    pub(crate) fn in_key(key: &[u8]) -> Self {
        Self(suffix(key.get(..17).unwrap_or_default()))
    }

    pub(crate) fn tagged(self, tag: Tag) -> Bytes {
        tag.key(&[&self.0])
    }

    pub(crate) fn all(self) -> KeyRange {
        prefixed(&self.tagged(Tag::Body))
    }

    pub(crate) fn snapshot(self) -> Bytes {
        Tag::Body.key(&[&self.0, &[0]])
    }

    pub(crate) fn record(self, seq: u64) -> Bytes {
        Tag::Body.key(&[&self.0, &[1], &seq.to_be_bytes()])
    }

    pub(crate) fn owned_row(self, key: &[u8]) -> Bytes {
        Tag::Body.key(&[&self.0, &[2], key])
    }
}
