//! `steadfast::cold`.

use std::fmt::{Debug, Display};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cold::{Bucket, ColdError, Object, PackName};
use steadfast::cold::object_store::ObjectStore;
use steadfast::cold::{BucketUrl, Buckets, Credentials, Settings};
use uuid::Uuid;

implements! { BucketUrl: Debug, Clone, PartialEq, Eq, Display, FromStr<Err = String>, Send, Sync }
const _: fn(&BucketUrl) -> Option<&Path> = BucketUrl::folder;

implements! { Buckets: Debug, Clone, Send, Sync }
const _: fn(&[BucketUrl], &Credentials) -> Result<Buckets, String> = Buckets::open;
const _: fn(Vec<(String, Arc<dyn ObjectStore>)>) -> Buckets = Buckets::of;
const _: fn() -> Buckets = Buckets::in_memory;
const _: fn(&Buckets) -> &[Bucket] = Buckets::each;

fn buckets_probe(this: &Buckets) -> impl Future<Output = Result<(), ColdError>> + Send {
    Buckets::probe(this)
}

fn buckets_put(
    this: &Buckets,
    name: PackName,
    object: Bytes,
) -> impl Future<Output = Result<(), ColdError>> + Send {
    Buckets::put(this, name, object)
}

fn buckets_delete(
    this: &Buckets,
    name: PackName,
) -> impl Future<Output = Result<(), ColdError>> + Send {
    Buckets::delete(this, name)
}

fn buckets_generations(
    this: &Buckets,
    namespace: Uuid,
    pack: Uuid,
) -> impl Future<Output = Result<Vec<u32>, ColdError>> + Send {
    Buckets::generations(this, namespace, pack)
}

fn buckets_get(
    this: &Buckets,
    name: PackName,
) -> impl Future<Output = Result<Object, ColdError>> + Send {
    Buckets::get(this, name)
}

all_variants! { Credentials { Env, File(PathBuf), Instance } }
implements! {
    Credentials: Debug, Clone, PartialEq, Eq, Default, FromStr<Err = String>, Display, Send, Sync
}

all_fields! { Settings { after: Duration, keep: Duration, is_read_only: bool } }
implements! { Settings: Debug, Clone, Copy, PartialEq, Eq, Default, Send, Sync }
