//! Names every public item that a release of this crate had, so that this test stops compiling when one goes.
//!
//! Add the items of each new release, and never remove one: an item that is renamed keeps a deprecated alias. Only
//! names and implemented traits are checked, not signatures. Traits of other crates (serde, prost, clap) are left out.

#![allow(deprecated)]

use std::borrow::Borrow;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::str::FromStr;

/// Functions and constants, of a module or of a type.
macro_rules! values {
    ($owner:ty: $($name:ident),+) => { const _: fn() = || { $(let _ = <$owner>::$name;)+ }; };
    ($($name:ident),+) => { const _: fn() = || { $(let _ = $name;)+ }; };
}

/// A type, and the traits that it implements.
macro_rules! named {
    ($type:ty $(: $($bound:path),+)?) => {
        const _: fn() = || {
            fn check<T>() $(where $(T: $bound),+)? {}
            check::<$type>();
        };
    };
}

macro_rules! fields {
    ($type:ty: $($field:ident),+) => { const _: fn(&$type) = |value| { $(let _ = &value.$field;)+ }; };
}

/// Each variant has the names or positions of its fields in parentheses.
macro_rules! variants {
    ($type:ident: $($variant:ident $(($($field:tt),+))?),+) => {
        const _: fn(&$type) = |value| {
            $(let _ = matches!(value, $type::$variant { $($($field: _,)+)? .. });)+
        };
    };
}

/// The methods and constants of a trait.
macro_rules! trait_items {
    ($trait:ident: $($name:ident),+) => {
        const _: () = {
            fn _check<T: $trait>() { $(let _ = <T as $trait>::$name;)+ }
        };
    };
}

mod cli {
    use steadfast::cli::*;

    values! { main }
}

mod clock {
    use steadfast::clock::*;

    use super::Debug;

    trait_items! { Clock: now, read, commits, turned }
    named! { Box<dyn Clock>: Send, Sync }
    named! { Waits: Debug, Clone, Copy, PartialEq, Eq }
    variants! { Waits: Busy, Idle(at_work, next) }
    named! { SystemClock: Debug, Default, Clock }
}

mod dynamic_config {
    use steadfast::dynamic_config::*;

    use super::{Debug, Error};

    named! { Settings: Debug, Clone, PartialEq, Default }
    values! { Settings: set }
    named! { SettingError: Debug, Clone, PartialEq, Eq, Error }
    variants! { SettingError: Unknown(0), AlwaysOn(0), Value(name, expected, value) }
}

mod namespaces {
    use steadfast::namespaces::*;

    use super::{Borrow, Debug};

    named! { Record: Clone, PartialEq, Debug, Default }
    fields! {
        Record: id, name, state, description, owner_email, data, retention_s, search_attributes,
        bad_binaries
    }
    named! { Entry: Debug, Clone, From<Record>, Borrow<Record>, steadfast::registry::Entry }
    fields! { Entry: namespace, record }
}

mod registry {
    use steadfast::registry::*;

    trait_items! { Entry: PREFIX, name, in_place_of }
    fn _record<T: Entry>(_: T::Record) {}
}

mod server {
    use steadfast::server::*;

    use super::{Debug, Error, FromStr};

    named! { AccessOptions: Debug, Clone, Default }
    fields! { AccessOptions: first_admin, jwt }
    named! { ClaimNames: Debug, Clone }
    fields! { ClaimNames: permissions, groups }
    values! { ClaimNames: or_default }
    named! { FirstAdmin: Debug, Clone, Default }
    fields! { FirstAdmin: password, key, reset }
    named! { JwtOptions: Debug, Clone }
    fields! {
        JwtOptions: keys, refresh, audiences, issuers, subject_claim, claims, permissions_regex
    }
    named! { NewAdmin: Debug, Clone }
    fields! { NewAdmin: password, key }
    named! { Secret: Clone, PartialEq, Eq, From<String>, FromStr, Debug }
    values! { Secret: expose }
    named! { OidcOptions: Debug, Clone }
    fields! {
        OidcOptions: issuer, client_id, client_secret, client_secret_file, scopes, name_claim,
        claims
    }
    named! { SessionOptions: Debug, Clone, Copy, Default }
    fields! { SessionOptions: idle_timeout, lifetime }
    named! { SignInOptions: Debug, Clone, Default }
    fields! { SignInOptions: sessions, oidc }
    named! { AlertOptions }
    named! { ClusterOptions }
    fields! { ClusterOptions: membership, transport }
    named! { PeerHandler }
    trait_items! { Transport: send, serve }
    named! { Box<dyn Transport>: Send, Sync }
    named! { TransportError: Debug, Clone, PartialEq, Eq, Error }
    variants! { TransportError: Unreachable(0), Broken(0) }
    named! { TlsError: Debug, Clone, PartialEq, Eq, Error }
    named! { TlsOptions: Debug, Clone }
    fields! { TlsOptions: cert_file, key_file, client_ca_file, client_cert_optional }
    named! { TlsPort: Debug, Clone, Copy, PartialEq, Eq }
    variants! { TlsPort: Grpc, Http, Ui, Metrics }
    named! { TraceOptions }
    named! { Options: Default }
    fields! {
        Options: settings, namespaces, search_attributes, app_urls, audit_retention,
        cache_bytes_max, time_skipping, codec, ui_url, sign_in, access, alerts, traces, ports, tls,
        cluster
    }
    named! { CodecOptions }
    fields! { CodecOptions: endpoint, pass_access_token }
    named! { Ports }
    fields! { Ports: grpc, http, ui, metrics }
    named! {
        StartError: Debug, Error, From<store::StoreError>, From<std::io::Error>,
        From<TlsError>
    }
    variants! { StartError: Store(0), Port(0), Content(0), Codec(0), Tls(0), Access(0) }
    named! { Server: Send, Sync }
    values! { Server: start, new_admin, api, reload_tls, failed, stop }
    named! { Api: Clone, Send, Sync }
    values! { Api: call }
}

mod shard {
    use steadfast::shard::*;

    values! { slot_of }
}

mod time_skipping {
    use steadfast::time_skipping::*;

    named! { TimeSkipping: steadfast::clock::Clock }
    values! { TimeSkipping: new }
}

mod store {
    use steadfast::store::*;

    use super::{Debug, Display, Error, FromStr, Hash};

    named! { AuditEntry: Debug, Clone, Default, PartialEq, Eq }
    fields! { AuditEntry: time, namespace, is_refusal, principal, action, subject, rest }
    named! { AuditPage: Debug, Clone, Default, PartialEq, Eq }
    fields! { AuditPage: entries, rest }
    named! { AuditQuery: Debug, Clone, PartialEq, Eq, Default }
    fields! {
        AuditQuery: namespace, times, is_refusal, principal, action, subject, oldest_first,
        count_max, examined_max
    }
    values! { SERIES_SPAN_MAX }
    named! { Bytes }
    named! { Dumped: Debug, Clone, PartialEq }
    fields! { Dumped: key, row, wake_at, snapshot }
    named! { Part: Debug, Clone, PartialEq }
    variants! {
        Part: Note(0, 1), Epoch(0, 1), Entry(0, 1), Audit(0), Execution(0), Record(0),
        OwnedRow(0, 1)
    }
    named! { Sink<'static> }
    named! { StoreError: Debug, Clone, PartialEq, Eq, Error }
    variants! {
        StoreError: Fenced(shard, epoch, current), Behind(known), Conflict(run_id, cause),
        Unavailable(cause), InvalidFilter(cause), InvalidCursor, Locked(path), LogOnly(path, log),
        Corrupt(path, cause), ReadOnly(path, cause), Foreign(path), Newer(path, found, known),
        Open(path, cause), Closed
    }
    named! { Column: Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord }
    variants! {
        Column: WorkflowId, RunId, WorkflowType, Status, TaskQueue, StartTime, ExecutionTime,
        CloseTime, HistoryLength, HistorySize, StateTransitionCount, ExecutionDuration,
        ParentWorkflowId, ParentRunId, RootWorkflowId, RootRunId, Division, Attribute(0, 1)
    }
    values! { Column: kind, check_single }
    named! { Comparison: Debug, Clone, Copy, PartialEq, Eq, Hash }
    variants! { Comparison: Eq, Ne, Lt, Le, Gt, Ge }
    values! { Comparison: holds }
    named! { Filter: Debug, Clone, PartialEq }
    variants! {
        Filter: True, And(0), Or(0), Not(0), Compare(column, op, value), In(column, values),
        Between(column, low, high), IsNull(0), StartsWith(column, prefix), AnyToken(column, tokens),
        Contains(column, values)
    }
    values! { Filter: negate_if, all, any, map, fits, matches, names_division, column, check }
    named! { OrderBy: Debug, Clone, PartialEq, Eq }
    fields! { OrderBy: column, descending }
    named! { RowValue: Debug, Clone, PartialEq }
    variants! { RowValue: One(0), Many(0) }
    named! { SearchAttributeType: Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord }
    variants! { SearchAttributeType: Text, Keyword, Int, Double, Bool, Datetime, KeywordList }
    values! { SearchAttributeType: ALL, name }
    values! { VALUES_MAX }
    named! { Value: Debug, Clone, PartialEq }
    variants! { Value: Null, Bool(0), Int(0), Double(0), Text(0), Uuid(0) }
    named! { Member: Debug, Clone, PartialEq, Eq }
    fields! { Member: id, name, contact, commits, promise_end }
    values! { Member: is_promised }
    trait_items! { Membership: id, is_promised, views, look, fence, hand_over }
    named! { Box<dyn Membership>: Send, Sync }
    named! { Promise: Debug, Clone, Copy }
    values! { Promise: FIRST, RECONNECT_TIME, new, holds, look_at, looks, send, acknowledge }
    named! { View: Debug, Clone, Default, PartialEq, Eq }
    fields! { View: members, owners, revision }
    values! { View: member, owner }
    named! { MemoryStore: Default, Store }
    values! { MemoryStore: new }
    named! { AttributeValue: Debug, Clone, PartialEq }
    variants! {
        AttributeValue: Keyword(0), Text(0), Int(0), Double(0), Bool(0), Datetime(0), KeywordList(0)
    }
    values! { AttributeValue: attribute_type }
    named! { Batch: Debug, Clone, PartialEq }
    fields! { Batch: shard, epoch, writes, audit }
    named! { Changes: Debug, Clone, PartialEq, Eq, Default }
    fields! { Changes: revision, entries, unreadable }
    named! { Check: Debug, Clone, Copy, PartialEq, Eq, Default }
    fields! { Check: executions, records, orphans, gaps, doubles }
    named! { Disk: Debug, Clone, PartialEq, Eq }
    fields! { Disk: size, free, total }
    named! { ExecutionKey: Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord }
    fields! { ExecutionKey: slot, namespace, kind, id, run_id }
    named! { FoundRows }
    named! { Loaded: Debug, Clone, PartialEq }
    fields! { Loaded: key, snapshot, records, row, wake_at }
    named! { NewRecord: Debug, Clone, PartialEq, Eq }
    fields! { NewRecord: seq, bytes }
    named! { Page: Debug, Clone, PartialEq, Default }
    fields! { Page: rows, next }
    named! { RecordRange: Debug, Clone, Copy, PartialEq, Eq }
    fields! { RecordRange: from, to, count_max, bytes_max, reverse }
    named! { Row: Debug, Clone, PartialEq }
    fields! {
        Row: current, status, workflow_type, task_queue, start_time, execution_time, close_time,
        history_length, history_size, state_transition_count, parent, root, memo, search_attributes,
        attributes, division
    }
    named! { RowQuery: Debug, Clone, PartialEq, Eq }
    fields! { RowQuery: ranges, reverse, skip, count_max, bytes_max }
    named! { Snapshot: Debug, Clone, PartialEq, Eq }
    fields! { Snapshot: seq, bytes }
    named! { Stats: Debug, Clone, Copy, PartialEq, Eq, Default }
    fields! { Stats: transactions, batches, records, refused, failed, queued }
    named! { Wake: Debug, Clone, PartialEq, Eq }
    fields! { Wake: key, wake_at, is_closed }
    values! { Wake: cursor }
    named! { WakeCursor: Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord }
    fields! { WakeCursor: wake_at, run_id }
    named! { Write: Debug, Clone, PartialEq }
    fields! { Write: key, record, snapshot, row, wake_at, owned_rows, delete }
    values! { Write: new }
    named! { Durability: Debug, Clone, Copy, PartialEq, Eq }
    variants! { Durability: Unsynced, OneDisk, Replicated }
    named! { Ended: Debug, Clone, Copy, PartialEq, Eq, Error }
    variants! { Ended: Fenced, LostCommits(0) }
    named! { Joining: Debug, Clone, Default }
    fields! { Joining: cluster, name, contact }
    named! { Migration: Debug, Clone, Copy, PartialEq, Eq }
    fields! { Migration: from, to }
    named! { PostgresAddress: Clone, FromStr, Display, Debug }
    values! { PostgresAddress: or_password, tcp_host }
    named! { PostgresError: Debug, Clone, PartialEq, Eq, Error }
    variants! {
        PostgresError: Connect(0), Refused(0), OldPostgres(0), Encoding(0), Foreign(0), Newer(0),
        Older(0), OtherCluster(0)
    }
    named! { PostgresExamination: Debug }
    fields! { PostgresExamination: durability, replication, tables }
    named! { PostgresStore: Membership, Store }
    values! {
        PostgresStore: dump, view, clear, examine, open, migrate, time, durability, is_new, ended
    }
    named! { Tables: Debug }
    variants! { Tables: Missing, InUse(0), Read(0) }
    named! { Replication: Debug, Clone, Default, PartialEq, Eq }
    fields! { Replication: synchronous_count, standbys, idle_slots }
    named! { Standby: Debug, Clone, Default, PartialEq, Eq }
    fields! { Standby: name, state, is_synchronous, lag, lag_bytes }
    named! { Examination: Debug }
    values! { Examination: needs_upgrade, meta_get, damage }
    named! { InlineCommits: Clone }
    values! { InlineCommits: hold, commit_held, release }
    named! { RedoPolicy: Debug, Clone, Copy, Default }
    fields! {
        RedoPolicy: apply_after, bypass_after_start, bypass_for_reads, give_up_after, inline_below
    }
    named! { Reserved: Debug }
    values! { Reserved: file, has_data, replace }
    named! { SqliteStore: Store }
    const _: fn(std::path::PathBuf) -> Result<SqliteStore, StoreError> = SqliteStore::open;
    values! {
        SqliteStore: copy, reserve, dump, clear, open_with, examine, evidence_of_loss, disk_of,
        set_size_max
    }
    named! { Uuid }
    named! { BoxFuture<()> }
    named! { StoreFuture<()> }
    trait_items! {
        Store: open_epoch, commit, current, load, records, owned_rows, wakes, list, count,
        registry_read, registry_write, audit_append, audit_list, audit_trim, meta_get, meta_put,
        probe, read_fault, meta_scan, check, stats, inline_commits, location, disk, replication,
        close
    }
    named! { Box<dyn Store>: Send, Sync }
}
