//! `steadfast::namespaces`, `steadfast::registry` and `steadfast::shard`.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use engine::Namespace;
use node::registry::namespaces::{Archival, Archived};
use prost::Message;
use proto::temporal::api::enums::v1::NamespaceState;
use proto::temporal::api::namespace::v1::BadBinaryInfo;
use steadfast::namespaces::{Entry, Record};
use steadfast::shard::{slot_of, slot_of_kind};
use uuid::Uuid;

all_fields! { Entry { namespace: Arc<Namespace>, record: Record } }
implements! {
    Entry: Debug, Clone, From<Record>, Borrow<Record>, steadfast::registry::Entry<Record = Record>,
    Send, Sync
}
const _: fn(&Entry) -> bool = Entry::is_registered;
const _: fn(&Entry) -> bool = Entry::is_deleted;

all_fields! {
    Record {
        id: Vec<u8>,
        name: String,
        state: i32,
        description: String,
        owner_email: String,
        data: BTreeMap<String, String>,
        retention_s: u64,
        search_attributes: BTreeMap<String, i32>,
        bad_binaries: BTreeMap<String, BadBinaryInfo>,
    }
}
implements! { Record: Clone, PartialEq, Message, Default, Debug, Send, Sync }
const _: fn(&Record, Archived) -> Archival = Record::archival;
const _: fn(&mut Record, Archived, Archival) = Record::set_archival;
const _: fn(&Record) -> bool = Record::is_archived;
const _: fn(&Record) -> BTreeMap<String, String> = Record::user_data;
const _: fn(&mut Record, &BTreeMap<String, String>) = Record::add_user_data;
const _: fn(&Record) -> NamespaceState = Record::state;
const _: fn(&mut Record, NamespaceState) = Record::set_state;
const _: fn(&mut Record, String) = Record::delete;

/// A program's own kind of entry, with or without the provided methods.
#[derive(Clone)]
struct Own<const IS_WHOLE: bool>(String);

impl<const IS_WHOLE: bool> From<String> for Own<IS_WHOLE> {
    fn from(record: String) -> Self {
        Self(record)
    }
}

impl<const IS_WHOLE: bool> Borrow<String> for Own<IS_WHOLE> {
    fn borrow(&self) -> &String {
        &self.0
    }
}

impl steadfast::registry::Entry for Own<false> {
    type Record = String;
    const PREFIX: &'static str = "own/";
}

impl steadfast::registry::Entry for Own<true> {
    type Record = String;
    const PREFIX: &'static str = "own/";

    fn name(&self) -> Option<&str> {
        Some(&self.0)
    }

    fn in_place_of(self, before: &Self) -> Self {
        before.clone()
    }
}

/// Generic code may rely on these bounds.
fn bounds_of_entry<T: steadfast::registry::Entry>() {
    fn check<T, R>()
    where
        T: From<R> + Borrow<R> + Clone + Send + Sync + 'static,
        R: Message + Default + PartialEq,
    {
    }

    check::<T, T::Record>();
}

const _: fn(Uuid, &str) -> u16 = slot_of;

const _: fn(Uuid, u8, &str) -> u16 = slot_of_kind;
