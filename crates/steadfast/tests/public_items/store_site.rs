//! `steadfast::store::site` and `steadfast::store::lost`.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::str::FromStr;
use std::time::Duration;

use bytes::Bytes;
use steadfast::store::lost::{CompareError, Found, compare};
use steadfast::store::site::{
    Database, GUARD_MIN, Guard, GuardState, Phase, Placement, Report, Site, SiteName, Wait,
    may_join, outranks,
};
use steadfast::store::{AuditEntry, ExecutionKey, Member, PostgresAddress, PostgresError, Row};
use tokio::time::Instant;
use uuid::Uuid;

const _: Duration = GUARD_MIN;

implements! { Guard: Debug, Clone, Send, Sync }
const _: fn(Instant) -> Guard = Guard::new;
const _: fn(&mut Guard, u64, Instant, Option<Duration>) = Guard::committed;
const _: fn(&mut Guard, u64, &Site) = Guard::seen;
const _: fn(&Guard) -> Option<Instant> = Guard::until;
const _: fn(&Guard, Instant) -> Duration = Guard::lag;

implements! { Placement: Debug, Default, Send, Sync }
const _: fn(&mut Placement, &Database) = Placement::note;
const _: fn(&mut Placement, &Database, Option<&Database>) -> Result<(), Wait> = Placement::check;

implements! {
    SiteName: Debug, Clone, PartialEq, Eq, PartialOrd, Ord, FromStr<Err = String>, Display, Send,
    Sync
}
const _: fn(&SiteName) -> &str = SiteName::as_str;

all_fields! {
    Site {
        id: Uuid,
        active: SiteName,
        previous: Option<SiteName>,
        generation: u64,
        phase: Phase,
        guard: Option<Duration>,
        guard_state: GuardState,
        revision: u64,
        changed_at: i64,
        taken_over_at: Option<i64>,
    }
}
implements! { Site: Debug, Clone, PartialEq, Eq, Send, Sync }
const _: fn(Uuid, SiteName) -> Site = Site::new;
const _: fn(&Site) -> Option<Duration> = Site::guard_in_force;
const _: fn(&Site, &SiteName) -> Option<Duration> = Site::guard_for_take_over;
const _: fn(&Site, &SiteName) -> bool = Site::was_given_up_by;
const _: fn(&Site, &SiteName) -> Site = Site::handed_over;
const _: fn(&Site) -> Site = Site::begun;
const _: fn(&Site, &SiteName) -> Site = Site::taken_over;
const _: fn(&Site, &Site) -> Site = Site::superseded_by;
const _: fn(&Site, &SiteName) -> Result<(), Wait> = Site::lets_work;

all_variants! { Phase { Working, HandingOver, Withdrawn, Superseded } }
implements! { Phase: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_variants! { GuardState { On, Paused, Ending } }
implements! { GuardState: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_fields! {
    Database {
        site: Option<Site>,
        is_standby: bool,
        members: Vec<Member>,
        last_commit_age: Option<Duration>,
        waiting: Vec<SiteName>,
    }
}
implements! { Database: Debug, Clone, Default, PartialEq, Eq, Send, Sync }

fn database_as_standby_of<'a>(this: &'a Database, own: &Site) -> Option<&'a Site> {
    Database::as_standby_of(this, own)
}

all_fields! {
    Report {
        name: Option<SiteName>,
        site: Site,
        other: Option<Result<Database, String>>,
        unread_for: Option<Duration>,
        lag: Option<Duration>,
        guard_left: Option<Duration>,
    }
}
implements! { Report: Debug, Clone, PartialEq, Eq, Send, Sync }

all_variants! {
    Wait {
        OtherSite(SiteName),
        Standby(Option<SiteName>),
        Unfinished(SiteName),
        Superseded(SiteName),
        Unconfirmed(String),
        Unreachable(String),
        NamedAsOtherSite(SiteName),
        OnOldDatabase(SiteName),
    }
}
implements! { Wait: Debug, Clone, PartialEq, Eq, Error, Display, Send, Sync }

const _: fn(&SiteName, &Database, Option<&Database>) -> Result<(), Wait> = may_join;

const _: fn(&Database, &Site) -> bool = outranks;

all_variants! {
    CompareError {
        Database { flag: &'static str, address: String, cause: PostgresError },
        NoTables { flag: &'static str, address: String },
        Same,
        Unrelated,
        Swapped,
        Rewound,
    }
}
implements! { CompareError: Debug, Error, Display, Send, Sync }

all_variants! {
    Found {
        Audit(i64, AuditEntry),
        Entry { key: String, value: Option<Bytes>, lost: Option<(i64, Option<Bytes>)> },
        Execution(ExecutionKey),
        Record { bytes: Bytes, is_lost: bool },
        OwnedRow { key: Bytes, value: Bytes, new: Option<Bytes> },
        Deleted(ExecutionKey, Box<Row>),
    }
}
implements! { Found: Debug, Send, Sync }

async fn call_compare(
    new: &PostgresAddress,
    old: &PostgresAddress,
    sink: &mut dyn FnMut(Found),
) -> Result<bool, CompareError> {
    compare(new, old, sink).await
}
