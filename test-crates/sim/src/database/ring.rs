//! Cassandra in the place of the model of PostgreSQL. The nodes run the real store, and each of its statements crosses the
//! simulated network to three simulated replicas.

use std::sync::Arc;

use bytes::Bytes;
use cassandra::simulated::SimulatedTables;
use cassandra::tables::{Cell, Mutation, Partition, Selection, Table, Tables};
use cassandra::{CassandraStore, Keyspace, Tuning};
use store::distributed::Host as RingHost;
use store::{Joining, StoreError, StoreFuture};

use super::Database;
use crate::network::{Endpoint, Host};
use crate::scheduler::{self, Millis, sleep};
use crate::{chance, trace};

impl Database {
    pub(crate) fn cassandra() -> Arc<Self> {
        let ring = SimulatedTables::new(chance::within(0..u64::MAX));
        Arc::new(Self { ring: Some(ring), ..Self::model(None) })
    }

    pub(crate) fn is_cassandra(&self) -> bool {
        self.ring.is_some()
    }

    /// Until a time, there are spans in which statements are slow, fail, reach one replica, or arrive again later.
    pub(crate) async fn disturb_replicas(&self, until: Millis) {
        let Some(ring) = &self.ring else { return };
        loop {
            sleep(chance::within(0..until)).await;
            let Some(rest @ 1..) = until.checked_sub(scheduler::now()) else { return };
            let span = chance::within(0..rest);
            trace::outline(format_args!("the replicas are unreliable for {span} ms"));
            trace::count("fault: unreliable replicas");
            ring.set_faulty(true);
            sleep(span).await;
            ring.set_faulty(false);
        }
    }

    /// `None` if the database is the model of PostgreSQL.
    pub(crate) async fn join_ring(
        self: &Arc<Self>,
        from: Endpoint,
    ) -> Option<Result<CassandraStore, StoreError>> {
        let driver = Driver { ring: self.ring.clone()?, database: Arc::clone(self), from };
        let name = scheduler::name(from.process).to_string();
        let joining = Joining { name, ..Joining::default() };
        Some(
            Keyspace::on(Arc::new(driver), Tuning::small())
                .join(&joining)
                .await
                .map_err(unavailable),
        )
    }
}

/// One node's connection to the replicas.
struct Driver {
    ring: SimulatedTables,
    database: Arc<Database>,
    from: Endpoint,
}

impl Driver {
    fn send<T: Send + 'static>(&self, statement: StoreFuture<T>) -> StoreFuture<T> {
        let to = Endpoint { host: Host::Database, process: self.database.connect() };
        let answer = self.database.network.exchange(self.from, to, statement);
        Box::pin(async { answer.await.map_err(unavailable)? })
    }

    fn send_write<T: Send + 'static>(&self, statement: StoreFuture<T>) -> StoreFuture<T> {
        let tables = self.database.tables.clone();
        self.send(Box::pin(async move {
            let is_full = tables.lock().is_full;
            if is_full {
                Err(unavailable("the disks of the replicas are full"))
            } else {
                statement.await
            }
        }))
    }
}

impl Tables for Driver {
    fn write(&self, partition: Partition, mutation: Mutation) -> StoreFuture<()> {
        trace::count(name_of(&partition, &mutation));
        self.send_write(self.ring.write(partition, mutation))
    }

    fn read(&self, partition: Partition, selection: Selection) -> StoreFuture<Vec<Cell>> {
        if partition.table == Table::Pages {
            trace::count("Cassandra: reads of pages");
        }
        self.send(self.ring.read(partition, selection))
    }

    fn state(&self) -> StoreFuture<Option<(u64, Bytes)>> {
        self.send(self.ring.state())
    }

    fn replace_state(&self, version: u64, state: Bytes) -> StoreFuture<bool> {
        self.send_write(self.ring.replace_state(version, state))
    }

    fn hosts(&self) -> Vec<RingHost> {
        Vec::new()
    }
}

fn name_of(partition: &Partition, mutation: &Mutation) -> &'static str {
    match (partition.table, mutation) {
        (Table::Pages, Mutation::Delete { .. }) => "Cassandra: deletions of pages",
        (Table::Pages, _) => "Cassandra: writes of pages",
        (Table::Log, Mutation::Delete { .. }) => "Cassandra: deletions in logs",
        (Table::Log, _) => "Cassandra: writes to logs",
        (Table::Heads | Table::Notes, _) => "Cassandra: other writes",
    }
}

fn unavailable(cause: impl ToString) -> StoreError {
    StoreError::Unavailable { cause: cause.to_string().into() }
}
