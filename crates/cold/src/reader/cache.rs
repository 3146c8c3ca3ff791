//! What was read from the buckets in the last seconds.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::memory_limit::scaled;
use tokio::time::Instant;

use crate::format::{Block, Directory, Index, PackName};

pub(super) const BYTES_MAX: usize = 32 << 20;
/// Enough for the pages of a history or of a list, and for a describe beside them. A purge or a loss shows after this time.
pub(super) const AGE_MAX: Duration = Duration::from_secs(5);
/// About what the cache itself needs for an item.
const ITEM_BYTES: usize = 512;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// Of this generation, or of the one that has replaced it.
    Index(PackName),
    Directory(PackName),
    Block(PackName, usize),
}

#[derive(Debug, Clone)]
pub(super) enum Item {
    Index(Arc<Index>),
    Directory(Arc<Directory>),
    Block(Arc<Block>),
}

#[derive(Debug, Default)]
pub(super) struct Cache {
    items: BTreeMap<Key, Item>,
    /// The oldest comes first. Each has the time of its reading, and its size.
    order: VecDeque<(Key, Instant, usize)>,
    bytes: usize,
}

impl Cache {
    pub(super) fn get(&mut self, key: Key) -> Option<Item> {
        self.trim();
        self.items.get(&key).cloned()
    }

    pub(super) fn put(&mut self, key: Key, item: Item, bytes: usize) {
        let bytes = bytes + ITEM_BYTES;
        if bytes > scaled(BYTES_MAX) || self.items.contains_key(&key) {
            return;
        }
        self.items.insert(key, item);
        self.order.push_back((key, Instant::now(), bytes));
        self.bytes += bytes;
        self.trim();
    }

    fn trim(&mut self) {
        while let Some(&(key, read, bytes)) = self.order.front()
            && (self.bytes > scaled(BYTES_MAX) || read.elapsed() >= AGE_MAX)
        {
            self.order.pop_front();
            self.items.remove(&key);
            self.bytes -= bytes;
        }
    }
}
