//! A tree at one moment.

use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;

use super::entry::{Entry, find, merge, within};
use super::overlay::Overlay;
use super::page::{Link, Page, Size, route};
use super::pages::Pages;
use super::range::KeyRange;
use crate::codec::decode;
use crate::concurrency::concurrently;
use crate::error::Result;

/// Cheap to clone. It stays readable until the garbage collector deletes the pages that later checkpoints have replaced.
#[derive(Clone)]
pub(crate) struct Snapshot {
    pub(super) pages: Arc<Pages>,
    pub root: Option<Link>,
    /// What a checkpoint is writing.
    pub(super) frozen: Overlay,
    pub(super) active: Overlay,
}

impl Snapshot {
    pub(crate) fn new(pages: &Arc<Pages>, root: Option<Link>, changes: Vec<Entry>) -> Self {
        let (frozen, active) = Default::default();
        let mut snapshot = Self { pages: Arc::clone(pages), root, frozen, active };
        snapshot.apply(changes);
        snapshot
    }

    pub(crate) fn apply(&mut self, changes: Vec<Entry>) {
        changes.into_iter().for_each(|change| self.active.apply(change));
    }

    /// Sets all changes so far aside for a checkpoint.
    pub(crate) fn freeze(&mut self) {
        let active = std::mem::take(&mut self.active);
        if self.frozen.memory() == 0 {
            self.frozen = active;
        } else {
            active.entries().into_iter().for_each(|change| self.frozen.apply(change));
        }
    }

    /// `root` has all changes up to the last [`Self::freeze`].
    pub(crate) fn replace_root(&mut self, root: Option<Link>) {
        self.root = root;
        self.frozen = Overlay::default();
    }

    /// All that the root lacks, in the order of the keys.
    pub(crate) fn changes(&self) -> Vec<Entry> {
        merge(self.frozen.entries(), self.active.entries())
    }

    pub(crate) fn overlay_memory(&self) -> usize {
        self.frozen.memory() + self.active.memory()
    }

    /// The newest entry for a key, which may be a deletion.
    async fn entry(&self, key: &[u8]) -> Result<Option<Entry>> {
        let mut found = self.active.get(key).or_else(|| self.frozen.get(key)).cloned();
        let mut next = self.root;
        while let (None, Some(link)) = (&found, next.take()) {
            found = match &*self.pages.page(link.page).await? {
                Page::Leaf(rows) => find(rows, key).cloned(),
                Page::Inner(children) => {
                    let child = &children[route(children, key)];
                    next = Some(child.link);
                    find(&child.buffer, key).cloned()
                }
            };
        }
        Ok(found)
    }

    pub(crate) async fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        match self.entry(key).await? {
            Some(entry) if !entry.is_deletion() => self.value(&entry).await.map(Some),
            _ => Ok(None),
        }
    }

    pub(crate) async fn get_decoded<T: DeserializeOwned>(&self, key: Bytes) -> Result<Option<T>> {
        self.get(&key).await?.map(|value| decode(&value)).transpose()
    }

    /// The value of a row. It is a copy, so that it keeps no page in memory.
    pub(crate) async fn value(&self, row: &Entry) -> Result<Bytes> {
        match row.blob()? {
            Some(blob) => Box::pin(self.pages.blob(blob)).await,
            None => Ok(Bytes::copy_from_slice(&row.value)),
        }
    }

    pub(crate) async fn values(&self, rows: &[Entry]) -> Result<Vec<Bytes>> {
        concurrently(4, rows.iter().map(|row| self.value(row))).await
    }

    pub(crate) async fn decoded<T: DeserializeOwned>(&self, row: &Entry) -> Result<T> {
        match row.blob()? {
            Some(_) => decode(&self.value(row).await?),
            None => decode(&row.value),
        }
    }

    /// At least the size of a range: rows that were replaced or deleted lately may count. It reads the pages at both ends.
    pub(crate) async fn estimate(&self, range: &KeyRange) -> Result<Size> {
        if range.is_empty() {
            return Ok(Size::default());
        }
        let size_in =
            |entries: &[Entry]| within(entries, range).iter().map(Entry::size).sum::<Size>();
        let overlays = [&self.frozen, &self.active];
        let mut sizes: Vec<Size> =
            overlays.map(|it| it.within(range.clone()).map(Entry::size).sum()).into();
        let mut ends = Vec::from_iter(self.root);
        while let Some(link) = ends.pop() {
            match &*self.pages.page(link.page).await? {
                Page::Leaf(rows) => sizes.push(size_in(rows)),
                Page::Inner(children) => {
                    let last = route(children, &range.end);
                    for (index, child) in
                        children[..=last].iter().enumerate().skip(route(children, &range.start))
                    {
                        sizes.push(size_in(&child.buffer));
                        if range.start <= child.first && index < last {
                            sizes.push(child.link.size);
                        } else {
                            ends.push(child.link);
                        }
                    }
                }
            }
        }
        Ok(sizes.into_iter().sum())
    }
}
