//! The least that a program can write to wrap a store.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use store::{
    AuditEntry, AuditPage, AuditQuery, Batch, Changes, Check, Column, ExecutionKey, Filter,
    FoundRows, Loaded, OrderBy, Page, RecordRange, RowQuery, Stats, Store, StoreFuture, Value,
    Wake, WakeCursor,
};
use uuid::Uuid;

/// Forwards only the methods that the compiler asks for.
pub struct BareWrapper(pub Arc<dyn Store>);

macro_rules! forward {
    ($(fn $name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $kind),*) -> $result {
            self.0.$name($($argument),*)
        })*
    };
}

impl Store for BareWrapper {
    forward! {
        fn open_epoch(shard: u32, last: Option<u64>) -> StoreFuture<u64>;
        fn commit(batch: Batch) -> StoreFuture<()>;
        fn current(slot: u16, namespace: Uuid, kind: u8, id: &str) -> StoreFuture<Option<ExecutionKey>>;
        fn load(key: &ExecutionKey) -> StoreFuture<Option<Loaded>>;
        fn records(key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>>;
        fn owned_rows(key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows>;
        fn wakes(slots: Range<u16>, before: i64, after: Option<WakeCursor>, limit: usize) -> StoreFuture<Vec<Wake>>;
        fn list(namespace: Uuid, filter: &Filter, order: &[OrderBy], after: Option<&[u8]>, limit: usize) -> StoreFuture<Page>;
        fn count(namespace: Uuid, filter: &Filter, group_by: &[Column]) -> StoreFuture<Vec<(Vec<Value>, u64)>>;
        fn registry_read(prefix: &str, after: u64) -> StoreFuture<Changes>;
        fn registry_write(prefix: &str, known: u64, writes: Vec<(String, Option<Bytes>)>, audit: Vec<AuditEntry>) -> StoreFuture<u64>;
        fn audit_append(entries: Vec<AuditEntry>) -> StoreFuture<()>;
        fn audit_list(query: AuditQuery) -> StoreFuture<AuditPage>;
        fn audit_trim(before: i64, count_max: u32) -> StoreFuture<()>;
        fn meta_get(key: &str) -> StoreFuture<Option<Bytes>>;
        fn meta_put(writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()>;
        fn probe() -> StoreFuture<()>;
        fn meta_scan(prefix: &str) -> StoreFuture<Vec<(String, Bytes)>>;
        fn check() -> StoreFuture<Check>;
        fn stats() -> Stats;
        fn close() -> StoreFuture<()>;
    }
}
