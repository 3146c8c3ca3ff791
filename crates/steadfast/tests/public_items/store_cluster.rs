//! Members, leases and replication in `steadfast::store`.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use steadfast::store::site::Report;
use steadfast::store::{
    Lease, Member, Membership, Promise, Replication, Standby, StoreFuture, View,
};
use tokio::sync::watch::Receiver;
use tokio::time::Instant;
use uuid::Uuid;

same_type!(Promise, Lease);

implements! { Lease: Debug, Clone, Copy, Send, Sync }
const _: Duration = Lease::MAX;
const _: Duration = Lease::FIRST;
const _: Duration = Lease::RECONNECT_TIME;
const _: fn(Duration) -> Duration = Lease::excused;
const _: fn(Instant) -> Lease = Lease::new;
const _: fn(&Lease, Instant) -> bool = Lease::holds;
const _: fn(&mut Lease, Option<Instant>) = Lease::limit_to;
const _: fn(&Lease, Instant) -> bool = Lease::is_within_limit;
const _: fn(&mut Lease, Instant) = Lease::hurry;
const _: fn(&Lease, Instant) -> bool = Lease::is_busy;
const _: fn(&Lease) -> Instant = Lease::heartbeat_at;
const _: fn(&mut Lease, Instant) = Lease::begin_heartbeat;
const _: fn(&Lease) -> Instant = Lease::look_at;
const _: fn(&mut Lease, Instant) = Lease::looks;
const _: fn(&mut Lease, Instant, bool) -> Duration = Lease::send;
const _: fn(&mut Lease, Instant, Duration, Instant) = Lease::acknowledge;

all_fields! {
    Member {
        id: Uuid,
        name: String,
        contact: Bytes,
        commits: u64,
        promise_end: Instant,
    }
}
implements! { Member: Debug, Clone, PartialEq, Eq, Send, Sync }
const _: fn(&Member) -> bool = Member::holds_lease;
const _: fn(&Member) -> bool = Member::is_promised;

implementable! {
    Membership requires {
        fn id(&self) -> Uuid;
        fn is_promised(&self) -> bool;
        fn look(&self) -> StoreFuture<()>;
        fn views(&self) -> Receiver<Arc<View>>;
        fn fence(&self, member: Uuid, commits: u64) -> StoreFuture<()>;
        fn hand_over(&self, shards: Vec<u32>, to: Uuid) -> StoreFuture<()>;
    }
    provides {
        fn holds_lease(&self) -> bool;
        fn heartbeat(&self) -> StoreFuture<()>;
        fn sites(&self) -> Option<Report>;
        fn old_primary(&self) -> Option<String>;
        fn commits_lost_at(&self) -> Option<i64>;
    }
}
trait_object! { Membership: Send, Sync }

all_fields! { View { members: Vec<Member>, owners: BTreeMap<u32, Uuid>, revision: u64 } }
implements! { View: Debug, Clone, Default, PartialEq, Eq, Send, Sync }
const _: fn(&View, Uuid) -> Option<&Member> = View::member;
const _: fn(&View, u32) -> Option<&Member> = View::owner;

all_fields! {
    Replication {
        synchronous_count: u32,
        standbys: Vec<Standby>,
        idle_slots: Vec<String>,
    }
}
implements! { Replication: Debug, Clone, Default, PartialEq, Eq, Send, Sync }

all_fields! {
    Standby {
        name: String,
        state: String,
        is_synchronous: bool,
        lag: Duration,
        lag_bytes: u64,
    }
}
implements! { Standby: Debug, Clone, Default, PartialEq, Eq, Send, Sync }
