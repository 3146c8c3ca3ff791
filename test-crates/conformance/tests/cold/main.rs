//! The conformance suite of the stores, through [`Tiered`]. Each commit that closes a run also makes it cold.

#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../stores/audit.rs"]
mod audit;
#[path = "../stores/closed_runs.rs"]
mod closed_runs;
#[path = "../stores/commits.rs"]
mod commits;
#[path = "../stores/epochs.rs"]
mod epochs;
#[path = "../stores/expiry.rs"]
mod expiry;
#[path = "../stores/filters.rs"]
mod filters;
#[path = "../stores/lists.rs"]
mod lists;
#[path = "../stores/owned_rows.rs"]
mod owned_rows;
#[path = "../stores/reads.rs"]
mod reads;
#[path = "../stores/registry.rs"]
mod registry;
#[expect(dead_code, reason = "some of it is for the tests of files")]
#[path = "../stores/support.rs"]
mod support;
#[path = "../stores/texts.rs"]
mod texts;
#[path = "../../../../crates/store/examples/shared/wait.rs"]
mod wait;

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use cold::{Buckets, Builder, Reader, Tiered};
use store::packs::{Cut, PackState, Pointer};
use store::{ExecutionKey, Joining, MemoryStore, PostgresStore, RecordRange, Store, StoreError};
use test_postgres::Postgres;
use tokio::runtime::Runtime;
use uuid::Uuid;

use self::support::{Folder, NAMESPACE, Shard, append, begin, closed, key, wait};

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
static POSTGRES: LazyLock<Postgres> = LazyLock::new(Postgres::start);
/// The ids of packs differ, so all cases share it.
static BUCKETS: LazyLock<Buckets> = LazyLock::new(Buckets::in_memory);

fn through_tiered(store: impl Store + 'static, case: fn(&dyn Store)) {
    let _runtime = RUNTIME.enter();
    case(&Tiered::new(Arc::new(store), Reader::new(BUCKETS.clone())));
}

fn new_postgres_store() -> PostgresStore {
    let url = format!("{}?schema=test_{}", POSTGRES.url(), Uuid::new_v4().simple());
    RUNTIME.block_on(PostgresStore::open(&url.parse().unwrap(), &Joining::default())).unwrap()
}

/// Does what the mover does.
fn after_closing(shard: &Shard<'_>, keys: &[ExecutionKey]) {
    let packs = shard.store.packs().unwrap();
    for namespace in keys.iter().map(|key| key.namespace).collect::<BTreeSet<_>>() {
        wait(packs.prepare()).unwrap();
        let (mut builder, mut cuts) = (Builder::new(namespace, "name"), Vec::new());
        let keys: Vec<_> = keys.iter().filter(|key| key.namespace == namespace).cloned().collect();
        for (key, journal) in keys.iter().zip(wait(packs.journals(keys.clone())).unwrap()) {
            let records: Vec<_> = journal.into_iter().map(|(_, record)| record).collect();
            if records.first().is_some_and(|first| Pointer::decode(first).is_none()) {
                let row = wait(shard.store.load(key)).unwrap().unwrap().row;
                let Some(place) = builder.add(key.clone(), row, &records) else { continue };
                let (last, body) = (records.len() as u64, place.pointer_body(b"stub"));
                cuts.push(Cut { shard: shard.number, key: key.clone(), last, body });
            }
        }
        let object = wait(builder.finish(Uuid::now_v7()));
        wait(BUCKETS.put(object.name(), object.bytes())).unwrap();
        let made = wait(packs.cut(object.row(PackState::Used, 0), cuts)).unwrap().unwrap();
        assert!(made.iter().all(|is_made| *is_made), "{made:?}");
    }
}

macro_rules! suite {
    ($($module:ident: $($case:ident),+;)+) => {
        mod in_memory {
            $($(#[test] fn $case() {
                crate::through_tiered(crate::MemoryStore::new(), crate::$module::$case);
            })+)+
        }
        mod in_postgres {
            $($(#[test] #[ignore = "needs PostgreSQL"] fn $case() {
                crate::through_tiered(crate::new_postgres_store(), crate::$module::$case);
            })+)+
        }
        mod in_sqlite {
            $($(#[test] fn $case() {
                let folder = crate::Folder::new();
                crate::through_tiered(folder.open(), crate::$module::$case);
            })+)+
        }
    };
}

include!("../stores/cases.rs");

#[test]
fn only_records_in_the_pack_need_the_bucket() {
    let _runtime = RUNTIME.enter();
    // The pack goes to other buckets than this store reads.
    let store = Tiered::new(Arc::new(MemoryStore::new()), Reader::new(Buckets::in_memory()));
    let (shard, a) = (Shard::open(&store), key("a", 1));
    shard.commit(vec![begin(&a, closed(&a, 0, 10)), append(&a, 2)]);
    shard.commit(vec![append(&a, 3)]);
    let loaded = wait(store.load(&a)).unwrap().unwrap();
    let stub = loaded.snapshot.unwrap();
    assert_eq!((stub.seq, &stub.bytes[..], loaded.records.len()), (2, &b"stub"[..], 1));
    let read = |from, count_max, reverse| {
        wait(store.records(&a, RecordRange { from, to: 9, count_max, bytes_max: 999, reverse }))
    };
    assert_eq!(read(3, 9, false), Ok(loaded.records.clone()));
    assert_eq!(read(1, 1, true), Ok(loaded.records));
    assert_eq!(store.reader().counts().reads, 0);
    let Err(StoreError::Corrupt { path, .. }) = read(2, 9, false) else { panic!("no loss") };
    assert!(path.to_string_lossy().starts_with(&format!("memory://cold/{NAMESPACE}/")));
}
