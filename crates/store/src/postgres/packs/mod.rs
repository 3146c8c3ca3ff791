//! The pack index, and the journals of cold runs (docs/internals/postgresql.md#cold-runs).

mod identity;
mod read;
mod write;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use uuid::Uuid;

pub(super) use self::read::{exists, lacks_beginning, list, totals};
pub(super) use self::write::carry_out;
use super::PostgresStore;
use super::address::PostgresAddress;
use super::connection::{Connection, Purpose, within};
use super::failure::Failure;
use super::open::{self, Migration, PostgresError};
use super::pool::{Pool, Read};
use super::schema::{self, PACKS_VERSION};
use crate::StoreFuture;
use crate::error::StoreError;
use crate::model::ExecutionKey;
use crate::packs::change::PackWriter;
use crate::packs::{
    ClosedQuery, ClosedRun, Cut, FEW_POINTERS, Identity, Pack, PackQuery, PackTotal, Packs,
    Pointer, Recall, TURN,
};

/// How long a node waits for the creation of the tables.
const PREPARE_TIME: Duration = Duration::from_secs(30);

pub(super) struct PostgresPacks {
    address: PostgresAddress,
    runtime: Handle,
    points: Arc<Pool>,
    lists: Arc<Pool>,
    /// Set once the pack index was seen. Until then each read asks, because any node may create it.
    has_pack_index: Arc<AtomicBool>,
    writer: PackWriter,
}

impl PostgresPacks {
    pub(super) fn new(
        address: &PostgresAddress,
        [points, lists]: [&Arc<Pool>; 2],
        writer: PackWriter,
    ) -> Self {
        Self {
            address: address.clone(),
            runtime: Handle::current(),
            points: Arc::clone(points),
            lists: Arc::clone(lists),
            has_pack_index: Arc::default(),
            writer,
        }
    }

    pub(super) fn has_pack_index(&self) -> StoreFuture<bool> {
        let (seen, exists) = (Arc::clone(&self.has_pack_index), self.points.read(exists()));
        Box::pin(async move {
            if !seen.load(Ordering::Relaxed) && exists.await? {
                seen.store(true, Ordering::Relaxed);
            }
            Ok(seen.load(Ordering::Relaxed))
        })
    }

    /// The read does not begin unless there is a pack index.
    fn of_pack_index<T: Default + Send + 'static>(&self, read: StoreFuture<T>) -> StoreFuture<T> {
        let has_pack_index = self.has_pack_index();
        Box::pin(async move { if has_pack_index.await? { read.await } else { Ok(T::default()) } })
    }

    fn read<T: Send + 'static>(&self, is_short: bool, read: Read<T>) -> StoreFuture<T> {
        if is_short { self.points.read(read) } else { self.lists.read_in_turn(TURN, read) }
    }
}

impl Packs for PostgresPacks {
    /// It has a connection of its own, because it may wait for a vacuum. Commits go on meanwhile.
    fn prepare(&self) -> StoreFuture<()> {
        let (has_pack_index, runtime, address) =
            (self.has_pack_index(), self.runtime.clone(), self.address.clone());
        let add = async move {
            let mut connection = Connection::open(&address, Purpose::Write).await?;
            within(PREPARE_TIME, schema::add_packs(&mut connection, &address.schema)).await?;
            connection.close();
            Ok::<_, Failure>(())
        };
        Box::pin(async move {
            if has_pack_index.await? {
                return Ok(());
            }
            runtime
                .spawn(add)
                .await
                .map_err(StoreError::unavailable)?
                .map_err(StoreError::unavailable)
        })
    }

    fn identity(&self) -> StoreFuture<Identity> {
        Box::pin(identity::read(Arc::clone(&self.lists), self.address.clone()))
    }

    fn get(&self, id: Uuid) -> StoreFuture<Option<Pack>> {
        self.of_pack_index(self.read(true, read::get(id)))
    }

    fn list(&self, query: PackQuery) -> StoreFuture<Vec<Pack>> {
        self.of_pack_index(self.read(false, list(&query)))
    }

    fn totals(&self) -> StoreFuture<Vec<PackTotal>> {
        self.of_pack_index(self.read(false, totals()))
    }

    fn put(&self, pack: Pack) -> StoreFuture<bool> {
        self.writer.put(pack)
    }

    fn remove(&self, id: Uuid, revision: u64) -> StoreFuture<bool> {
        self.writer.remove(id, revision)
    }

    fn closed(&self, query: ClosedQuery) -> StoreFuture<Vec<ClosedRun>> {
        self.read(false, read::closed(&query))
    }

    fn journals(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Vec<(u64, Bytes)>>> {
        self.read(keys.len() <= 1, read::journals(&keys))
    }

    fn pointers(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Option<(u64, Pointer)>>> {
        self.read(keys.len() <= FEW_POINTERS, read::pointers(&keys))
    }

    fn cut(&self, pack: Pack, cuts: Vec<Cut>) -> StoreFuture<Option<Vec<bool>>> {
        self.writer.cut(pack, cuts)
    }

    fn recall(&self, recalls: Vec<Recall>) -> StoreFuture<Vec<bool>> {
        self.writer.recall(recalls)
    }
}

impl PostgresStore {
    /// As [`migrate`](Self::migrate), and then as [`Packs::prepare`]: for a cluster whose nodes may not create tables.
    ///
    /// # Errors
    /// Why the database cannot be used.
    pub async fn migrate_for_packs(address: &PostgresAddress) -> Result<Migration, PostgresError> {
        let (mut connection, _) = open::connect(address).await?;
        let Migration { from, .. } = open::migrate(&mut connection, &address.schema).await?;
        schema::add_packs(&mut connection, &address.schema).await?;
        Ok(Migration { from, to: from.max(PACKS_VERSION) })
    }
}
