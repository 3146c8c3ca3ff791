//! The types that a program gets from the methods of `Buckets`.

use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;

use bytes::Bytes;
use cold::{Bucket, ColdError, Entry, Fault, Folder, Object, PackName, Place};
use jiff::civil::Date;
use steadfast::store::packs::{ClosedCursor, Pack, PackState};
use steadfast::store::{ExecutionKey, Row, StoreError};
use uuid::Uuid;

implements! { Bucket: Debug, Send, Sync }
const _: fn(&Bucket) -> &str = Bucket::url;
const _: fn(&Bucket, PackName) -> String = Bucket::url_of;

fn bucket_probe(this: &Bucket) -> impl Future<Output = Result<(), ColdError>> + Send {
    Bucket::probe(this)
}

fn bucket_put(
    this: &Bucket,
    name: PackName,
    object: Bytes,
) -> impl Future<Output = Result<(), ColdError>> + Send {
    Bucket::put(this, name, object)
}

fn bucket_get(
    this: &Bucket,
    name: PackName,
) -> impl Future<Output = Result<Object, ColdError>> + Send {
    Bucket::get(this, name)
}

fn bucket_size(
    this: &Bucket,
    name: PackName,
) -> impl Future<Output = Result<u64, ColdError>> + Send {
    Bucket::size(this, name)
}

fn bucket_delete(
    this: &Bucket,
    name: PackName,
) -> impl Future<Output = Result<(), ColdError>> + Send {
    Bucket::delete(this, name)
}

fn bucket_folders(
    this: &Bucket,
    namespace: Option<Uuid>,
) -> impl Future<Output = Result<Vec<Folder>, ColdError>> + Send {
    Bucket::folders(this, namespace)
}

fn bucket_list(
    this: &Bucket,
    folder: Folder,
) -> impl Future<Output = Result<Vec<(PackName, u64)>, ColdError>> + Send {
    Bucket::list(this, folder)
}

all_fields! { ColdError { fault: Fault, url: String, cause: String } }
implements! { ColdError: Debug, Clone, PartialEq, Eq, Error, Display, Send, Sync }
implements! { StoreError: From<ColdError> }

all_fields! { PackName { namespace: Uuid, id: Uuid, generation: u32 } }
implements! {
    PackName: Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Display, Send, Sync
}
const _: fn(PackName) -> Folder = PackName::folder;
const _: fn(&Pack) -> PackName = PackName::of;

implements! { Object: Debug, Clone, Send, Sync }
const _: fn(&Object) -> PackName = Object::name;
const _: fn(&Object) -> Bytes = Object::bytes;
const _: fn(&Object) -> &[Entry] = Object::entries;
const _: fn(&Object, PackState, i64) -> Pack = Object::row;

fn object_without(
    this: &Object,
    runs: BTreeSet<Uuid>,
    generation: u32,
) -> impl Future<Output = Result<Object, ColdError>> + Send {
    Object::without(this, runs, generation)
}

all_fields! { Folder { namespace: Uuid, day: Date } }
implements! {
    Folder: Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Display, Send, Sync
}

all_variants! { Fault { Away, Full, NoBucket, Denied, Missing, Damaged } }
implements! { Fault: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }
const _: fn(Fault) -> bool = Fault::is_loss;

all_fields! { Entry { key: ExecutionKey, row: Row, place: Place, last: u64 } }
implements! { Entry: Debug, Clone, PartialEq, Send, Sync }
const _: fn(&Entry) -> ClosedCursor = Entry::cursor;

implements! { Place: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }
const _: fn(Place, &[u8]) -> Bytes = Place::pointer_body;
const _: fn(&Bytes) -> Option<(Place, Bytes)> = Place::read;
