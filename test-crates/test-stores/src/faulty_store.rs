//! A store that fails on demand.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use base::sync::{Mutex, lock};
use bytes::Bytes;
use store::expiry::{DeadlinePage, DeadlineQuery, ExpiredPage, ExpiredQuery};
use store::usage::{Size, Usage};
use store::{
    Batch, Changes, Check, Column, ExecutionKey, Filter, Loaded, MemoryStore, OrderBy, Page,
    RecordRange, Stats, Store, StoreError, StoreFuture, Value, Wake, WakeCursor,
};
use tokio::sync::watch;
use uuid::Uuid;

/// Passes all calls on to a store in memory, and fails in the ways that a test chooses.
#[derive(Default)]
pub struct FaultyStore {
    pub inner: MemoryStore,
    /// How many of the next commits fail.
    pub failing: AtomicU32,
    /// How many of the next epochs cannot be opened.
    pub closed: AtomicU32,
    /// While this is set, the shards do not learn that their epochs cannot be opened.
    pub refusals_wait: watch::Sender<bool>,
    /// The next commit that fails is written nevertheless, and the caller cannot know it.
    pub ambiguous: AtomicBool,
    /// The last commit that has failed, unless it was written. A test may write it later.
    pub failed: Mutex<Option<Batch>>,
    /// The most deletions in one commit.
    pub deletions_max: AtomicUsize,
    /// Deletions do not become durable until something else is written.
    pub deletions_wait: watch::Sender<bool>,
    /// While this is set, no commit becomes durable.
    pub stalled: watch::Sender<bool>,
    /// The number of writes in commits that came while `stalled` was set.
    pub writes_stalled: AtomicUsize,
    /// The next commit panics, in the shard that asks for it.
    pub panics: AtomicBool,
    /// The disk is full. Only transactions that write nothing succeed.
    pub full: AtomicBool,
    /// How often [`Store::probe`] was called.
    pub probes: AtomicU32,
    /// How long [`Store::probe`] takes.
    pub probe_time: Mutex<Option<Duration>>,
    /// How often [`Store::list`] and [`Store::count`] were called.
    pub searches: AtomicU32,
    /// While this is set, [`Store::disk`] does not return.
    pub disk_hangs: AtomicBool,
    /// How often [`Store::disk`] was called.
    pub disk_calls: AtomicU32,
    /// Counts fail if their filter has this text.
    pub uncountable: Mutex<Option<&'static str>>,
    /// The record with this number is missing in all journals.
    pub missing: AtomicU64,
    /// Records of this run contradict what is stored.
    pub contradicted: Mutex<Option<Uuid>>,
    /// How often [`Store::expired`] was called.
    pub expiry_reads: AtomicU32,
    /// While this is set, [`Store::expired`] does not answer.
    pub expiry_waits: watch::Sender<bool>,
    /// Writes fail as in a store whose writer has ended.
    pub ended: AtomicBool,
}

impl FaultyStore {
    pub fn fail_next(&self, commits: u32) {
        self.failing.store(commits, Ordering::SeqCst);
    }
}

/// Does not answer at once, like a store over a network.
fn later<T: 'static>(answer: StoreFuture<T>) -> StoreFuture<T> {
    Box::pin(async move {
        tokio::task::yield_now().await;
        answer.await
    })
}

impl Store for FaultyStore {
    fn commit(&self, batch: Batch) -> StoreFuture<()> {
        let deletions = batch.writes.iter().filter(|write| write.delete).count();
        self.deletions_max.fetch_max(deletions, Ordering::SeqCst);
        if deletions < batch.writes.len() {
            self.deletions_wait.send_replace(false);
        }
        assert!(!self.panics.swap(false, Ordering::SeqCst), "as asked");
        if self.ended.load(Ordering::SeqCst) {
            return Box::pin(async { Err(StoreError::Closed) });
        }
        let failing =
            self.failing.try_update(Ordering::SeqCst, Ordering::SeqCst, |n| n.checked_sub(1));
        if failing.is_ok() {
            if self.ambiguous.swap(false, Ordering::SeqCst) {
                drop(self.inner.commit(batch));
            } else {
                *lock(&self.failed) = Some(batch);
            }
            return Box::pin(async { Err(disk_full()) });
        }
        let contradicted = *lock(&self.contradicted);
        let mut records = batch.writes.iter().filter(|write| write.record.is_some());
        if let Some(write) = records.find(|write| Some(write.key.run_id) == contradicted) {
            let refusal =
                StoreError::Conflict { run_id: write.key.run_id, cause: "as asked".into() };
            return Box::pin(async { Err(refusal) });
        }
        let mut stalled = self.stalled.subscribe();
        if *stalled.borrow() {
            let writes = batch.writes.len();
            self.writes_stalled.fetch_add(writes, Ordering::SeqCst);
        }
        let committed = self.inner.commit(batch);
        let mut wait = self.deletions_wait.subscribe();
        Box::pin(async move {
            wait.wait_for(|wait| !wait).await.unwrap();
            stalled.wait_for(|stalled| !stalled).await.unwrap();
            committed.await
        })
    }
    fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64> {
        if self.ended.load(Ordering::SeqCst) {
            return Box::pin(async { Err(StoreError::Closed) });
        }
        let closed =
            self.closed.try_update(Ordering::SeqCst, Ordering::SeqCst, |n| n.checked_sub(1));
        if closed.is_ok() {
            let mut wait = self.refusals_wait.subscribe();
            return Box::pin(async move {
                wait.wait_for(|wait| !wait).await.unwrap();
                Err(disk_full())
            });
        }
        self.inner.open_epoch(shard, last)
    }
    fn current(
        &self,
        slot: u16,
        namespace: Uuid,
        kind: u8,
        id: &str,
    ) -> StoreFuture<Option<ExecutionKey>> {
        later(self.inner.current(slot, namespace, kind, id))
    }
    fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>> {
        later(self.inner.load(key))
    }
    fn owned_rows(
        &self,
        key: &ExecutionKey,
        query: store::RowQuery,
    ) -> StoreFuture<store::FoundRows> {
        self.inner.owned_rows(key, query)
    }

    fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>> {
        let missing = self.missing.load(Ordering::SeqCst);
        let records = self.inner.records(key, range);
        Box::pin(async move {
            let mut records = records.await?;
            records.retain(|(seq, _)| *seq != missing);
            Ok(records)
        })
    }
    fn wakes(
        &self,
        slots: std::ops::Range<u16>,
        before: i64,
        after: Option<WakeCursor>,
        limit: usize,
    ) -> StoreFuture<Vec<Wake>> {
        self.inner.wakes(slots, before, after, limit)
    }
    fn deadlines(&self, query: DeadlineQuery) -> StoreFuture<DeadlinePage> {
        later(self.inner.deadlines(query))
    }

    fn expired(&self, query: ExpiredQuery) -> StoreFuture<ExpiredPage> {
        self.expiry_reads.fetch_add(1, Ordering::SeqCst);
        let (page, mut waits) = (self.inner.expired(query), self.expiry_waits.subscribe());
        later(Box::pin(async move {
            waits.wait_for(|waits| !waits).await.unwrap();
            page.await
        }))
    }

    fn list(
        &self,
        namespace: Uuid,
        filter: &Filter,
        order: &[OrderBy],
        after: Option<&[u8]>,
        limit: usize,
    ) -> StoreFuture<Page> {
        self.searches.fetch_add(1, Ordering::SeqCst);
        self.inner.list(namespace, filter, order, after, limit)
    }
    fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> StoreFuture<Vec<(Vec<Value>, u64)>> {
        self.searches.fetch_add(1, Ordering::SeqCst);
        if lock(&self.uncountable).is_some_and(|text| format!("{filter:?}").contains(text)) {
            return Box::pin(async { Err(disk_full()) });
        }
        self.inner.count(namespace, filter, group_by)
    }
    fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes> {
        self.inner.registry_read(prefix, after)
    }
    fn registry_write(
        &self,
        prefix: &str,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Vec<store::AuditEntry>,
    ) -> StoreFuture<u64> {
        self.inner.registry_write(prefix, known, writes, audit)
    }
    fn audit_append(&self, entries: Vec<store::AuditEntry>) -> StoreFuture<()> {
        self.inner.audit_append(entries)
    }
    fn audit_list(&self, query: store::AuditQuery) -> StoreFuture<store::AuditPage> {
        self.inner.audit_list(query)
    }
    fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()> {
        self.inner.audit_trim(before, count_max)
    }
    fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>> {
        self.inner.meta_get(key)
    }
    fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()> {
        if !writes.is_empty() && self.full.load(Ordering::SeqCst) {
            return Box::pin(async { Err(disk_full()) });
        }
        self.inner.meta_put(writes)
    }
    fn probe(&self) -> StoreFuture<()> {
        self.probes.fetch_add(1, Ordering::SeqCst);
        if self.full.load(Ordering::SeqCst) {
            return Box::pin(async { Err(disk_full()) });
        }
        let probed = self.inner.probe();
        let Some(time) = *lock(&self.probe_time) else { return probed };
        Box::pin(async move {
            tokio::time::sleep(time).await;
            probed.await
        })
    }
    fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>> {
        self.inner.meta_scan(prefix)
    }
    fn check(&self) -> StoreFuture<Check> {
        self.inner.check()
    }
    fn stats(&self) -> Stats {
        self.inner.stats()
    }
    fn disk(&self) -> Option<store::Disk> {
        self.disk_calls.fetch_add(1, Ordering::SeqCst);
        while self.disk_hangs.load(Ordering::SeqCst) {
            #[expect(clippy::disallowed_methods, reason = "this thread waits for a condition")]
            std::thread::sleep(Duration::from_millis(10));
        }
        None
    }
    fn size(&self) -> StoreFuture<Option<Size>> {
        self.inner.size()
    }

    fn usage(&self) -> StoreFuture<Usage> {
        self.inner.usage()
    }

    fn packs(&self) -> Option<Arc<dyn store::packs::Packs>> {
        self.inner.packs()
    }

    fn raise_format(&self) -> StoreFuture<()> {
        self.inner.raise_format()
    }

    fn close(&self) -> StoreFuture<()> {
        self.inner.close()
    }
}

pub fn disk_full() -> StoreError {
    StoreError::Unavailable { cause: "disk full".into() }
}
