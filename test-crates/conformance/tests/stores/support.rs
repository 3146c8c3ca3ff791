//! Helpers for the cases: readable ids, rows with only the important fields, and a folder for files.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use store::{
    AttributeValue, Batch, Bytes, Column, Comparison, ExecutionKey, Filter, NewRecord, OrderBy,
    RedoPolicy, Row, SearchAttributeType, SqliteStore, Store, StoreError, Uuid, Value, Write,
};

pub(crate) use crate::wait::wait;

/// A folder that is deleted at the end of the test.
pub(crate) struct Folder(PathBuf);

impl Folder {
    pub(crate) fn new() -> Self {
        Self::inside(&std::env::temp_dir())
    }

    pub(crate) fn inside(parent: &Path) -> Self {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let name = format!(
            "steadfast-store-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        let path = parent.join(name);
        std::fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn file(&self) -> PathBuf {
        self.0.join("steadfast.db")
    }

    pub(crate) fn open(&self) -> SqliteStore {
        SqliteStore::open(self.file()).unwrap()
    }

    /// A store that puts all that it can into the redo log, and applies it only if it must.
    pub(crate) fn open_with_redo(&self) -> SqliteStore {
        SqliteStore::open_with(&self.file(), ALWAYS_REDO).unwrap()
    }

    /// The files as a crash would leave them. The applier may be at work: what it takes out of one file is in the next.
    pub(crate) fn crashed(&self) -> Self {
        let crashed = Self::inside(self.0.parent().unwrap());
        for name in ["steadfast.db-redo", "steadfast.db-wal", "steadfast.db"] {
            if self.0.join(name).exists() {
                std::fs::copy(self.0.join(name), crashed.0.join(name)).unwrap();
            }
        }
        crashed
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

#[expect(deprecated, reason = "each field needs a value")]
pub(crate) const ALWAYS_REDO: RedoPolicy = RedoPolicy {
    apply_after: Duration::from_secs(3600),
    bypass_after_start: 0,
    bypass_for_reads: 0,
    give_up_after: Duration::ZERO,
    inline_below: Duration::MAX,
};

pub(crate) const NAMESPACE: Uuid = Uuid::from_u128(0xA);
pub(crate) const OTHER_NAMESPACE: Uuid = Uuid::from_u128(0xB);

/// The run with this number.
pub(crate) fn run(number: u128) -> Uuid {
    Uuid::from_u128(number)
}

pub(crate) fn key(workflow_id: &str, run_number: u128) -> ExecutionKey {
    ExecutionKey {
        slot: 7,
        namespace: NAMESPACE,
        kind: 0,
        id: workflow_id.into(),
        run_id: run(run_number),
    }
}

/// An open, current run, started at 0.
pub(crate) fn row(key: &ExecutionKey) -> Row {
    Row {
        current: true,
        status: 1,
        workflow_type: "type".into(),
        task_queue: "queue".into(),
        start_time: 0,
        execution_time: 0,
        close_time: None,
        history_length: 2,
        history_size: 100,
        state_transition_count: 1,
        parent: None,
        root: (key.id.clone(), key.run_id),
        memo: Bytes::from_static(b"memo"),
        search_attributes: Bytes::from_static(b"search attributes"),
        attributes: Vec::new(),
        division: None,
    }
}

pub(crate) fn closed(key: &ExecutionKey, start_time: i64, close_time: i64) -> Row {
    Row {
        status: 2,
        start_time,
        execution_time: start_time,
        close_time: Some(close_time),
        ..row(key)
    }
}

pub(crate) fn with(mut row: Row, attributes: &[(&str, AttributeValue)]) -> Row {
    row.attributes =
        attributes.iter().map(|(name, value)| ((*name).into(), value.clone())).collect();
    row
}

pub(crate) fn record(seq: u64) -> NewRecord {
    NewRecord { seq, bytes: format!("record {seq}").into_bytes().into() }
}

/// The write that begins an execution.
pub(crate) fn begin(key: &ExecutionKey, row: Row) -> Write {
    Write { record: Some(record(1)), row: Some(row), ..Write::new(key.clone()) }
}

pub(crate) fn append(key: &ExecutionKey, seq: u64) -> Write {
    Write { record: Some(record(seq)), ..Write::new(key.clone()) }
}

pub(crate) fn delete(key: &ExecutionKey) -> Write {
    Write { delete: true, ..Write::new(key.clone()) }
}

/// A shard that commits and waits for each answer.
pub(crate) struct Shard<'a> {
    pub(crate) store: &'a dyn Store,
    pub(crate) number: u32,
    pub(crate) epoch: u64,
}

impl<'a> Shard<'a> {
    pub(crate) fn open(store: &'a dyn Store) -> Self {
        Self::numbered(store, 1)
    }

    pub(crate) fn numbered(store: &'a dyn Store, number: u32) -> Self {
        let epoch = wait(store.open_epoch(number, None)).unwrap();
        Self { store, number, epoch }
    }

    pub(crate) fn batch(&self, writes: Vec<Write>) -> Batch {
        Batch { shard: self.number, epoch: self.epoch, writes, audit: Vec::new() }
    }

    pub(crate) fn try_commit(&self, writes: Vec<Write>) -> Result<(), StoreError> {
        let closes =
            |write: &&Write| write.row.as_ref().is_some_and(|row| row.close_time.is_some());
        let closed: Vec<_> = writes.iter().filter(closes).map(|write| write.key.clone()).collect();
        wait(self.store.commit(self.batch(writes)))?;
        crate::after_closing(self, &closed);
        Ok(())
    }

    #[track_caller]
    pub(crate) fn commit(&self, writes: Vec<Write>) {
        self.try_commit(writes).unwrap();
    }

    #[track_caller]
    pub(crate) fn begin(&self, key: &ExecutionKey, row: Row) {
        self.commit(vec![begin(key, row)]);
    }
}

/// Begins this many runs of one workflow id at once.
pub(crate) fn begin_many(store: &dyn Store, count: u128) {
    let keys = (1..=count).map(|number| key("a", number));
    Shard::open(store).commit(keys.map(|key| begin(&key, row(&key))).collect());
}

/// The numbers of the runs in a list, in its order.
#[track_caller]
pub(crate) fn listed(store: &dyn Store, filter: &Filter, order: &[OrderBy]) -> Vec<u128> {
    let page = wait(store.list(NAMESPACE, filter, order, None, 1000)).unwrap();
    assert_eq!(page.next, None);
    page.rows.iter().map(|(key, _)| key.run_id.as_u128()).collect()
}

/// The numbers of the matching runs, in ascending order.
#[track_caller]
pub(crate) fn matching(store: &dyn Store, filter: &Filter) -> Vec<u128> {
    let mut numbers = listed(store, filter, &[]);
    numbers.sort_unstable();
    let count = wait(store.count(NAMESPACE, filter, &[])).unwrap();
    assert_eq!(count, [(Vec::new(), numbers.len() as u64)]);
    numbers
}

/// Checks that nothing remains of deleted executions, and that nothing is missing.
#[track_caller]
pub(crate) fn check(store: &dyn Store) {
    let check = wait(store.check()).unwrap();
    assert_eq!((check.orphans, check.gaps, check.doubles), (0, 0, 0), "{check:?}");
}

pub(crate) fn text(value: &str) -> Value {
    Value::Text(value.into())
}

pub(crate) fn compare(column: &Column, op: Comparison, value: Value) -> Filter {
    Filter::Compare { column: column.clone(), op, value }
}

pub(crate) fn not(filter: Filter) -> Filter {
    Filter::Not(Box::new(filter))
}

pub(crate) fn attribute(name: &str, attribute_type: SearchAttributeType) -> Column {
    Column::Attribute(name.into(), attribute_type)
}

pub(crate) fn records_of(store: &dyn Store, key: &ExecutionKey) -> usize {
    wait(store.load(key)).unwrap().map_or(0, |loaded| loaded.records.len())
}

/// Begins the run `a`, and commits its records one by one.
pub(crate) fn write_run(store: &dyn Store, records: u64) -> (Shard<'_>, ExecutionKey) {
    let (shard, a) = (Shard::open(store), key("a", 1));
    shard.begin(&a, row(&a));
    (2..=records).for_each(|seq| shard.commit(vec![append(&a, seq)]));
    (shard, a)
}
