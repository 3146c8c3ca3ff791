//! Where a server keeps its data. [`Store`] is the interface. [`SqliteStore`] keeps everything in one file, [`PostgresStore`] in a
//! schema of a database, and [`MemoryStore`] in maps.

// A released item stays for ever. So each is listed by name, and a new item of the store crate is not public until it is added here.
pub use ::store::{
    AttributeValue, AuditEntry, AuditPage, AuditQuery, Batch, BoxFuture, Bytes, Changes, Check,
    Column, Comparison, Disk, Dumped, Durability, Ended, Examination, ExecutionKey, Filter,
    FoundRows, IdSearch, InlineCommits, Joining, Lease, Loaded, Member, Membership, MemoryStore,
    Migration, NewRecord, NotJoined, OrderBy, PART_BYTES_MAX, Page, Part, PostgresAddress,
    PostgresError, PostgresExamination, PostgresSetup, PostgresStore, Promise, RecordRange,
    RedoPolicy, Replication, Reserved, Row, RowQuery, RowValue, SERIES_SPAN_MAX,
    SearchAttributeType, Searched, Sink, SiteGate, SiteReader, Sites, Snapshot, SqliteStore,
    Standby, Stats, Stopped, Store, StoreError, StoreFuture, Tables, TakeOver, Uuid, VALUES_MAX,
    Value, View, Wake, WakeCursor, Write, is_listed, sync_file,
};

/// The reads behind retention.
pub mod expiry {
    pub use ::store::expiry::{
        DeadlinePage, DeadlineQuery, Expired, ExpiredPage, ExpiredQuery, Rest, before, is_expiry,
    };
}

/// Finds the rows that only the database of a lost site has.
pub mod lost {
    pub use ::store::lost::{CompareError, Found, compare};
}

/// The pack index, and the moves of runs to a cold store and back.
pub mod packs {
    pub use ::store::packs::{
        ClosedCursor, ClosedQuery, ClosedRun, Cut, Pack, PackQuery, PackState, PackTotal, Packs,
        Pointer, Recall,
    };
}

/// The rules for which of two sites may work.
pub mod site {
    pub use ::store::site::{
        Database, GUARD_MIN, Guard, GuardState, Phase, Placement, Report, Site, SiteName, Wait,
        may_join, outranks,
    };
}

/// What takes the room in a store.
pub mod usage {
    pub use ::store::usage::{Content, Share, Size, Usage};
}
