//! The three stores of `steadfast::store`, and their tools.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::fs::File;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use steadfast::store::packs::{Pack, PackQuery, PackTotal};
use steadfast::store::site::{Database, Site, SiteName, Wait};
use steadfast::store::{
    AttributeValue, AuditEntry, BoxFuture, Check, Disk, Dumped, Durability, Ended, Examination,
    ExecutionKey, Filter, InlineCommits, Joining, Member, Membership, MemoryStore, Migration,
    NewRecord, NotJoined, Part, PostgresAddress, PostgresError, PostgresExamination, PostgresSetup,
    PostgresStore, RedoPolicy, Replication, Reserved, Row, Sink, SiteGate, SiteReader, Sites,
    Snapshot, SqliteStore, Stopped, Store, StoreError, StoreFuture, Tables, TakeOver, View,
    is_listed, sync_file,
};

all_fields! {
    Dumped {
        key: ExecutionKey,
        row: Row,
        wake_at: Option<i64>,
        snapshot: Option<Snapshot>,
    }
}
implements! { Dumped: Debug, Clone, PartialEq, Send, Sync }

all_variants! {
    Part {
        Note(String, Bytes),
        Epoch(u32, u64),
        Entry(String, Bytes),
        Audit(AuditEntry),
        Execution(Box<Dumped>),
        Record(NewRecord),
        OwnedRow(Bytes, Bytes),
    }
}
implements! { Part: Debug, Clone, PartialEq, Send, Sync }

same_type!(Sink<'static>, &'static mut dyn FnMut(Part) -> ControlFlow<()>);

implements! { InlineCommits: Clone, Send, Sync }
const _: fn(&InlineCommits) = InlineCommits::hold;
const _: fn(&InlineCommits) -> bool = InlineCommits::commit_held;
const _: fn(&InlineCommits) = InlineCommits::release;

implements! { MemoryStore: Default, Store, Send, Sync }
const _: fn() -> MemoryStore = MemoryStore::new;

const _: fn(&Filter, &ExecutionKey, &Row, Vec<(Arc<str>, AttributeValue)>) -> bool = is_listed;

all_variants! { NotJoined { Wait(Wait), Refused(PostgresError) } }
implements! {
    NotJoined: Debug, Clone, PartialEq, Eq, Error, Display, From<Wait>, From<PostgresError>, Send,
    Sync
}

implements! { SiteGate: Send, Sync }
const _: fn(&PostgresAddress, SiteName, Option<&PostgresAddress>) -> SiteGate = SiteGate::new;
const _: fn(&mut SiteGate, &str) = SiteGate::announce;

fn site_gate_check(this: &mut SiteGate) -> impl Future<Output = Result<(), Wait>> + Send {
    SiteGate::check(this)
}

fn site_gate_open(
    this: &mut SiteGate,
    joining: &Joining,
) -> impl Future<Output = Result<PostgresStore, NotJoined>> + Send {
    SiteGate::open(this, joining)
}

implements! { SiteReader: Send, Sync }
const _: fn(&PostgresAddress) -> SiteReader = SiteReader::new;

fn site_reader_read(
    this: &mut SiteReader,
) -> impl Future<Output = Result<Database, String>> + Send {
    SiteReader::read(this)
}

implements! { Sites: Send, Sync }
const _: fn(&PostgresAddress, Option<&PostgresAddress>, Duration) -> Sites = Sites::new;

fn sites_init(
    this: &mut Sites,
    name: &SiteName,
    accept: impl Fn(&[Member]) -> Result<(), String> + Send + Sync,
    audit: AuditEntry,
) -> impl Future<Output = Result<Site, String>> + Send {
    Sites::init(this, name, accept, audit)
}

fn sites_guard(
    this: &mut Sites,
    span: Duration,
    audit: AuditEntry,
) -> impl Future<Output = Result<Site, String>> + Send {
    Sites::guard(this, span, audit)
}

fn sites_guard_off(
    this: &mut Sites,
    force: bool,
    audit: AuditEntry,
) -> impl Future<Output = Result<Site, String>> + Send {
    Sites::guard_off(this, force, audit)
}

fn sites_hand_over(
    this: &mut Sites,
    to: &SiteName,
    audit: AuditEntry,
) -> impl Future<Output = Result<Site, String>> + Send {
    Sites::hand_over(this, to, audit)
}

fn sites_finish_hand_over(this: &mut Sites) -> impl Future<Output = Result<(), String>> + Send {
    Sites::finish_hand_over(this)
}

fn sites_plan_take_over(
    this: &mut Sites,
    name: &SiteName,
    other_site_is_stopped: bool,
) -> impl Future<Output = Result<Option<TakeOver>, String>> + Send {
    Sites::plan_take_over(this, name, other_site_is_stopped)
}

fn sites_take_over(
    this: &mut Sites,
    plan: TakeOver,
    audit: AuditEntry,
) -> impl Future<Output = Result<Site, String>> + Send {
    Sites::take_over(this, plan, audit)
}

some_fields! { TakeOver { from: SiteName, wait: Duration, last_commit_age: Option<Duration> } }
implements! { TakeOver: Debug, Send, Sync }

all_variants! { Durability { Unsynced, OneDisk, Replicated } }
implements! { Durability: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_variants! { Ended { Fenced, LostCommits(u64) } }
implements! { Ended: Debug, Clone, Copy, PartialEq, Eq, Error, Display, Send, Sync }

all_fields! { Joining { cluster: Option<String>, name: String, contact: Bytes } }
implements! { Joining: Debug, Clone, Default, Send, Sync }

all_fields! { Migration { from: u32, to: u32 } }
implements! { Migration: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

implements! { PostgresAddress: Clone, FromStr<Err = String>, Display, Debug, Send, Sync }
const _: fn(&str) -> Result<PostgresAddress, String> = PostgresAddress::with_environment;
const _: fn(&PostgresAddress) -> &[String] = PostgresAddress::warnings;
const _: fn(PostgresAddress, &str) -> PostgresAddress = PostgresAddress::or_password;
const _: fn(&PostgresAddress) -> Option<(&str, u16)> = PostgresAddress::tcp_host;

all_variants! {
    PostgresError {
        Connect(String),
        Refused(String),
        OldPostgres(String),
        Encoding(String),
        Foreign(String),
        Newer(u32),
        Older(u32),
        OtherCluster(String),
    }
}
implements! { PostgresError: Debug, Clone, PartialEq, Eq, Error, Display, Send, Sync }

all_fields! {
    PostgresExamination {
        durability: Durability,
        replication: Replication,
        tables: Tables,
    }
}
implements! { PostgresExamination: Debug, Send, Sync }

all_fields! {
    PostgresSetup {
        connections_max: usize,
        limited_by: String,
        pool_size: usize,
        is_pooled: bool,
        is_standby: bool,
        has_standby_feedback: bool,
    }
}
implements! { PostgresSetup: Debug, Clone, Default, PartialEq, Eq, Send, Sync }

implements! { PostgresStore: Membership, Store, Send, Sync }
const _: fn(&PostgresStore) -> Durability = PostgresStore::durability;
const _: fn(&PostgresStore) -> bool = PostgresStore::is_new;
const _: fn(&PostgresAddress) -> bool = PostgresStore::awaits_host;
const _: fn(&PostgresStore) -> BoxFuture<Ended> = PostgresStore::ended;
const _: fn(&PostgresStore) -> BoxFuture<Stopped> = PostgresStore::stopped;
const _: fn(&PostgresStore) -> BoxFuture<Wait> = PostgresStore::handed_over;

async fn postgres_store_dump(
    address: &PostgresAddress,
    sink: Sink<'_>,
) -> Result<bool, PostgresError> {
    PostgresStore::dump(address, sink).await
}

fn postgres_store_view(
    address: &PostgresAddress,
) -> impl Future<Output = Result<View, PostgresError>> + Send {
    PostgresStore::view(address)
}

fn postgres_store_clear(
    address: &PostgresAddress,
    kept: &str,
) -> impl Future<Output = Result<(), PostgresError>> + Send {
    PostgresStore::clear(address, kept)
}

fn postgres_store_examine(
    address: &PostgresAddress,
    cluster: &str,
) -> impl Future<Output = Result<PostgresExamination, PostgresError>> + Send {
    PostgresStore::examine(address, cluster)
}

fn postgres_store_setup(
    address: &PostgresAddress,
) -> impl Future<Output = Result<PostgresSetup, PostgresError>> + Send {
    PostgresStore::setup(address)
}

fn postgres_store_pack_totals(
    address: &PostgresAddress,
) -> impl Future<Output = Result<Vec<PackTotal>, PostgresError>> + Send {
    PostgresStore::pack_totals(address)
}

fn postgres_store_list_packs(
    address: &PostgresAddress,
    query: &PackQuery,
) -> impl Future<Output = Result<Vec<Pack>, PostgresError>> + Send {
    PostgresStore::list_packs(address, query)
}

fn postgres_store_migrate_for_packs(
    address: &PostgresAddress,
) -> impl Future<Output = Result<Migration, PostgresError>> + Send {
    PostgresStore::migrate_for_packs(address)
}

fn postgres_store_open(
    address: &PostgresAddress,
    joining: &Joining,
) -> impl Future<Output = Result<PostgresStore, PostgresError>> + Send {
    PostgresStore::open(address, joining)
}

fn postgres_store_migrate(
    address: &PostgresAddress,
) -> impl Future<Output = Result<Migration, PostgresError>> + Send {
    PostgresStore::migrate(address)
}

fn postgres_store_time(
    address: &PostgresAddress,
) -> impl Future<Output = Result<i64, PostgresError>> + Send {
    PostgresStore::time(address)
}

all_variants! { Stopped { Ended(Ended), Site(Wait) } }
implements! { Stopped: Debug, Clone, PartialEq, Eq, Error, Display, Send, Sync }

all_variants! { Tables { Missing, InUse(Vec<String>), Read(Result<Vec<String>, StoreError>) } }
implements! { Tables: Debug, Send, Sync }

implements! { Examination: Debug, Send }
const _: fn(&Examination) -> bool = Examination::needs_upgrade;
const _: fn(&Examination, &str) -> Result<Option<Bytes>, StoreError> = Examination::meta_get;
const _: fn(&Examination) -> Result<Vec<PackTotal>, StoreError> = Examination::pack_totals;
const _: fn(&Examination, &PackQuery) -> Result<Vec<Pack>, StoreError> = Examination::list_packs;
const _: fn(&Examination) -> Result<Vec<String>, StoreError> = Examination::damage;

all_fields! {
    RedoPolicy {
        apply_after: Duration,
        bypass_after_start: u32,
        bypass_for_reads: u32,
        give_up_after: Duration,
        inline_below: Duration,
    }
}
implements! { RedoPolicy: Debug, Clone, Copy, Default, Send, Sync }

implements! { Reserved: Debug, Send, Sync }
const _: fn(&Reserved) -> &Path = Reserved::file;
const _: fn(&Reserved) -> bool = Reserved::has_data;
const _: fn(Reserved, &Path, &str) -> std::io::Result<Vec<PathBuf>> = Reserved::replace;

implements! { SqliteStore: Store, Send, Sync }
const _: fn(&Path, &Path) -> Result<Option<Check>, StoreError> = SqliteStore::copy;
const _: fn(&Path) -> Result<Reserved, StoreError> = SqliteStore::reserve;
const _: fn(&Path, bool, Sink<'_>) -> Result<bool, StoreError> = SqliteStore::dump;
const _: fn(&Path, &str) -> Result<(), StoreError> = SqliteStore::clear;
const _: fn(&Path) -> Result<Vec<PackTotal>, StoreError> = SqliteStore::pack_totals;
const _: fn(&Path, &PackQuery) -> Result<Vec<Pack>, StoreError> = SqliteStore::list_packs;
const _: fn(&Path, RedoPolicy) -> Result<SqliteStore, StoreError> = SqliteStore::open_with;
const _: fn(&Path) -> Result<Option<Examination>, StoreError> = SqliteStore::examine;
const _: fn(&Path) -> Option<PathBuf> = SqliteStore::evidence_of_loss;
const _: fn(&Path) -> Option<Disk> = SqliteStore::disk_of;
const _: fn(&SqliteStore, Option<u64>) -> StoreFuture<()> = SqliteStore::set_size_max;

fn sqlite_store_open(path: impl AsRef<Path>) -> Result<SqliteStore, StoreError> {
    SqliteStore::open(path)
}

const _: fn(&File) -> std::io::Result<()> = sync_file;
