//! `steadfast::store::packs`.

use std::fmt::Debug;
use std::hash::Hash;
use std::ops::Range;

use bytes::Bytes;
use steadfast::store::packs::{
    ClosedCursor, ClosedQuery, ClosedRun, Cut, Pack, PackQuery, PackState, PackTotal, Packs,
    Pointer, Recall,
};
use steadfast::store::{ExecutionKey, Row, StoreFuture};
use store::packs::Identity;
use uuid::Uuid;

all_fields! { Pointer { pack: Uuid, body: Bytes } }
implements! { Pointer: Debug, Clone, PartialEq, Eq, Send, Sync }
const _: fn(&Bytes) -> Option<Pointer> = Pointer::decode;
const _: fn(&Pointer) -> Bytes = Pointer::encode;

all_fields! {
    Pack {
        id: Uuid,
        namespace: Uuid,
        revision: u64,
        state: PackState,
        since: i64,
        bytes: u64,
        runs: u64,
        closed: (i64, i64),
        body: Bytes,
    }
}
implements! { Pack: Debug, Clone, PartialEq, Eq, Send, Sync }

all_variants! { PackState { Uploading, Used, Archive, Retired } }
implements! { PackState: Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Send, Sync }
const _: fn(PackState) -> bool = PackState::takes_pointers;

all_fields! {
    PackQuery {
        namespace: Option<Uuid>,
        state: Option<PackState>,
        closed: Option<Range<i64>>,
        newest_first: bool,
        after: Option<Uuid>,
        limit: usize,
    }
}
implements! { PackQuery: Debug, Clone, PartialEq, Eq, Default, Send, Sync }

all_fields! { PackTotal { namespace: Uuid, state: PackState, packs: u64, runs: u64, bytes: u64 } }
implements! { PackTotal: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_fields! {
    ClosedQuery {
        namespace: Uuid,
        division: Option<String>,
        slots: Vec<Range<u16>>,
        closed_before: i64,
        after: Option<ClosedCursor>,
        limit: usize,
    }
}
implements! { ClosedQuery: Debug, Clone, PartialEq, Eq, Send, Sync }

all_fields! { ClosedCursor { close_time: i64, start_time: i64, run_id: Uuid } }
implements! { ClosedCursor: Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Send, Sync }

all_fields! { ClosedRun { key: ExecutionKey, row: Row, wake_at: Option<i64>, is_cold: bool } }
implements! { ClosedRun: Debug, Clone, PartialEq, Send, Sync }
const _: fn(&ClosedRun) -> ClosedCursor = ClosedRun::cursor;

all_fields! { Cut { shard: u32, key: ExecutionKey, last: u64, body: Bytes } }
implements! { Cut: Debug, Clone, PartialEq, Eq, Send, Sync }

all_fields! { Recall { shard: u32, key: ExecutionKey, pack: Uuid, records: Vec<Bytes> } }
implements! { Recall: Debug, Clone, PartialEq, Eq, Send, Sync }

implementable! {
    Packs requires {
        fn prepare(&self) -> StoreFuture<()>;
        fn get(&self, id: Uuid) -> StoreFuture<Option<Pack>>;
        fn list(&self, query: PackQuery) -> StoreFuture<Vec<Pack>>;
        fn totals(&self) -> StoreFuture<Vec<PackTotal>>;
        fn put(&self, pack: Pack) -> StoreFuture<bool>;
        fn remove(&self, id: Uuid, revision: u64) -> StoreFuture<bool>;
        fn closed(&self, query: ClosedQuery) -> StoreFuture<Vec<ClosedRun>>;
        fn journals(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Vec<(u64, Bytes)>>>;
        fn pointers(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Option<(u64, Pointer)>>>;
        fn cut(&self, pack: Pack, cuts: Vec<Cut>) -> StoreFuture<Option<Vec<bool>>>;
        fn recall(&self, recalls: Vec<Recall>) -> StoreFuture<Vec<bool>>;
    }
    provides {
        fn identity(&self) -> StoreFuture<Identity>;
    }
}
trait_object! { Packs: Send, Sync }

some_fields! { Identity { address: String, object: u64, origin: Option<u64>, started: Option<u64>, switches: u64 } }
implements! { Identity: Debug, Clone, PartialEq, Eq, Default, Send, Sync }
