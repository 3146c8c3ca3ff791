//! Turns a tree and its changes into a new tree, which shares the pages that stay as they are.

use std::collections::BTreeSet;
use std::sync::Mutex;

use futures_util::future::BoxFuture;

use super::entry::{Entry, Kind, find, merge};
use super::page::{Child, Link, Page, PageId};
use super::pages::Series;
use crate::codec::encode;
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::{Result, unavailable};
use crate::sync::lock;

/// How many children of one page are changed at a time.
const BRANCHES: usize = 4;

pub(crate) struct Rewritten {
    pub root: Option<Link>,
    /// The pages that the new tree does not use.
    pub garbage: Vec<PageId>,
}

/// `changes` are in the order of their keys.
pub(crate) async fn rewrite(
    series: &Series<'_>,
    root: Option<Link>,
    changes: Vec<Entry>,
) -> Result<Rewritten> {
    if changes.is_empty() {
        return Ok(Rewritten { root, garbage: Vec::new() });
    }
    let rewriter = Rewriter { series, garbage: Mutex::default() };
    let mut top = match root {
        Some(root) => rewriter.change(root, changes).await?,
        None => rewriter.change_leaf(Vec::new(), changes).await?,
    };
    while let Page::Inner(children) = &top
        && let [only] = &children[..]
    {
        top = rewriter.change(only.link, only.buffer.clone()).await?;
    }
    let mut level = rewriter.write(top).await?;
    while level.len() > 1 {
        level = rewriter.write(Page::Inner(level)).await?;
    }
    let garbage = std::mem::take(&mut *lock(&rewriter.garbage));
    debug_assert_eq!(BTreeSet::from_iter(&garbage).len(), garbage.len(), "a page is freed twice");
    Ok(Rewritten { root: level.pop().map(|child| child.link), garbage })
}

struct Rewriter<'a> {
    series: &'a Series<'a>,
    garbage: Mutex<Vec<PageId>>,
}

/// A child of a page that is being changed.
enum Slot {
    Kept(Child),
    /// It is not written yet, and may have any size.
    Changed(Page),
}

impl Rewriter<'_> {
    fn change(&self, link: Link, changes: Vec<Entry>) -> BoxFuture<'_, Result<Page>> {
        Box::pin(async move {
            let page = Page::clone(&*self.series.pages.page(link.page).await?);
            lock(&self.garbage).push(link.page);
            match page {
                Page::Leaf(rows) => self.change_leaf(rows, changes).await,
                Page::Inner(children) => self.change_inner(children, changes).await,
            }
        })
    }

    async fn change_leaf(&self, rows: Vec<Entry>, changes: Vec<Entry>) -> Result<Page> {
        for row in &rows {
            if let Some(blob) = row.blob()?
                && find(&changes, &row.key).is_some()
            {
                lock(&self.garbage).extend(blob.pages());
            }
        }
        let mut rows = merge(rows, changes);
        rows.retain(|row| !row.is_deletion());
        let large =
            rows.iter_mut().filter(|row| row.value.len() > self.series.pages.tuning.inline_bytes);
        concurrently(STATEMENTS, large.map(|row| self.move_to_blob(row))).await?;
        Ok(Page::Leaf(rows))
    }

    async fn move_to_blob(&self, row: &mut Entry) -> Result<()> {
        row.value = encode(&self.series.write_blob(&row.value).await?);
        row.kind = Kind::Blob;
        Ok(())
    }

    async fn change_inner(
        &self,
        mut children: Vec<Child>,
        mut changes: Vec<Entry>,
    ) -> Result<Page> {
        if let Some((child, least)) = children.first_mut().zip(changes.first()) {
            child.first = (&child.first).min(&least.key).clone();
        }
        for child in children.iter_mut().rev() {
            let own = changes.split_off(changes.partition_point(|change| change.key < child.first));
            child.buffer = merge(std::mem::take(&mut child.buffer), own);
        }
        assert!(changes.is_empty(), "an inner page has no child for some changes");
        let slots =
            concurrently(BRANCHES, children.into_iter().map(|child| self.flush_if_due(child)))
                .await?;
        let slots = self.join_neighbours(slots).await?;
        let written = concurrently(
            STATEMENTS,
            slots.into_iter().map(|slot| async {
                match slot {
                    Slot::Kept(child) => Ok(vec![child]),
                    Slot::Changed(page) => self.write(page).await,
                }
            }),
        );
        Ok(Page::Inner(written.await?.into_iter().flatten().collect()))
    }

    async fn flush_if_due(&self, child: Child) -> Result<Slot> {
        let bytes: usize = child.buffer.iter().map(Entry::encoded_len).sum();
        let deletions = child.buffer.iter().filter(|change| change.is_deletion()).count() as u64;
        let is_due = bytes > self.series.pages.tuning.buffer_bytes
            || 2 * deletions >= child.link.size.rows
            || child.buffer.iter().any(|change| change.kind == Kind::Delete);
        if !is_due {
            return Ok(Slot::Kept(child));
        }
        self.change(child.link, child.buffer).await.map(Slot::Changed)
    }

    /// Makes one slot of changed neighbours, and of a small page and its neighbour.
    async fn join_neighbours(&self, slots: Vec<Slot>) -> Result<Vec<Slot>> {
        let mut joined = Vec::new();
        for mut slot in slots {
            if matches!(&slot, Slot::Changed(page) if page.first_key().is_none()) {
                continue;
            }
            if let Some(left) = joined.pop_if(|left| self.belong_together(left, &slot)) {
                slot = Slot::Changed(join(self.page_of(left).await?, self.page_of(slot).await?)?);
            }
            joined.push(slot);
        }
        Ok(joined)
    }

    fn belong_together(&self, left: &Slot, right: &Slot) -> bool {
        let tuning = &self.series.pages.tuning;
        match (left, right) {
            (Slot::Kept(_), Slot::Kept(_)) => false,
            (Slot::Changed(_), Slot::Changed(_)) => true,
            (Slot::Changed(page), _) | (_, Slot::Changed(page)) => match page {
                Page::Leaf(rows) => {
                    rows.iter().map(Entry::encoded_len).sum::<usize>() <= tuning.leaf_bytes / 4
                }
                Page::Inner(children) => children.len() <= tuning.children_max / 4,
            },
        }
    }

    async fn page_of(&self, slot: Slot) -> Result<Page> {
        match slot {
            Slot::Kept(child) => self.change(child.link, child.buffer).await,
            Slot::Changed(page) => Ok(page),
        }
    }

    /// Writes as many pages as it takes, which may be none.
    async fn write(&self, page: Page) -> Result<Vec<Child>> {
        let tuning = &self.series.pages.tuning;
        let pages: Vec<Page> = match page {
            Page::Leaf(rows) => {
                split(rows, tuning.leaf_bytes, Entry::encoded_len).map(Page::Leaf).collect()
            }
            Page::Inner(children) => {
                split(children, tuning.children_max, |_| 1).map(Page::Inner).collect()
            }
        };
        let written = pages.into_iter().map(|page| async move {
            let Some(first) = page.first_key().cloned() else { unreachable!("a part is empty") };
            Ok(Child { first, link: self.series.write_page(&page).await?, buffer: Vec::new() })
        });
        concurrently(STATEMENTS, written).await
    }
}

fn join(mut left: Page, right: Page) -> Result<Page> {
    match (&mut left, right) {
        (Page::Leaf(rows), Page::Leaf(more)) => rows.extend(more),
        (Page::Inner(children), Page::Inner(more)) => children.extend(more),
        _ => return Err(unavailable("a tree is damaged: its leaves have different depths")),
    }
    Ok(left)
}

/// Parts of about the same weight. Each exceeds `weight_max` by less than one item.
fn split<T>(
    items: Vec<T>,
    weight_max: usize,
    weight: fn(&T) -> usize,
) -> impl Iterator<Item = Vec<T>> {
    let total: usize = items.iter().map(weight).sum();
    let mut parts = Vec::from_iter((0..total.div_ceil(weight_max)).map(|_| Vec::new()));
    let mut before = 0;
    for item in items {
        let index = before * parts.len() / total;
        before += weight(&item);
        parts[index].push(item);
    }
    parts.into_iter().filter(|part| !part.is_empty())
}
