//! Passes each method of [`Store`] to its queue or its request.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use filter::{Column, Filter, OrderBy, Value};
use futures_util::TryFutureExt as _;
use futures_util::future::try_join;
use store::expiry::{DeadlinePage, DeadlineQuery, ExpiredPage, ExpiredQuery};
use store::usage::{Size, Usage};
use store::{
    AuditEntry, AuditPage, AuditQuery, Batch, Changes, Check, ExecutionKey, FoundRows, Loaded,
    Page, RecordRange, RowQuery, Stats, Store, StoreError, StoreFuture, Wake, WakeCursor,
};
use uuid::Uuid;

use super::CassandraStore;
use crate::layout::keys;
use crate::lists::count::Count;
use crate::lists::list::List;
use crate::membership::moves;
use crate::node::End;
use crate::queues::{RegistryChange, Work};
use crate::reads::owners::{ask_all, ask_owner};
use crate::reads::{audit, check, due, runs, usage};
use crate::sync::lock;
use crate::{notes, registry};

impl Store for CassandraStore {
    fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64> {
        let work = Work::OpenEpoch { shard, last };
        // A hand-over goes on after its caller has timed out, and must not take a shard that was opened again.
        if last.is_some() || (self.node.shard(shard).is_some() && !self.node.is_moving()) {
            return self.node.submit(work);
        }
        let taken = self.take(vec![shard]);
        self.node.call(|node| taken.and_then(move |()| node.submit(work)))
    }

    fn commit(&self, batch: Batch) -> StoreFuture<()> {
        Box::pin(self.node.submit(Work::Commit(batch)).map_ok(drop))
    }

    fn current(
        &self,
        slot: u16,
        namespace: Uuid,
        kind: u8,
        id: &str,
    ) -> StoreFuture<Option<ExecutionKey>> {
        self.node.call(|node| {
            ask_owner(node, slot, runs::Current(keys::current(slot, namespace, kind, id)))
        })
    }

    fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>> {
        self.node.call(|node| ask_owner(node, key.slot, runs::Load(key.clone())))
    }

    fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>> {
        self.node.call(|node| ask_owner(node, key.slot, runs::Records(key.clone(), range)))
    }

    fn owned_rows(&self, key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows> {
        self.node.call(|node| ask_owner(node, key.slot, runs::OwnedRows(key.clone(), query)))
    }

    fn wakes(
        &self,
        slots: Range<u16>,
        before: i64,
        after: Option<WakeCursor>,
        limit: usize,
    ) -> StoreFuture<Vec<Wake>> {
        self.wakes_of(&[slots], before, after, limit)
    }

    fn wakes_of(
        &self,
        slots: &[Range<u16>],
        before: i64,
        after: Option<WakeCursor>,
        limit: usize,
    ) -> StoreFuture<Vec<Wake>> {
        let query =
            DeadlineQuery { slots: slots.into(), before, after, limit, examined_max: usize::MAX };
        self.node.call(|node| {
            due::wakes(node, due::Wakes { query, with_expiries: true }).map_ok(|page| page.wakes)
        })
    }

    fn deadlines(&self, query: DeadlineQuery) -> StoreFuture<DeadlinePage> {
        self.node.call(|node| due::wakes(node, due::Wakes { query, with_expiries: false }))
    }

    fn expired(&self, query: ExpiredQuery) -> StoreFuture<ExpiredPage> {
        self.node.call(|node| due::expired(node, query))
    }

    fn list(
        &self,
        namespace: Uuid,
        filter: &Filter,
        order: &[OrderBy],
        after: Option<&[u8]>,
        limit: usize,
    ) -> StoreFuture<Page> {
        let list = List::new(namespace, filter, order, after, limit);
        self.node.call(|node| async { list?.page(node).await })
    }

    fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> StoreFuture<Vec<(Vec<Value>, u64)>> {
        self.node.call(|node| {
            Count { namespace, filter: filter.clone(), group_by: group_by.into() }.groups(node)
        })
    }

    fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes> {
        let prefix = prefix.to_owned();
        self.node.call(|node| async move {
            registry::read(&node.database, &node.database.state().await?.registry, &prefix, after)
                .await
        })
    }

    fn registry_write(
        &self,
        prefix: &str,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Vec<AuditEntry>,
    ) -> StoreFuture<u64> {
        let condition = Some((prefix.to_owned(), known));
        self.node.change_registry(RegistryChange {
            condition,
            writes,
            audit,
            deletions: Vec::new(),
        })
    }

    /// A node without a shard uses the tree of the registry, which is slower.
    fn audit_append(&self, entries: Vec<AuditEntry>) -> StoreFuture<()> {
        let shard = lock(&self.node.shards).keys().next().copied().unwrap_or_default();
        let in_shard = self.node.submit(Work::Audit { shard, entries: entries.clone() });
        self.node.complete(|node| async move {
            match in_shard.await {
                Err(StoreError::Fenced { .. }) => node
                    .change_registry(RegistryChange { audit: entries, ..RegistryChange::default() })
                    .await
                    .map(drop),
                other => other.map(drop),
            }
        })
    }

    fn audit_list(&self, query: AuditQuery) -> StoreFuture<AuditPage> {
        self.node.call(|node| audit::list(node, audit::AuditList(query)))
    }

    fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()> {
        self.node.call(|node| audit::trim(node, audit::AuditTrim { before, count_max }))
    }

    fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>> {
        let key = key.to_owned();
        self.node.call(|node| async move { notes::get(&*node.database.tables, key).await })
    }

    /// After an empty list, callers take all their earlier writes as decided, also those of the registry.
    fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()> {
        let registry =
            writes.is_empty().then(|| self.node.change_registry(RegistryChange::default()));
        let written = self.node.submit(Work::Notes(writes));
        match registry {
            Some(registry) => Box::pin(try_join(written, registry).map_ok(drop)),
            None => Box::pin(written.map_ok(drop)),
        }
    }

    fn probe(&self) -> StoreFuture<()> {
        Box::pin(self.node.submit(Work::Notes(Vec::new())).map_ok(drop))
    }

    fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>> {
        let prefix = prefix.to_owned();
        self.node.call(|node| async move { notes::scan(&*node.database.tables, &prefix).await })
    }

    fn check(&self) -> StoreFuture<Check> {
        self.node.call(|node| async move {
            ask_all(&node, &check::SelfCheck).await.map(check::added_up)
        })
    }

    fn stats(&self) -> Stats {
        *lock(&self.node.stats)
    }

    fn location(&self) -> Option<String> {
        Some(self.location.clone())
    }

    fn size(&self) -> StoreFuture<Option<Size>> {
        self.node.call(|node| async move {
            let total = ask_all(&node, &usage::TotalBytes).await?.into_iter().sum();
            Ok(Some(Size { total, reusable: Some(0) }))
        })
    }

    fn usage(&self) -> StoreFuture<Usage> {
        self.node.call(usage::usage)
    }

    /// If it fails, other nodes fence this one, and lose nothing.
    fn close(&self) -> StoreFuture<()> {
        let (node, flushed) = (Arc::clone(&self.node), self.meta_put(Vec::new()));
        let closed = self.node.runtime.spawn(async move {
            let left = node.database.in_time(flushed.and_then(|()| moves::leave(&node))).await;
            node.end_as(End::Closed);
            left
        });
        Box::pin(async { closed.await.unwrap_or(Err(StoreError::Closed)) })
    }
}
