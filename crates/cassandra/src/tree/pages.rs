//! Reads, writes and deletes pages, with a cache. A page never changes, so the cache and any one replica are never stale.

use std::cell::Cell;
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};

use bytes::Bytes;
use quick_cache::Weighter;
use quick_cache::sync::{Cache, DefaultLifecycle};
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::page::{BLOB_PAGE_BYTES, Blob, Link, Page, PageId};
use super::range::prefixed;
use crate::codec::encode;
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::{Result, unavailable};
use crate::tables::{Mutation, Partition, Selection, Table, Tables};
use crate::tuning::Tuning;

/// The key of the only row of a page's partition.
const ROW: Bytes = Bytes::from_static(&[0]);
/// Pages are written out of order, but an interrupted series has no gap of this length, except in a very large blob.
const GAP_MAX: u32 = 32;

tokio::task_local! {
    /// How many pages the present query has asked the database for.
    pub(crate) static READS_OF_QUERY: Cell<u64>;
}

#[derive(Clone)]
struct ByMemory;

impl Weighter<PageId, Arc<Page>> for ByMemory {
    fn weight(&self, _: &PageId, page: &Arc<Page>) -> u64 {
        page.memory() as u64
    }
}

pub(crate) struct Pages {
    tables: Arc<dyn Tables>,
    pub(super) tuning: Tuning,
    cache: Cache<PageId, Arc<Page>, ByMemory, BuildHasherDefault<DefaultHasher>>,
    /// Leaves room in the database for commits.
    write_permits: Semaphore,
    pub reads: AtomicU64,
    pub writes: AtomicU64,
}

fn partition(id: PageId) -> Partition {
    Partition { table: Table::Pages, name: encode(&id) }
}

impl Pages {
    pub(crate) fn new(tables: Arc<dyn Tables>, tuning: Tuning) -> Arc<Self> {
        let (count, bytes) = (tuning.cache_bytes / tuning.leaf_bytes, tuning.cache_bytes as u64);
        Arc::new(Self {
            tables,
            tuning,
            cache: Cache::with(
                count,
                bytes,
                ByMemory,
                BuildHasherDefault::new(),
                DefaultLifecycle::default(),
            ),
            write_permits: Semaphore::new(STATEMENTS / 2),
            reads: AtomicU64::new(0),
            writes: AtomicU64::new(0),
        })
    }

    async fn fetch(&self, id: PageId) -> Result<Bytes> {
        self.reads.fetch_add(1, Relaxed);
        let _ = READS_OF_QUERY.try_with(|count| count.set(count.get() + 1));
        let nearest = self.tables.read(partition(id), Selection::AtOneReplica(ROW)).await;
        if let Some(cell) = nearest.unwrap_or_default().pop() {
            return Ok(cell.value);
        }
        if let Some(bytes) = self.fetch_from_quorum(id).await? {
            return Ok(bytes);
        }
        let anywhere =
            self.tables.read(partition(id), Selection::AtAllReplicas(prefixed(&ROW))).await;
        let missing = || unavailable(format!("the page {}/{} is missing", id.series, id.number));
        anywhere?.pop().map(|cell| cell.value).ok_or_else(missing)
    }

    async fn fetch_from_quorum(&self, id: PageId) -> Result<Option<Bytes>> {
        let mut cells = self.tables.read(partition(id), Selection::Keys(vec![ROW])).await?;
        Ok(cells.pop().map(|cell| cell.value))
    }

    pub(super) async fn page(&self, id: PageId) -> Result<Arc<Page>> {
        if let Some(page) = self.cache.get(&id) {
            return Ok(page);
        }
        let read = async { Page::decode(&self.fetch(id).await?).map(Arc::new) };
        Box::pin(self.cache.get_or_insert_async(&id, read)).await
    }

    pub(crate) async fn blob(&self, blob: Blob) -> Result<Bytes> {
        let parts = concurrently(4, blob.pages().into_iter().map(|id| self.fetch(id)));
        let value = parts.await?.concat();
        if value.len() != blob.len {
            let PageId { series, number } = blob.first;
            return Err(unavailable(format!("the blob at page {series}/{number} is damaged")));
        }
        Ok(value.into())
    }

    /// Makes room in the cache, when pages are replaced.
    pub(crate) fn evict(&self, ids: &[PageId]) {
        ids.iter().for_each(|id| drop(self.cache.remove(id)));
    }

    pub(crate) async fn delete(&self, ids: &[PageId]) -> Result<()> {
        self.evict(ids);
        let deletions = ids.iter().map(|id| self.tables.write(partition(*id), Mutation::DELETE));
        concurrently(STATEMENTS / 2, deletions).await.map(drop)
    }

    /// All ids that an interrupted writer of a series may have used.
    pub(crate) async fn probe(&self, series: Uuid) -> Result<Vec<PageId>> {
        let mut ids = Vec::new();
        loop {
            let numbers = (ids.len() as u32..).take(GAP_MAX as usize);
            let window = Vec::from_iter(numbers.map(|number| PageId { series, number }));
            let found =
                concurrently(STATEMENTS, window.iter().map(|id| self.fetch_from_quorum(*id)));
            if found.await?.iter().all(Option::is_none) {
                return Ok(ids);
            }
            ids.extend(window);
        }
    }
}

/// Writes new pages, whose numbers count from 0.
pub(crate) struct Series<'a> {
    pub(super) pages: &'a Pages,
    id: Uuid,
    next: AtomicU32,
}

impl<'a> Series<'a> {
    pub(crate) fn new(pages: &'a Pages, id: Uuid) -> Self {
        Self { pages, id, next: AtomicU32::new(0) }
    }

    pub(crate) fn used_ids(&self) -> Vec<PageId> {
        (0..self.next.load(Relaxed)).map(|number| PageId { series: self.id, number }).collect()
    }

    /// Returns the id of the first one.
    async fn write(&self, parts: Vec<Bytes>) -> Result<PageId> {
        let _permit = self.pages.write_permits.acquire().await;
        let first =
            PageId { series: self.id, number: self.next.fetch_add(parts.len() as u32, Relaxed) };
        for (number, part) in (first.number..).zip(parts) {
            let place = partition(PageId { number, ..first });
            self.pages.tables.write(place, Mutation::put_once(ROW, part)).await?;
            self.pages.writes.fetch_add(1, Relaxed);
        }
        Ok(first)
    }

    pub(crate) async fn write_blob(&self, value: &Bytes) -> Result<Blob> {
        let parts = value.chunks(BLOB_PAGE_BYTES).map(|part| value.slice_ref(part)).collect();
        Ok(Blob { first: self.write(parts).await?, len: value.len() })
    }

    pub(super) async fn write_page(&self, page: &Page) -> Result<Link> {
        page.assert_sound();
        let bytes = encode(page);
        let id = self.write(vec![bytes.clone()]).await?;
        // The original would keep the memory of the pages that it was made from.
        self.pages.cache.insert(id, Arc::new(Page::decode(&bytes)?));
        Ok(Link { page: id, size: page.size() })
    }
}
