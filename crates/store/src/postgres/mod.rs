//! The store in a schema of a PostgreSQL database (docs/internals/postgresql.md).
//!
//! One task writes (`writer`). Each of its group commits is one statement (`apply`), which `node` writes exactly once, also
//! if the connection is lost. Reads use other connections (`pool`).

mod address;
mod apply;
mod audit;
mod compile;
mod connection;
mod continuity;
mod dump;
mod encoding;
mod examine;
mod expiry;
mod failure;
mod horizon;
mod id_search;
mod list;
mod node;
mod open;
mod opening;
pub mod outbox;
mod own_notes;
mod ownership;
mod packs;
mod part;
mod point;
mod pool;
mod primary;
mod row;
mod schema;
pub(crate) mod site;
mod standbys;
mod statement;
mod status;
mod usage;
mod view;
mod wakes;
mod withheld;
mod writer;

use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use tokio::time::Instant;
use uuid::Uuid;

pub use self::address::PostgresAddress;
use self::connection::Purpose;
pub use self::examine::{PostgresExamination, PostgresSetup, Tables};
use self::node::Node;
pub use self::open::{Durability, Migration, PostgresError};
use self::packs::PostgresPacks;
use self::pool::Pool;
use self::site::{Admission, NotJoined};
pub use self::status::{Ended, Joining, Stopped};
use self::status::{Status, once_set};
use self::writer::{Request, Writer, pack_writer};
use crate::audit::{AuditEntry, AuditPage, AuditQuery};
use crate::error::StoreError;
use crate::expiry::{DeadlinePage, DeadlineQuery, ExpiredPage, ExpiredQuery};
use crate::id_search::{IdSearch, Searched};
use crate::item::{Counters, Item, Reply, reply};
use crate::membership::{Membership, View};
use crate::model::{
    Batch, Changes, Check, ExecutionKey, FoundRows, Loaded, Page, RecordRange, RowQuery, Stats,
    Wake, WakeCursor,
};
use crate::packs::Packs;
use crate::replication::Replication;
use crate::site::{Report, Wait};
use crate::sql::is_counted;
use crate::usage::{Size, Usage};
use crate::{BoxFuture, Store, StoreFuture, ready};
use filter::{Column, Filter, OrderBy, Value};

/// An `async fn` is compiled again in each crate that awaits it, with all that it awaits itself. So the large steps of the public
/// ones return this.
type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The store in a schema of a PostgreSQL database. Each store that is open on it is a member of one cluster.
pub struct PostgresStore {
    writer: UnboundedSender<Request>,
    points: Arc<Pool>,
    lists: Arc<Pool>,
    packs: Arc<PostgresPacks>,
    standbys: standbys::StandbysQuery,
    horizon: horizon::HorizonQuery,
    counters: Arc<Counters>,
    status: Arc<Status>,
    durability: Durability,
    is_new: bool,
    location: String,
    host_names: Vec<String>,
}

impl PostgresStore {
    /// Opens the store, and creates its tables if there are none. Its tasks run on the caller's runtime.
    ///
    /// # Errors
    /// Why the database cannot be used. If the cluster has sites, only a tool can join without a [`site::SiteGate`].
    pub async fn open(address: &PostgresAddress, joining: &Joining) -> Result<Self, PostgresError> {
        Self::join(address, joining, Admission::default()).await.map_err(|error| match error {
            NotJoined::Wait(wait) => PostgresError::Refused(wait.to_string()),
            NotJoined::Refused(error) => error,
        })
    }

    fn join<'a>(
        address: &'a PostgresAddress,
        joining: &'a Joining,
        admission: Admission,
    ) -> Boxed<'a, Result<Self, NotJoined>> {
        Box::pin(async move {
            let (mut connection, durability) = open::connect(address).await?;
            let standbys = standbys::StandbysQuery::choose(&mut connection).await?;
            let horizon = horizon::HorizonQuery::choose(&mut connection).await?;
            let is_new = open::prepare(&mut connection, &address.schema).await?;
            if let Some(cluster) = &joining.cluster {
                open::check_cluster(&mut connection, cluster).await?;
            }
            let node = Node::join(address, connection, joining, admission).await?;
            let status = Arc::clone(&node.status);
            let counters = Arc::<Counters>::default();
            let writer = Writer::new(node, Arc::clone(&counters)).await;
            let writer = writer.map_err(|error| PostgresError::Refused(error.to_string()))?;
            let (sender, queue) = unbounded_channel();
            tokio::spawn(writer.run(queue));
            let [points, lists] = [Purpose::Point, Purpose::List]
                .map(|it| Pool::new(address, it, &status.generation));
            Ok(Self {
                packs: Arc::new(PostgresPacks::new(
                    address,
                    [&points, &lists],
                    pack_writer(&sender, &counters),
                )),
                writer: sender,
                points,
                lists,
                standbys,
                horizon,
                counters,
                status,
                durability,
                is_new,
                location: address.to_string(),
                host_names: address.hosts().map(|(host, _)| address.host_name(host)).collect(),
            })
        })
    }

    /// Creates the tables, or brings them to the newest version.
    ///
    /// # Errors
    /// Why the database cannot be used.
    pub async fn migrate(address: &PostgresAddress) -> Result<Migration, PostgresError> {
        let (mut connection, _) = open::connect(address).await?;
        open::migrate(&mut connection, &address.schema).await
    }

    /// The time of the database, in nanoseconds since the epoch.
    ///
    /// # Errors
    /// Why the database cannot be used.
    pub async fn time(address: &PostgresAddress) -> Result<i64, PostgresError> {
        let (mut connection, _) = open::connect(address).await?;
        Ok(open::time(&mut connection).await?)
    }

    /// Whether this process was last refused because a host that does not answer may have newer commits. That can end by itself.
    pub fn awaits_host(address: &PostgresAddress) -> bool {
        primary::Primary::of(address).awaits_host()
    }

    /// As it was when the store was opened.
    pub fn durability(&self) -> Durability {
        self.durability
    }

    /// Whether [`open`](Self::open) has created the tables.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Waits until the store can never write again. It waits for ever if the store is closed before.
    pub fn ended(&self) -> BoxFuture<Ended> {
        let stopped = self.stopped();
        Box::pin(async move {
            match stopped.await {
                Stopped::Ended(ended) => ended,
                Stopped::Site(_) => Ended::Fenced,
            }
        })
    }

    /// As [`Self::ended`], with the true cause if the cluster has sites.
    pub fn stopped(&self) -> BoxFuture<Stopped> {
        once_set(&self.status.stopped)
    }

    /// Waits until another site shall work. The store still commits then, so that the node can finish its work and leave.
    pub fn handed_over(&self) -> BoxFuture<Wait> {
        once_set(&self.status.standing.handed_over)
    }

    /// Queues an item at once, and returns its result.
    fn queue<T: Send + 'static>(&self, item: impl FnOnce(Reply<T>) -> Item) -> StoreFuture<T> {
        self.counters.queue();
        self.ask(|reply| Request::Write(item(reply)))
    }

    /// As [`Self::queue`]. The runtime of a node that has ended drops its tasks in any order, and a closed store would look like a bug to
    /// a shard. So the error says why the node has ended.
    fn queue_for_shard<T: Send + 'static>(
        &self,
        item: impl FnOnce(Reply<T>) -> Item,
    ) -> StoreFuture<T> {
        let (result, status) = (self.queue(item), Arc::clone(&self.status));
        Box::pin(async move {
            result.await.map_err(|error| match (error, status.check()) {
                (StoreError::Closed, Err(why)) => StoreError::unavailable(why),
                (error, _) => error,
            })
        })
    }

    fn ask<T: Send + 'static>(&self, request: impl FnOnce(Reply<T>) -> Request) -> StoreFuture<T> {
        let (reply, answer) = reply();
        // If the writer is gone, the request is dropped and with it the reply.
        drop(self.writer.send(request(reply)));
        answer
    }
}

impl Membership for PostgresStore {
    fn id(&self) -> Uuid {
        self.status.id
    }

    fn is_promised(&self) -> bool {
        self.status.holds_lease()
    }

    fn views(&self) -> watch::Receiver<Arc<View>> {
        self.status.view.subscribe()
    }

    fn look(&self) -> StoreFuture<()> {
        self.ask(|reply| Request::Heartbeat(Instant::now(), reply))
    }

    fn fence(&self, member: Uuid, commits: u64) -> StoreFuture<()> {
        self.ask(|reply| Request::Fence { member, commits, reply })
    }

    fn hand_over(&self, shards: Vec<u32>, to: Uuid) -> StoreFuture<()> {
        self.ask(|reply| Request::HandOver { shards, to, reply })
    }

    fn sites(&self) -> Option<Report> {
        self.status.standing.report()
    }

    fn old_primary(&self) -> Option<String> {
        self.host_names.get(self.status.primary.predecessor()?).cloned()
    }

    fn commits_lost_at(&self) -> Option<i64> {
        Some(self.status.commits_lost_at.load(Ordering::SeqCst)).filter(|at| *at != 0)
    }
}

impl Store for PostgresStore {
    fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64> {
        self.queue_for_shard(|reply| Item::OpenEpoch { shard, last, reply })
    }

    fn commit(&self, batch: Batch) -> StoreFuture<()> {
        self.queue_for_shard(|reply| Item::Commit { batch, reply })
    }

    fn current(
        &self,
        slot: u16,
        namespace: Uuid,
        kind: u8,
        id: &str,
    ) -> StoreFuture<Option<ExecutionKey>> {
        self.points.read(point::current(slot, namespace, kind, id))
    }

    fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>> {
        self.points.read(point::load(key))
    }

    fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>> {
        self.points.read(point::records(key, range))
    }

    fn owned_rows(&self, key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows> {
        match query.is_short() {
            true => self.points.read(point::owned_rows(key, query)),
            false => self.lists.read_in_turn(key.namespace, point::owned_rows(key, query)),
        }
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
        self.points.read(wakes::read(slots, before, after, limit))
    }

    fn deadlines(&self, query: DeadlineQuery) -> StoreFuture<DeadlinePage> {
        self.points.read(wakes::deadlines(query))
    }

    fn expired(&self, query: ExpiredQuery) -> StoreFuture<ExpiredPage> {
        self.points.read(expiry::expired(query))
    }

    fn list(
        &self,
        namespace: Uuid,
        filter: &Filter,
        order: &[OrderBy],
        after: Option<&[u8]>,
        limit: usize,
    ) -> StoreFuture<Page> {
        match list::list(namespace, filter, order, after, limit) {
            Ok(list) => self.lists.read_in_turn(namespace, list),
            Err(error) => ready(Err(error)),
        }
    }

    fn search_ids(&self, search: IdSearch) -> StoreFuture<Searched> {
        let namespace = search.namespace;
        match id_search::read(search) {
            Ok(read) => self.lists.read_in_turn(namespace, read),
            Err(error) => ready(Err(error)),
        }
    }

    fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> StoreFuture<Vec<(Vec<Value>, u64)>> {
        match list::count(namespace, filter, group_by) {
            // It is fast, and calls wait for those of quotas. So it must not wait for the namespace's slow lists.
            Ok(count) if is_counted(filter, group_by) => self.lists.read(count),
            Ok(count) => self.lists.read_in_turn(namespace, count),
            Err(error) => ready(Err(error)),
        }
    }

    fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes> {
        let read = self.points.read(point::registry_read(prefix, after));
        let status = Arc::clone(&self.status);
        Box::pin(async move {
            let changes = read.await?;
            status.revision.fetch_max(changes.revision, Ordering::SeqCst);
            Ok(changes)
        })
    }

    fn registry_write(
        &self,
        prefix: &str,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Vec<AuditEntry>,
    ) -> StoreFuture<u64> {
        let prefix = prefix.to_owned();
        self.queue(|reply| Item::RegistryWrite { prefix, known, writes, audit, reply })
    }

    fn audit_append(&self, entries: Vec<AuditEntry>) -> StoreFuture<()> {
        self.queue(|reply| Item::AuditAppend { entries, reply })
    }

    fn audit_list(&self, query: AuditQuery) -> StoreFuture<AuditPage> {
        self.lists.read_in_turn(query.namespace.unwrap_or_default(), audit::list(query))
    }

    fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()> {
        self.queue(|reply| Item::AuditTrim { before, count_max, reply })
    }

    fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>> {
        self.points.read(point::meta_get(key))
    }

    fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()> {
        if crate::asks_to_raise_format(&writes) {
            return self.raise_format();
        }
        self.queue(|reply| Item::MetaPut { writes, reply })
    }

    fn probe(&self) -> StoreFuture<()> {
        self.queue(|reply| Item::Probe { reply })
    }

    fn read_fault(&self) -> Option<StoreError> {
        self.points.fault()
    }

    fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>> {
        self.points.read(point::meta_scan(prefix))
    }

    fn check(&self) -> StoreFuture<Check> {
        let (has_pack_index, lists) = (self.packs.has_pack_index(), Arc::clone(&self.lists));
        Box::pin(async move {
            let check = point::check(has_pack_index.await?);
            lists.read_in_turn(Uuid::nil(), check).await
        })
    }

    fn stats(&self) -> Stats {
        self.counters.stats()
    }

    fn location(&self) -> Option<String> {
        Some(self.location.clone())
    }

    fn replication(&self) -> StoreFuture<Option<Replication>> {
        self.points.read(self.standbys.read())
    }

    fn long_transaction(&self) -> StoreFuture<Option<crate::LongTransaction>> {
        self.points.read(self.horizon.read())
    }

    fn size(&self) -> StoreFuture<Option<Size>> {
        self.lists.read(usage::size())
    }

    fn usage(&self) -> StoreFuture<Usage> {
        usage::read(Arc::clone(&self.lists))
    }

    fn packs(&self) -> Option<Arc<dyn Packs>> {
        Some(self.packs.clone())
    }

    fn raise_format(&self) -> StoreFuture<()> {
        self.queue(|reply| Item::RaiseFormat { reply })
    }

    fn close(&self) -> StoreFuture<()> {
        self.points.close();
        self.lists.close();
        self.ask(Request::Close)
    }
}
