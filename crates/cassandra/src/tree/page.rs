//! What a page has.

use std::iter::Sum;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::entry::{Entry, Kind, are_ordered};
use crate::codec::decode;
use crate::error::Result;

/// The size of the pages of a blob.
pub(super) const BLOB_PAGE_BYTES: usize = 512 << 10;

/// An id never gets other bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct PageId {
    pub series: Uuid,
    pub number: u32,
}

/// A large value, in pages with consecutive numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Blob {
    pub(super) first: PageId,
    pub(super) len: usize,
}

impl Blob {
    pub(crate) fn pages(self) -> Vec<PageId> {
        let numbers = (self.first.number..).take(self.len.div_ceil(BLOB_PAGE_BYTES));
        numbers.map(|number| PageId { number, ..self.first }).collect()
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Size {
    pub rows: u64,
    pub bytes: u64,
}

impl Sum for Size {
    fn sum<I: Iterator<Item = Self>>(sizes: I) -> Self {
        sizes.fold(Self::default(), |a, b| Self { rows: a.rows + b.rows, bytes: a.bytes + b.bytes })
    }
}

impl Entry {
    pub(super) fn blob(&self) -> Result<Option<Blob>> {
        (self.kind == Kind::Blob).then(|| decode(&self.value)).transpose()
    }

    /// With its blob. A deletion has none.
    pub(crate) fn size(&self) -> Size {
        if self.is_deletion() {
            return Size::default();
        }
        Size { rows: 1, bytes: (self.key.len() + self.value_len()) as u64 }
    }

    /// Also of a value that is in a blob.
    pub(crate) fn value_len(&self) -> usize {
        self.blob().ok().flatten().map_or(self.value.len(), |blob| blob.len)
    }
}

/// Names a page, and says about how much is in it and below it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Link {
    pub page: PageId,
    pub size: Size,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct Child {
    /// No key of this child is less, and all keys of the child before it are.
    pub first: Bytes,
    pub link: Link,
    /// Changes that the child has not got yet.
    pub buffer: Vec<Entry>,
}

impl Child {
    fn assert_sound(&self, next: Option<&Self>) {
        let is_own = |key: &Bytes| self.first <= *key && next.is_none_or(|next| *key < next.first);
        assert!(is_own(&self.first), "the children of a page are out of order");
        assert!(are_ordered(&self.buffer), "the changes for a child are out of order");
        assert!(self.buffer.iter().all(|it| is_own(&it.key)), "a change waits at another child");
    }
}

/// All leaves have the same depth. No stored page is empty.
#[derive(Debug, Clone, Serialize)]
pub(super) enum Page {
    Leaf(Vec<Entry>),
    Inner(Vec<Child>),
}

/// A [`Page`] that borrows its bytes.
#[derive(Deserialize)]
enum Encoded<'a> {
    #[serde(borrow)]
    Leaf(EncodedEntries<'a>),
    #[serde(borrow)]
    Inner(Vec<(&'a [u8], Link, EncodedEntries<'a>)>),
}

type EncodedEntries<'a> = Vec<(&'a [u8], Kind, &'a [u8])>;

impl Page {
    /// Its keys and values share the memory of `bytes`.
    pub(super) fn decode(bytes: &Bytes) -> Result<Self> {
        let entry = |(key, kind, value)| Entry {
            key: bytes.slice_ref(key),
            kind,
            value: bytes.slice_ref(value),
        };
        let entries = |encoded: Vec<_>| encoded.into_iter().map(entry).collect();
        let child = |(first, link, buffer)| Child {
            first: bytes.slice_ref(first),
            link,
            buffer: entries(buffer),
        };
        Ok(match decode(bytes)? {
            Encoded::Leaf(rows) => Self::Leaf(entries(rows)),
            Encoded::Inner(children) => Self::Inner(children.into_iter().map(child).collect()),
        })
    }

    /// Called before a page is written. A page never changes, so a wrong one would hide rows for ever.
    pub(super) fn assert_sound(&self) {
        assert!(self.first_key().is_some(), "a page is empty");
        match self {
            Self::Leaf(rows) => {
                assert!(are_ordered(rows), "the rows of a leaf are out of order");
                assert!(!rows.iter().any(Entry::is_deletion), "a leaf has a deletion");
            }
            Self::Inner(children) => {
                for (index, child) in children.iter().enumerate() {
                    child.assert_sound(children.get(index + 1));
                }
            }
        }
    }

    pub(super) fn first_key(&self) -> Option<&Bytes> {
        match self {
            Self::Leaf(rows) => rows.first().map(|row| &row.key),
            Self::Inner(children) => children.first().map(|child| &child.first),
        }
    }

    pub(super) fn size(&self) -> Size {
        match self {
            Self::Leaf(rows) => rows.iter().map(Entry::size).sum(),
            Self::Inner(children) => {
                let buffered = children.iter().flat_map(|child| &child.buffer).map(Entry::size);
                children.iter().map(|child| child.link.size).chain(buffered).sum()
            }
        }
    }

    pub(super) fn memory(&self) -> usize {
        let of = |entries: &[Entry]| {
            entries.iter().map(Entry::encoded_len).sum::<usize>() + size_of_val(entries)
        };
        match self {
            Self::Leaf(rows) => of(rows),
            Self::Inner(children) => {
                children.iter().map(|it| size_of::<Child>() + it.first.len() + of(&it.buffer)).sum()
            }
        }
    }
}

/// The index of the child that has a key, or would get it.
pub(super) fn route(children: &[Child], key: &[u8]) -> usize {
    children.partition_point(|child| child.first[..] <= *key).saturating_sub(1)
}
