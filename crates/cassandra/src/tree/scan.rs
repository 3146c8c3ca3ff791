//! Reads the rows of a range, one leaf at a time.

use std::sync::Arc;

use super::entry::{Entry, merge, within};
use super::page::{Page, route};
use super::range::{KeyRange, after};
use super::snapshot::Snapshot;
use crate::error::Result;

/// How many entries a step takes from each layer. It grows, because most scans end early.
const FIRST_STEP: usize = 8;
const STEP_MAX: usize = 1024;

pub(crate) struct Scan<'a> {
    pub snapshot: &'a Snapshot,
    rest: KeyRange,
    pub(super) is_reverse: bool,
    step: usize,
    /// The next row is the last one.
    ready: Vec<Entry>,
}

impl Snapshot {
    pub(crate) fn scan(&self, range: KeyRange) -> Scan<'_> {
        Scan { snapshot: self, rest: range, is_reverse: false, step: FIRST_STEP, ready: Vec::new() }
    }
}

impl Scan<'_> {
    pub(crate) fn reversed_if(self, is_reverse: bool) -> Self {
        Self { is_reverse, ..self }
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Entry>> {
        while self.ready.is_empty() && !self.rest.is_empty() {
            // A long scan of cached pages must not keep heartbeats from their thread.
            if self.step == STEP_MAX {
                tokio::task::yield_now().await;
            }
            self.refill().await?;
        }
        Ok(self.ready.pop())
    }

    pub(crate) async fn take(&mut self, count: usize) -> Result<Vec<Entry>> {
        let mut rows = Vec::new();
        while rows.len() < count
            && let Some(row) = self.next().await?
        {
            rows.push(row);
        }
        Ok(rows)
    }

    pub(crate) async fn all(mut self) -> Result<Vec<Entry>> {
        self.take(usize::MAX).await
    }

    async fn refill(&mut self) -> Result<()> {
        let mut window = self.rest.clone();
        let path = self.descend(&mut window).await?;
        let mut rows = Vec::new();
        for (page, child) in path.iter().rev() {
            let entries = match &**page {
                Page::Leaf(rows) => rows,
                Page::Inner(children) => &children[*child].buffer,
            };
            rows = merge(rows, self.step_of(within(entries, &window).iter(), &mut window));
        }
        for overlay in [&self.snapshot.frozen, &self.snapshot.active] {
            rows = merge(rows, self.step_of(overlay.within(window.clone()), &mut window));
        }
        rows.retain(|row| !row.is_deletion() && window.contains(&row.key));
        if self.is_reverse {
            self.rest.end = window.start;
        } else {
            self.rest.start = window.end;
            rows.reverse();
        }
        self.ready = rows;
        self.step = STEP_MAX.min(self.step * 4);
        Ok(())
    }

    /// The pages from the root to the next leaf, each with the index of the child on that way. It narrows `window` to that leaf.
    async fn descend(&self, window: &mut KeyRange) -> Result<Vec<(Arc<Page>, usize)>> {
        let mut path = Vec::new();
        let mut next = self.snapshot.root;
        while let Some(link) = next.take() {
            let page = self.snapshot.pages.page(link.page).await?;
            let mut index = 0;
            if let Page::Inner(children) = &*page {
                index = match self.is_reverse {
                    true => children.partition_point(|it| it.first < window.end).saturating_sub(1),
                    false => route(children, &window.start),
                };
                if index > 0 && window.start < children[index].first {
                    window.start = children[index].first.clone();
                }
                if let Some(neighbour) = children.get(index + 1).filter(|it| it.first < window.end)
                {
                    window.end = neighbour.first.clone();
                }
                next = Some(children[index].link);
            }
            path.push((page, index));
        }
        Ok(path)
    }

    /// The next entries of a layer, in the order of their keys. It narrows `window` so that the layer has no others in it.
    fn step_of<'e>(
        &self,
        mut entries: impl DoubleEndedIterator<Item = &'e Entry>,
        window: &mut KeyRange,
    ) -> Vec<Entry> {
        if !self.is_reverse {
            let taken = entries.by_ref().take(self.step).cloned().collect();
            if let Some(left_out) = entries.next() {
                window.end = left_out.key.clone();
            }
            return taken;
        }
        let mut taken = Vec::from_iter(entries.by_ref().rev().take(self.step).cloned());
        if let Some(left_out) = entries.next_back() {
            window.start = after(&left_out.key);
        }
        taken.reverse();
        taken
    }
}
