//! The trait `Store`, with its arguments and results.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::ops::Range;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use filter::Unsupported;
use serde::Serialize;
use serde::de::DeserializeOwned;
use smol_str::SmolStr;
use steadfast::store::expiry::{DeadlinePage, DeadlineQuery, ExpiredPage, ExpiredQuery};
use steadfast::store::packs::Packs;
use steadfast::store::usage::{Size, Usage};
use steadfast::store::{
    AttributeValue, AuditEntry, AuditPage, AuditQuery, Batch, BoxFuture, Changes, Check, Column,
    Disk, ExecutionKey, Filter, FoundRows, IdSearch, InlineCommits, Loaded, NewRecord, OrderBy,
    Page, RecordRange, Replication, Row, RowQuery, SERIES_SPAN_MAX, SearchAttributeType, Searched,
    Snapshot, Stats, Store, StoreError, StoreFuture, Value, Wake, WakeCursor, Write,
};
use uuid::Uuid;

all_fields! {
    AuditEntry {
        time: i64,
        namespace: Uuid,
        is_refusal: bool,
        principal: SmolStr,
        action: SmolStr,
        subject: String,
        rest: Bytes,
    }
}
implements! {
    AuditEntry: Debug, Clone, Default, PartialEq, Eq, Serialize, DeserializeOwned, Send, Sync
}

all_fields! { AuditPage { entries: Vec<AuditEntry>, rest: Option<Range<i64>> } }
implements! { AuditPage: Debug, Clone, Default, PartialEq, Eq, Send, Sync }

all_fields! {
    AuditQuery {
        namespace: Option<Uuid>,
        times: Range<i64>,
        is_refusal: Option<bool>,
        principal: String,
        action: String,
        subject: String,
        oldest_first: bool,
        count_max: usize,
        examined_max: usize,
    }
}
implements! { AuditQuery: Debug, Clone, PartialEq, Eq, Default, Send, Sync }

const _: Duration = SERIES_SPAN_MAX;

all_variants! {
    StoreError {
        Fenced { shard: u32, epoch: u64, current: u64 },
        Behind { known: u64 },
        Conflict { run_id: Uuid, cause: Arc<str> },
        Unavailable { cause: Arc<str> },
        InvalidFilter { cause: Arc<str> },
        InvalidCursor,
        Locked { path: PathBuf },
        LogOnly { path: PathBuf, log: PathBuf },
        Corrupt { path: PathBuf, cause: Arc<str> },
        ReadOnly { path: PathBuf, cause: Arc<str> },
        Foreign { path: PathBuf },
        Newer { path: PathBuf, found: u32, known: u32 },
        Open { path: PathBuf, cause: Arc<str> },
        Closed,
    }
}
implements! {
    StoreError: Debug, Clone, PartialEq, Eq, Error, Display, From<Unsupported>,
    From<tokio_postgres::Error>, Send, Sync
}

all_fields! {
    IdSearch {
        namespace: Uuid,
        division: Option<String>,
        text: String,
        skipped: u8,
        in_run_ids: bool,
        after: Option<Vec<u8>>,
        examined_max: usize,
        found_max: usize,
    }
}
implements! { IdSearch: Debug, Clone, PartialEq, Eq, Send, Sync }

all_fields! {
    Searched {
        rows: Vec<(ExecutionKey, Row)>,
        examined: usize,
        reached: Option<i64>,
        next: Option<Vec<u8>>,
    }
}
implements! { Searched: Debug, Clone, PartialEq, Default, Send, Sync }

all_variants! {
    AttributeValue {
        Keyword(String),
        Text(String),
        Int(i64),
        Double(f64),
        Bool(bool),
        Datetime(i64),
        KeywordList(Vec<String>),
    }
}
implements! { AttributeValue: Debug, Clone, PartialEq, Serialize, DeserializeOwned, Send, Sync }
const _: fn(&AttributeValue) -> SearchAttributeType = AttributeValue::attribute_type;

all_fields! { Batch { shard: u32, epoch: u64, writes: Vec<Write>, audit: Vec<AuditEntry> } }
implements! { Batch: Debug, Clone, PartialEq, Serialize, DeserializeOwned, Send, Sync }

all_fields! {
    Changes {
        revision: u64,
        entries: Vec<(String, Option<Bytes>)>,
        unreadable: Vec<String>,
    }
}
implements! { Changes: Debug, Clone, PartialEq, Eq, Default, Send, Sync }

all_fields! { Check { executions: u64, records: u64, orphans: u64, gaps: u64, doubles: u64 } }
implements! { Check: Debug, Clone, Copy, PartialEq, Eq, Default, Send, Sync }

all_fields! { Disk { size: u64, free: u64, total: u64 } }
implements! { Disk: Debug, Clone, PartialEq, Eq, Send, Sync }

all_fields! { ExecutionKey { slot: u16, namespace: Uuid, kind: u8, id: Arc<str>, run_id: Uuid } }
implements! {
    ExecutionKey: Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, DeserializeOwned,
    Send, Sync
}

same_type!(FoundRows, Vec<Vec<(Bytes, Bytes)>>);

all_fields! {
    Loaded {
        key: ExecutionKey,
        snapshot: Option<Snapshot>,
        records: Vec<(u64, Bytes)>,
        row: Row,
        wake_at: Option<i64>,
    }
}
implements! { Loaded: Debug, Clone, PartialEq, Send, Sync }

all_fields! { NewRecord { seq: u64, bytes: Bytes } }
implements! { NewRecord: Debug, Clone, PartialEq, Eq, Serialize, DeserializeOwned, Send, Sync }

all_fields! { Page { rows: Vec<(ExecutionKey, Row)>, next: Option<Vec<u8>> } }
implements! { Page: Debug, Clone, PartialEq, Default, Send, Sync }

all_fields! {
    RecordRange {
        from: u64,
        to: u64,
        count_max: usize,
        bytes_max: usize,
        reverse: bool,
    }
}
implements! { RecordRange: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_fields! {
    Row {
        current: bool,
        status: i32,
        workflow_type: Arc<str>,
        task_queue: Arc<str>,
        start_time: i64,
        execution_time: i64,
        close_time: Option<i64>,
        history_length: i64,
        history_size: i64,
        state_transition_count: i64,
        parent: Option<(Arc<str>, Uuid)>,
        root: (Arc<str>, Uuid),
        memo: Bytes,
        search_attributes: Bytes,
        attributes: Vec<(Arc<str>, AttributeValue)>,
        division: Option<Arc<str>>,
    }
}
implements! { Row: Debug, Clone, PartialEq, Serialize, DeserializeOwned, Send, Sync }

all_fields! {
    RowQuery {
        ranges: Vec<Range<Bytes>>,
        reverse: bool,
        skip: u64,
        count_max: usize,
        bytes_max: usize,
    }
}
implements! { RowQuery: Debug, Clone, PartialEq, Eq, Send, Sync }

all_fields! { Snapshot { seq: u64, bytes: Bytes } }
implements! { Snapshot: Debug, Clone, PartialEq, Eq, Serialize, DeserializeOwned, Send, Sync }

all_fields! {
    Stats {
        transactions: u64,
        batches: u64,
        records: u64,
        refused: u64,
        failed: u64,
        queued: u64,
    }
}
implements! { Stats: Debug, Clone, Copy, PartialEq, Eq, Default, Send, Sync }

all_fields! { Wake { key: ExecutionKey, wake_at: i64, is_closed: bool } }
implements! { Wake: Debug, Clone, PartialEq, Eq, Send, Sync }
const _: fn(&Wake) -> WakeCursor = Wake::cursor;

all_fields! { WakeCursor { wake_at: i64, run_id: Uuid } }
implements! { WakeCursor: Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Send, Sync }

all_fields! {
    Write {
        key: ExecutionKey,
        record: Option<NewRecord>,
        snapshot: Option<Snapshot>,
        row: Option<Row>,
        wake_at: Option<Option<i64>>,
        owned_rows: Vec<(Bytes, Option<Bytes>)>,
        delete: bool,
    }
}
implements! { Write: Debug, Clone, PartialEq, Serialize, DeserializeOwned, Send, Sync }
const _: fn(ExecutionKey) -> Write = Write::new;

same_type!(BoxFuture<u8>, Pin<Box<dyn Future<Output = u8> + Send + 'static>>);

same_type!(StoreFuture<u8>, BoxFuture<Result<u8, StoreError>>);

implementable! {
    Store requires {
        fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64>;
        fn commit(&self, batch: Batch) -> StoreFuture<()>;
        fn current(
            &self,
            slot: u16,
            namespace: Uuid,
            kind: u8,
            id: &str,
        ) -> StoreFuture<Option<ExecutionKey>>;
        fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>>;
        fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>>;
        fn owned_rows(&self, key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows>;
        fn wakes(
            &self,
            slots: Range<u16>,
            before: i64,
            after: Option<WakeCursor>,
            limit: usize,
        ) -> StoreFuture<Vec<Wake>>;
        fn list(
            &self,
            namespace: Uuid,
            filter: &Filter,
            order: &[OrderBy],
            after: Option<&[u8]>,
            limit: usize,
        ) -> StoreFuture<Page>;
        fn count(
            &self,
            namespace: Uuid,
            filter: &Filter,
            group_by: &[Column],
        ) -> StoreFuture<Vec<(Vec<Value>, u64)>>;
        fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes>;
        fn registry_write(
            &self,
            prefix: &str,
            known: u64,
            writes: Vec<(String, Option<Bytes>)>,
            audit: Vec<AuditEntry>,
        ) -> StoreFuture<u64>;
        fn audit_append(&self, entries: Vec<AuditEntry>) -> StoreFuture<()>;
        fn audit_list(&self, query: AuditQuery) -> StoreFuture<AuditPage>;
        fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()>;
        fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>>;
        fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()>;
        fn probe(&self) -> StoreFuture<()>;
        fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>>;
        fn check(&self) -> StoreFuture<Check>;
        fn stats(&self) -> Stats;
        fn close(&self) -> StoreFuture<()>;
    }
    provides {
        fn wakes_of(
            &self,
            slots: &[Range<u16>],
            before: i64,
            after: Option<WakeCursor>,
            limit: usize,
        ) -> StoreFuture<Vec<Wake>>;
        fn deadlines(&self, query: DeadlineQuery) -> StoreFuture<DeadlinePage>;
        fn expired(&self, query: ExpiredQuery) -> StoreFuture<ExpiredPage>;
        fn search_ids(&self, search: IdSearch) -> StoreFuture<Searched>;
        fn read_fault(&self) -> Option<StoreError>;
        fn inline_commits(&self) -> Option<InlineCommits>;
        fn location(&self) -> Option<String>;
        fn disk(&self) -> Option<Disk>;
        fn size(&self) -> StoreFuture<Option<Size>>;
        fn usage(&self) -> StoreFuture<Usage>;
        fn replication(&self) -> StoreFuture<Option<Replication>>;
        fn packs(&self) -> Option<Arc<dyn Packs>>;
        fn raise_format(&self) -> StoreFuture<()>;
    }
}
trait_object! { Store: Send, Sync }
