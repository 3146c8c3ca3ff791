//! The types that a program gets from clocks, namespaces, filters and the options for traces.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use engine::Namespace;
use engine::values::steady_time::SteadyTime;
use engine::values::time::Timestamp;
use filter::{Kind, Unsupported};
use node::registry::namespaces::{Archival, Archived};
use node::time_skipping::NotLocked;
use prost::Message;
use proto::temporal::api::enums::v1::NamespaceState;
use proto::temporal::api::namespace::v1::BadBinaryInfo;
use steadfast::store::SearchAttributeType;
use telemetry::traces::{Collector, Protocol, Sampler};
use uuid::Uuid;

all_fields! { Timestamp { 0: i64 } }
implements! {
    Timestamp: Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug, Send, Sync
}
const _: fn(i64) -> Timestamp = Timestamp::from_millis;
const _: fn(Timestamp) -> i64 = Timestamp::millis;
const _: Timestamp = Timestamp::MIN;
const _: fn(Timestamp, Duration) -> Timestamp = Timestamp::after;
const _: fn(Timestamp, Duration) -> Timestamp = Timestamp::before;
const _: fn(Timestamp, Timestamp) -> Duration = Timestamp::since;
const _: fn(Timestamp) -> proto::Timestamp = Timestamp::to_proto;
const _: fn(&proto::Timestamp) -> Timestamp = Timestamp::from_proto;

all_fields! {
    Collector {
        url: http::Uri,
        protocol: Protocol,
        headers: http::HeaderMap,
        timeout: Duration,
    }
}
implements! { Collector: Send, Sync }

all_fields! { Sampler { follows_parent: bool, ratio: f64 } }
implements! { Sampler: Debug, Clone, Copy, PartialEq, Send, Sync }

all_fields! {
    SteadyTime {
        time: i64,
        wall: i64,
        doubted_until: i64,
        ignored_until: i64,
        set_back_to: i64,
    }
}
implements! { SteadyTime: Clone, Copy, PartialEq, Eq, Hash, Message, Default, Debug, Send, Sync }
const _: Duration = SteadyTime::STORED_EVERY;
const _: fn(Timestamp) -> SteadyTime = SteadyTime::of;
const _: fn(Timestamp) -> SteadyTime = SteadyTime::first;
const _: fn(&mut SteadyTime, Timestamp) -> Option<Duration> = SteadyTime::go_on;
const _: fn(&mut SteadyTime, Timestamp, Duration) = SteadyTime::read;
const _: fn(&mut SteadyTime, Timestamp) = SteadyTime::resume;
const _: fn(&SteadyTime) -> Timestamp = SteadyTime::time;
const _: fn(&SteadyTime) -> Timestamp = SteadyTime::wall;
const _: fn(&SteadyTime) -> Timestamp = SteadyTime::set_back_to;
const _: fn(&SteadyTime) -> Duration = SteadyTime::ahead;
const _: fn(&SteadyTime) -> Timestamp = SteadyTime::last_jump;
const _: fn(&SteadyTime, Timestamp, Duration, Duration) -> Timestamp = SteadyTime::certain_at;

const _: NotLocked = NotLocked;
implements! { NotLocked: Debug, PartialEq, Eq, Send, Sync }

all_fields! {
    Namespace {
        id: Uuid,
        name: Arc<str>,
        retention: Duration,
        is_archived: bool,
        search_attributes: BTreeMap<String, SearchAttributeType>,
    }
}
implements! { Namespace: Clone, Debug, Send, Sync }

all_variants! { Archived { History, Visibility } }
implements! { Archived: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }
const _: [Archived; 2] = Archived::BOTH;
const _: fn(Archived) -> &'static str = Archived::name;

all_fields! { Archival { is_enabled: bool, uri: String } }
implements! { Archival: Debug, Clone, Default, PartialEq, Eq, Send, Sync }

all_fields! { Unsupported { 0: String } }
implements! { Unsupported: Debug, Clone, PartialEq, Eq, Send, Sync }

all_variants! { Kind { Text, Uuid, Int, Double, Bool, Words, Set } }
implements! { Kind: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_variants! { Protocol { Grpc, HttpProtobuf } }
implements! { Protocol: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_variants! { NamespaceState { Unspecified, Registered, Deprecated, Deleted, SoftDeleted } }
implements! { NamespaceState: Debug, Clone, Copy, PartialEq, Eq, Default, Into<i32>, TryFrom<i32> }
const _: fn(&NamespaceState) -> &'static str = NamespaceState::as_str_name;

all_fields! {
    BadBinaryInfo { reason: String, operator: String, create_time: Option<proto::Timestamp> }
}
implements! { BadBinaryInfo: Debug, Clone, PartialEq, Default, Message }
