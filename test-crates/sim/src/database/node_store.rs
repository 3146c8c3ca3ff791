//! One node's store and membership. Reads go over the network at once, and writes go to the writer.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::TryFutureExt as _;
use store::expiry::{DeadlinePage, DeadlineQuery, ExpiredPage, ExpiredQuery};
use store::packs::Packs;
use store::usage::{Size, Usage};
use store::{
    AuditEntry, AuditPage, AuditQuery, Batch, Changes, Check, Column, ExecutionKey, Filter,
    FoundRows, Loaded, Membership, OrderBy, Page, RecordRange, RowQuery, Stats, Store, StoreError,
    StoreFuture, Value, View, Wake, WakeCursor,
};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;
use uuid::Uuid;

use super::Database;
use super::node::{Node, Status, unavailable};
use super::node_packs::NodePacks;
use super::tables::Change;
use super::writer::{Item, Reply, Request, Writer};
use crate::network::Endpoint;
use crate::plant::Plant;

#[derive(Clone)]
pub(crate) struct NodeStore {
    pub(super) status: Arc<Status>,
    writer: mpsc::UnboundedSender<(Request, Reply)>,
}

impl NodeStore {
    /// Adds a member.
    pub(crate) async fn join(
        database: Arc<Database>,
        endpoint: Endpoint,
    ) -> Result<Self, StoreError> {
        let node = Node::join(database, endpoint).await?;
        let status = Arc::clone(&node.status);
        let (writer, queue) = mpsc::unbounded_channel();
        tokio::spawn(Writer::new(node).await?.run(queue));
        let store = Self { status, writer };
        if !store.status.begin_to_serve().await {
            drop(store.close().await);
            return Err(unavailable("the other site does not show this node"));
        }
        Ok(store)
    }

    /// Waits until the node has read that another site is active.
    pub(crate) async fn handed_over(&self) {
        // The sender lives as long as `self`.
        let _ = self.status.standing.is_handed_over.subscribe().wait_for(|it| *it).await;
    }

    /// Waits until the node has found that it is fenced.
    pub(crate) async fn fenced(&self) {
        // The sender lives as long as `self`.
        let _ = self.status.is_fenced.subscribe().wait_for(|is_fenced| *is_fenced).await;
    }

    pub(super) fn read<T: Send + 'static>(
        &self,
        call: impl FnOnce(&dyn Store) -> StoreFuture<T> + Send + 'static,
    ) -> StoreFuture<T> {
        let (status, is_closed) = (Arc::clone(&self.status), self.writer.is_closed());
        Box::pin(async move {
            if is_closed {
                return Err(StoreError::Closed);
            }
            let Status { database, endpoint, .. } = &*status;
            let read = database.query(*endpoint, database.connect(), |tables| tables.data(call));
            read.await.map_err(unavailable)?
        })
    }

    pub(super) fn ask(&self, request: Request) -> StoreFuture<u64> {
        let (reply, replied) = oneshot::channel();
        drop(self.writer.send((request, reply)));
        Box::pin(async { replied.await.unwrap_or(Err(StoreError::Closed)) })
    }

    fn tell(&self, request: Request) -> StoreFuture<()> {
        Box::pin(self.ask(request).map_ok(drop))
    }

    fn write(
        &self,
        call: impl Fn(&dyn Store) -> StoreFuture<()> + Send + 'static,
    ) -> StoreFuture<()> {
        Box::pin(
            self.change(Box::new(move |data| Box::pin(call(data).map_ok(|()| 0)))).map_ok(drop),
        )
    }

    fn change(&self, change: Change) -> StoreFuture<u64> {
        self.ask(Request::Write(Item::Other(Box::new(|tables| tables.change(change)))))
    }
}

impl Membership for NodeStore {
    fn id(&self) -> Uuid {
        self.status.id
    }

    fn is_promised(&self) -> bool {
        self.status.lease.lock().holds(Instant::now())
    }

    fn views(&self) -> watch::Receiver<Arc<View>> {
        self.status.view.subscribe()
    }

    fn look(&self) -> StoreFuture<()> {
        self.tell(Request::Heartbeat(Instant::now()))
    }

    fn fence(&self, member: Uuid, commits: u64) -> StoreFuture<()> {
        self.tell(Request::Fence { member, commits })
    }

    fn hand_over(&self, shards: Vec<u32>, to: Uuid) -> StoreFuture<()> {
        self.tell(Request::HandOver { shards, to })
    }

    fn commits_lost_at(&self) -> Option<i64> {
        self.status.continuity.lock().lost_at().filter(|_| !Plant::UnnoticedLoss.is_set())
    }
}

impl Store for NodeStore {
    fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64> {
        self.ask(Request::Write(Item::OpenEpoch { shard, last }))
    }

    fn commit(&self, batch: Batch) -> StoreFuture<()> {
        self.tell(Request::Write(Item::Commit(batch)))
    }

    fn current(
        &self,
        slot: u16,
        namespace: Uuid,
        kind: u8,
        id: &str,
    ) -> StoreFuture<Option<ExecutionKey>> {
        let id = id.to_owned();
        self.read(move |data| data.current(slot, namespace, kind, &id))
    }

    fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>> {
        let key = key.clone();
        self.read(move |data| data.load(&key))
    }

    fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>> {
        let key = key.clone();
        self.read(move |data| data.records(&key, range))
    }

    fn owned_rows(&self, key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows> {
        let key = key.clone();
        self.read(move |data| data.owned_rows(&key, query))
    }

    fn wakes(
        &self,
        slots: Range<u16>,
        before: i64,
        after: Option<WakeCursor>,
        limit: usize,
    ) -> StoreFuture<Vec<Wake>> {
        self.read(move |data| data.wakes(slots, before, after, limit))
    }

    fn deadlines(&self, query: DeadlineQuery) -> StoreFuture<DeadlinePage> {
        self.read(|data| data.deadlines(query))
    }

    fn expired(&self, query: ExpiredQuery) -> StoreFuture<ExpiredPage> {
        self.read(|data| data.expired(query))
    }

    fn list(
        &self,
        namespace: Uuid,
        filter: &Filter,
        order: &[OrderBy],
        after: Option<&[u8]>,
        limit: usize,
    ) -> StoreFuture<Page> {
        let (filter, order, after) = (filter.clone(), order.to_vec(), after.map(<[u8]>::to_vec));
        self.read(move |data| data.list(namespace, &filter, &order, after.as_deref(), limit))
    }

    fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> StoreFuture<Vec<(Vec<Value>, u64)>> {
        let (filter, group_by) = (filter.clone(), group_by.to_vec());
        self.read(move |data| data.count(namespace, &filter, &group_by))
    }

    fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes> {
        let prefix = prefix.to_owned();
        self.read(move |data| data.registry_read(&prefix, after))
    }

    fn registry_write(
        &self,
        prefix: &str,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Vec<AuditEntry>,
    ) -> StoreFuture<u64> {
        let prefix = prefix.to_owned();
        self.change(Box::new(move |data| {
            data.registry_write(&prefix, known, writes.clone(), audit.clone())
        }))
    }

    fn audit_append(&self, entries: Vec<AuditEntry>) -> StoreFuture<()> {
        self.write(move |data| data.audit_append(entries.clone()))
    }

    fn audit_list(&self, query: AuditQuery) -> StoreFuture<AuditPage> {
        self.read(|data| data.audit_list(query))
    }

    fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()> {
        self.write(move |data| data.audit_trim(before, count_max))
    }

    fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>> {
        let key = key.to_owned();
        self.read(move |data| data.meta_get(&key))
    }

    fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()> {
        self.write(move |data| data.meta_put(writes.clone()))
    }

    fn probe(&self) -> StoreFuture<()> {
        self.write(|data| data.probe())
    }

    fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>> {
        let prefix = prefix.to_owned();
        self.read(move |data| data.meta_scan(&prefix))
    }

    fn check(&self) -> StoreFuture<Check> {
        self.read(|data| data.check())
    }

    fn stats(&self) -> Stats {
        Stats { batches: *self.status.batches.lock(), ..Stats::default() }
    }

    fn size(&self) -> StoreFuture<Option<Size>> {
        self.read(|data| data.size())
    }

    fn usage(&self) -> StoreFuture<Usage> {
        self.read(|data| data.usage())
    }

    fn packs(&self) -> Option<Arc<dyn Packs>> {
        Some(Arc::new(NodePacks(self.clone())))
    }

    fn raise_format(&self) -> StoreFuture<()> {
        self.write(|data| data.raise_format())
    }

    fn close(&self) -> StoreFuture<()> {
        self.tell(Request::Close)
    }
}
