//! Stores on simulated tables and on a real Cassandra, and the cases that need several of their nodes.

use std::sync::{Arc, LazyLock, Mutex};

use cassandra::simulated::SimulatedTables;
use cassandra::tables::{Cell, Mutation, Partition, Selection, Tables};
use cassandra::{CassandraAddress, CassandraStore, Keyspace, SHARD_COUNT, Tuning};
use store::distributed::{Distributed as _, Host};
use store::{
    AuditEntry, AuditQuery, Bytes, Joining, Membership as _, NewRecord, Store as _, StoreFuture,
    Uuid, Write,
};
use tokio::runtime::Runtime;

use crate::support::*;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());

fn new_keyspace() -> Arc<dyn Tables> {
    let hosts = std::env::var("STEADFAST_TEST_CASSANDRA")
        .expect("`tests/run --cassandra` starts the replicas");
    let address =
        CassandraAddress::parse(&format!("cassandra://{hosts}/test_{}", Uuid::new_v4().simple()))
            .unwrap();
    Arc::clone(RUNTIME.block_on(Keyspace::create(&address)).unwrap().tables())
}

/// A keyspace takes seconds to create. So the cases use one in turn, each with partitions of its own.
static SHARED: LazyLock<Mutex<Arc<dyn Tables>>> = LazyLock::new(|| Mutex::new(new_keyspace()));

/// Hides what earlier cases have left.
struct Fresh {
    tables: Arc<dyn Tables>,
    prefix: Uuid,
    first_version: u64,
}

impl Fresh {
    fn own(&self, partition: Partition) -> Partition {
        Partition {
            name: [self.prefix.as_bytes(), &partition.name[..]].concat().into(),
            ..partition
        }
    }
}

impl Tables for Fresh {
    fn write(&self, partition: Partition, mutation: Mutation) -> StoreFuture<()> {
        self.tables.write(self.own(partition), mutation)
    }

    fn read(&self, partition: Partition, selection: Selection) -> StoreFuture<Vec<Cell>> {
        self.tables.read(self.own(partition), selection)
    }

    fn state(&self) -> StoreFuture<Option<(u64, Bytes)>> {
        let (state, first) = (self.tables.state(), self.first_version);
        Box::pin(async move { Ok(state.await?.filter(|(version, _)| *version > first)) })
    }

    fn replace_state(&self, version: u64, state: Bytes) -> StoreFuture<bool> {
        self.tables.replace_state(version.max(self.first_version), state)
    }

    fn hosts(&self) -> Vec<Host> {
        self.tables.hosts()
    }
}

pub(crate) fn with_real_tables(case: impl FnOnce(Arc<dyn Tables>)) {
    let tables = SHARED.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    let first_version = RUNTIME.block_on(tables.state()).unwrap().map_or(0, |(version, _)| version);
    case(Arc::new(Fresh { tables: Arc::clone(&tables), prefix: Uuid::new_v4(), first_version }));
}

pub(crate) fn simulated_tables() -> Arc<dyn Tables> {
    Arc::new(SimulatedTables::new(0))
}

/// A store that has all free shards: the cases write any slot through any shard.
pub(crate) fn open(tables: &Arc<dyn Tables>, tuning: Tuning) -> CassandraStore {
    let store = RUNTIME
        .block_on(Keyspace::on(Arc::clone(tables), tuning).join(&Joining::default()))
        .unwrap();
    wait(store.take((0..SHARD_COUNT).collect())).unwrap();
    store
}

/// Pages of the usual size, and frequent checkpoints.
pub(crate) fn eager() -> Tuning {
    let mut tuning = Tuning::default();
    tuning.checkpoint_bytes = 16 << 10;
    tuning
}

/// A second node, which gets these shards and reads the others through the first.
pub(crate) fn second_node(
    first: &Arc<CassandraStore>,
    tables: &Arc<dyn Tables>,
    shards: Vec<u32>,
) -> CassandraStore {
    let second = open(tables, Tuning::tiny());
    wait(first.hand_over(shards, second.id())).unwrap();
    let first = Arc::clone(first);
    second.reach_peers_by(Box::new(move |_, request| {
        let answer = first.answer(request);
        Box::pin(async { Ok(answer.await) })
    }));
    second
}

#[test]
fn the_audit_log_of_two_nodes_has_each_entry_once() {
    let tables = simulated_tables();
    let first = Arc::new(open(&tables, Tuning::tiny()));
    let second = second_node(&first, &tables, Vec::new());
    let entries = |times: &[i64]| {
        times.iter().map(|time| AuditEntry { time: *time, ..AuditEntry::default() }).collect()
    };
    wait(first.audit_append(entries(&[1, 2, 3, 7]))).unwrap();
    wait(second.audit_append(entries(&[2, 3, 5]))).unwrap();
    let times =
        |query| {
            Vec::from_iter(
                std::iter::successors(
                    Some(wait(second.audit_list(AuditQuery::clone(&query))).unwrap()),
                    |page| {
                        Some(
                            wait(second.audit_list(AuditQuery {
                                times: page.rest.clone()?,
                                ..query.clone()
                            }))
                            .unwrap(),
                        )
                    },
                )
                .flat_map(|page| page.entries)
                .map(|entry| entry.time),
            )
        };
    for (count_max, examined_max) in [(1, 9), (2, 9), (9, 1), (9, 2)] {
        let query = AuditQuery { count_max, examined_max, ..AuditQuery::default() };
        assert_eq!(times(query.clone()), [7, 5, 3, 3, 2, 2, 1]);
        assert_eq!(times(AuditQuery { oldest_first: true, ..query }), [1, 2, 2, 3, 3, 5, 7]);
    }
    wait(second.audit_trim(4, 100)).unwrap();
    assert_eq!(times(AuditQuery::default()), [7, 5]);
}

mod on_replicas {
    use super::*;

    #[test]
    #[ignore = "needs Cassandra"]
    fn a_batch_of_50_mib_survives_a_kill() {
        with_real_tables(|tables| {
            let (store, a) = (open(&tables, Tuning::default()), key("a", 1));
            let large = |seq| Bytes::from(vec![seq as u8; 2 << 20]);
            let writes = (2..=26).map(|seq| Write {
                record: Some(NewRecord { seq, bytes: large(seq) }),
                ..append(&a, seq)
            });
            Shard::open(&store).commit([begin(&a, row(&a))].into_iter().chain(writes).collect());
            let dead = store.id();
            drop(store);
            let heir = open(&tables, Tuning::default());
            let member = || heir.views().borrow().member(dead).cloned();
            while let Some(member) = member() {
                drop(wait(heir.fence(dead, member.commits)));
            }
            let records = wait(heir.load(&a)).unwrap().unwrap().records;
            assert!(records.into_iter().skip(1).eq((2..=26).map(|seq| (seq, large(seq)))));
        });
    }
}
