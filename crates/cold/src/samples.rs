//! Runs, packs and buckets for the tests of this crate.

use std::sync::Arc;

use bytes::Bytes;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::throttle::{ThrottleConfig, ThrottledStore};
use object_store::{ObjectStore, ObjectStoreExt as _};
use store::packs::Pointer;
use store::{ExecutionKey, Row};
use uuid::Uuid;

use crate::{Buckets, Builder, Entry, Object, PackName};

pub(crate) const NAMESPACE: Uuid = Uuid::from_u128(0xA);

/// The run `order-NUMBER`, which has closed at the time `number`.
pub(crate) fn run(number: u32) -> (ExecutionKey, Row) {
    let (id, run_id): (Arc<str>, _) =
        (format!("order-{number}").into(), Uuid::from_u128(number.into()));
    let row = Row {
        current: false,
        status: 2,
        workflow_type: "Order".into(),
        task_queue: "orders".into(),
        start_time: -2,
        execution_time: -1,
        close_time: Some(number.into()),
        history_length: 11,
        history_size: 700,
        state_transition_count: 5,
        parent: number.is_multiple_of(2).then(|| ("parent".into(), Uuid::max())),
        root: (id.clone(), run_id),
        memo: "memo".into(),
        search_attributes: "attributes".into(),
        attributes: Vec::new(),
        division: None,
    };
    (ExecutionKey { slot: 7, namespace: NAMESPACE, kind: 0, id, run_id }, row)
}

/// This many records of a run. Each has this size, and begins with both numbers.
pub(crate) fn records(number: u32, count: usize, size: usize) -> Vec<Bytes> {
    let record = |seq| {
        let mut record = format!("run {number}, record {seq}").into_bytes();
        record.resize(size, b'.');
        Bytes::from(record)
    };
    (1..=count).map(record).collect()
}

/// The id of a pack of 2026-01-02.
pub(crate) fn pack_id(number: u32) -> Uuid {
    uuid::Builder::from_unix_timestamp_millis(1_767_312_000_000 + u64::from(number), &[0; 10])
        .into_uuid()
}

/// Each run is its number, the count of its records, and their size.
pub(crate) async fn pack(number: u32, runs: &[(u32, usize, usize)]) -> Object {
    let mut builder = Builder::new(NAMESPACE, "shop");
    for &(number, count, size) in runs {
        let (key, row) = run(number);
        builder.add(key, row, &records(number, count, size)).unwrap();
    }
    builder.finish(pack_id(number)).await
}

pub(crate) fn pointer(object: &Object, entry: &Entry) -> Pointer {
    Pointer { pack: object.name().id, body: entry.place.pointer_body(b"stub") }
}

/// A bucket in memory that a test can slow down and damage.
pub(crate) type Memory = Arc<ThrottledStore<InMemory>>;

/// They are `memory://0` and so on.
pub(crate) fn buckets<const COUNT: usize>() -> (Buckets, [Memory; COUNT]) {
    let stores = [(); COUNT]
        .map(|()| Arc::new(ThrottledStore::new(InMemory::new(), ThrottleConfig::default())));
    let named = |(number, store): (usize, &Memory)| {
        (format!("memory://{number}"), store.clone() as Arc<dyn ObjectStore>)
    };
    (Buckets::of(stores.iter().enumerate().map(named).collect()), stores)
}

pub(crate) fn hang(bucket: &Memory) {
    bucket.config_mut(|config| config.wait_get_per_call = std::time::Duration::from_secs(3600));
}

pub(crate) async fn overwrite(bucket: &Memory, name: PackName, bytes: impl Into<Bytes>) {
    let bytes: Bytes = bytes.into();
    bucket.put(&Path::from(name.to_string()), bytes.into()).await.unwrap();
}
