//! Three replicas in memory, for tests. From a seed, statements are slow, fail, reach one replica, or arrive again later.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use store::StoreFuture;
use store::distributed::Host;
use tokio::time::{Instant, sleep, sleep_until};
use uuid::Uuid;

use crate::error::unavailable;
use crate::sync::lock;
use crate::tables::{Cell, Mutation, Partition, Selection, Table, Tables};

#[derive(Default, Clone)]
struct Rows {
    deleted: i64,
    /// With their timestamps.
    values: BTreeMap<Bytes, (i64, Bytes)>,
}

impl Rows {
    fn apply(&mut self, mutation: &Mutation) {
        match mutation {
            Mutation::Delete { timestamp } => self.deleted = self.deleted.max(*timestamp),
            Mutation::Put(cells) | Mutation::PutExpiring(cells) => {
                for Cell { key, value, timestamp } in cells.iter().cloned() {
                    let stored = self.values.entry(key).or_default();
                    *stored = stored.clone().max((timestamp, value));
                }
            }
        }
        if self.deleted > 0 {
            self.values.retain(|_, (timestamp, _)| *timestamp > self.deleted);
        }
    }

    fn select(&self, selection: &Selection) -> Vec<Cell> {
        let selected = self.values.iter().filter(|(key, _)| match selection {
            Selection::Keys(keys) => keys.contains(key),
            Selection::Range(range) | Selection::AtAllReplicas(range) => range.contains(*key),
            Selection::AtOneReplica(wanted) => wanted == *key,
        });
        let cell = |(key, (timestamp, value)): (&Bytes, &(i64, Bytes))| Cell {
            key: key.clone(),
            value: value.clone(),
            timestamp: *timestamp,
        };
        selected.map(cell).collect()
    }
}

struct Ring {
    chance: Rng,
    is_faulty: bool,
    partitions: BTreeMap<Partition, [Rows; 3]>,
    state: Option<(u64, Bytes)>,
}

impl Ring {
    fn quorum(&mut self) -> [usize; 2] {
        let first = self.chance.usize(..3);
        [first, (first + 1) % 3]
    }

    fn read(&mut self, partition: &Partition, selection: &Selection) -> Vec<Cell> {
        let [one, other] = self.quorum();
        let Some(replicas) = self.partitions.get_mut(partition) else { return Vec::new() };
        let repairs: &[_] = match selection {
            Selection::AtOneReplica(_) => &[],
            Selection::Keys(_) | Selection::Range(_) => &[(one, other), (other, one)],
            Selection::AtAllReplicas(_) => &[(0, 1), (1, 2), (2, 0), (2, 1)],
        };
        for &(from, to) in repairs {
            let (cells, timestamp) = (replicas[from].select(selection), replicas[from].deleted);
            replicas[to].apply(&Mutation::Put(cells));
            replicas[to].apply(&Mutation::Delete { timestamp });
        }
        replicas[one].select(selection)
    }

    fn delay(&mut self) -> Duration {
        let longest = if self.chance.u8(..40) == 0 { 400 } else { 8 };
        Duration::from_millis(self.chance.u64(..longest))
    }
}

/// The way from one node to the ring.
#[derive(Default)]
struct Connection {
    frozen_until: Option<Instant>,
    /// How many more statements get through.
    statements_left: Option<u64>,
}

/// One node's connection to a simulated ring. Its clones share it.
#[derive(Clone)]
pub struct SimulatedTables {
    ring: Arc<Mutex<Ring>>,
    connection: Arc<Mutex<Connection>>,
}

impl SimulatedTables {
    /// Without faults, each statement reaches a random quorum at once.
    pub fn new(seed: u64) -> Self {
        let ring = Ring {
            chance: Rng::with_seed(seed),
            is_faulty: false,
            partitions: BTreeMap::new(),
            state: None,
        };
        Self { ring: Arc::new(Mutex::new(ring)), connection: Arc::default() }
    }

    #[must_use]
    pub fn connect_again(&self) -> Self {
        Self { ring: Arc::clone(&self.ring), connection: Arc::default() }
    }

    pub fn set_faulty(&self, is_faulty: bool) {
        lock(&self.ring).is_faulty = is_faulty;
    }

    /// Holds the statements and the answers of this connection.
    pub fn freeze(&self, time: Duration) {
        lock(&self.connection).frozen_until = Some(Instant::now() + time);
    }

    /// All statements of this connection fail after this many more. `None` ends that.
    pub fn cut_after(&self, statements: Option<u64>) {
        lock(&self.connection).statements_left = statements;
    }

    /// Empties one replica of a table, as if its host was replaced without a repair.
    pub fn lose_replica(&self, table: Table, replica: usize) {
        let partitions = &mut lock(&self.ring).partitions;
        for (_, replicas) in partitions.iter_mut().filter(|(partition, _)| partition.table == table)
        {
            replicas[replica].values.clear();
        }
    }

    /// The partitions of a table that have rows, and were never deleted.
    pub fn partitions(&self, table: Table) -> Vec<Partition> {
        let ring = lock(&self.ring);
        let live = ring.partitions.iter().filter(|(partition, replicas)| {
            partition.table == table && replicas.iter().all(|rows| rows.deleted == 0)
        });
        live.map(|(partition, _)| partition.clone()).collect()
    }

    async fn travel(&self) {
        if lock(&self.ring).is_faulty {
            let delay = lock(&self.ring).delay();
            sleep(delay).await;
        }
        let frozen_until = lock(&self.connection).frozen_until;
        if let Some(until) = frozen_until {
            sleep_until(until).await;
        }
    }

    fn happens(&self, one_in: u8) -> bool {
        let mut ring = lock(&self.ring);
        ring.is_faulty && ring.chance.u8(..one_in) == 0
    }

    fn is_cut(&self) -> bool {
        let left = &mut lock(&self.connection).statements_left;
        std::mem::replace(left, left.map(|count| count.saturating_sub(1))) == Some(0)
    }

    /// `statement` gets the number of replicas that it reaches.
    fn run<T: Send + 'static>(
        &self,
        statement: impl Fn(&mut Ring, usize) -> T + Send + 'static,
    ) -> StoreFuture<T> {
        let this = self.clone();
        Box::pin(async move {
            this.travel().await;
            if this.is_cut() {
                return Err(unavailable("the connection is cut"));
            }
            let fails = this.happens(60);
            let reached = if fails { lock(&this.ring).chance.usize(..3) } else { 2 };
            let answer = statement(&mut lock(&this.ring), reached);
            if this.happens(4) {
                let ring = Arc::clone(&this.ring);
                let delay = Duration::from_millis(lock(&ring).chance.u64(..5000));
                tokio::spawn(async move {
                    sleep(delay).await;
                    statement(&mut lock(&ring), 1);
                });
            }
            this.travel().await;
            if fails { Err(unavailable("a simulated timeout")) } else { Ok(answer) }
        })
    }
}

impl Tables for SimulatedTables {
    fn write(&self, partition: Partition, mutation: Mutation) -> StoreFuture<()> {
        self.run(move |ring, reached| {
            for replica in ring.quorum().into_iter().take(reached) {
                ring.partitions.entry(partition.clone()).or_default()[replica].apply(&mutation);
            }
        })
    }

    fn read(&self, partition: Partition, selection: Selection) -> StoreFuture<Vec<Cell>> {
        self.run(move |ring, _| ring.read(&partition, &selection))
    }

    fn state(&self) -> StoreFuture<Option<(u64, Bytes)>> {
        self.run(|ring, _| ring.state.clone())
    }

    fn replace_state(&self, version: u64, state: Bytes) -> StoreFuture<bool> {
        let is_repeated = self.happens(5);
        self.run(move |ring, reached| {
            let applies =
                reached > 0 && ring.state.as_ref().map_or(0, |stored| stored.0) == version;
            if applies {
                ring.state = Some((version + 1, state.clone()));
            }
            applies && !is_repeated
        })
    }

    fn hosts(&self) -> Vec<Host> {
        Vec::new()
    }

    fn new_id(&self) -> Uuid {
        Uuid::from_u128(lock(&self.ring).chance.u128(..))
    }
}
