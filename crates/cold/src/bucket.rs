//! The buckets: where they are, and how whole packs and parts of packs get there and back.
//!
//! May use `format` and `error`. It knows no run and no pack index.

mod credentials;
mod failure;
mod folder;
mod one;
mod s3;
#[cfg(test)]
mod tests;
mod url;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::join_all;
use object_store::ObjectStore;
use object_store::memory::InMemory;
use uuid::Uuid;

pub use self::credentials::Credentials;
pub use self::one::Bucket;
pub use self::url::BucketUrl;
pub(crate) use self::versions::Versioned;
use crate::error::{ColdError, Fault};
use crate::format::{Folder, Object, PackName};

/// No larger object is written or read.
const OBJECT_BYTES_MAX: u64 = 2 << 30;

/// Reads a variable of the environment. An empty one counts as unset.
type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

#[derive(Debug, thiserror::Error)]
enum OpenError {
    #[error("no cold store is named: use --cold-store URL")]
    NoUrl,
    #[error("the cold store {url} is named twice")]
    NamedTwice { url: String },
    #[error("the cold store {url} cannot be used: {cause}")]
    Unusable { url: String, cause: Box<s3::S3Error> },
}

/// All buckets of a cold store. Each has every pack. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Buckets(Arc<[Bucket]>);

impl Buckets {
    /// It asks no bucket, so a server starts while one is away.
    ///
    /// # Errors
    /// A sentence about a wrong list of URLs, a wrong variable or missing keys.
    pub fn open(urls: &[BucketUrl], credentials: &Credentials) -> Result<Self, String> {
        let variable = |name: &str| std::env::var(name).ok().filter(|text| !text.trim().is_empty());
        Self::open_with(urls, credentials, &variable).map_err(|error| error.to_string())
    }

    fn open_with(
        urls: &[BucketUrl],
        credentials: &Credentials,
        variables: Variables<'_>,
    ) -> Result<Self, OpenError> {
        if urls.is_empty() {
            return Err(OpenError::NoUrl);
        }
        let open = |(at, url): (usize, &BucketUrl)| match urls[..at].contains(url) {
            true => Err(OpenError::NamedTwice { url: url.to_string() }),
            false => Bucket::open(url, credentials, variables).map_err(|cause| {
                OpenError::Unusable { url: url.to_string(), cause: Box::new(cause) }
            }),
        };
        urls.iter().enumerate().map(open).collect::<Result<_, _>>().map(Self)
    }

    /// Buckets on any stores of objects, each with the URL that errors show.
    ///
    /// # Panics
    /// Without a store.
    #[must_use]
    pub fn of(stores: Vec<(String, Arc<dyn ObjectStore>)>) -> Self {
        assert!(!stores.is_empty(), "a cold store needs a bucket");
        Self(stores.into_iter().map(|(url, objects)| Bucket::on(url, objects)).collect())
    }

    #[must_use]
    pub fn in_memory() -> Self {
        Self::of(vec![("memory://cold".to_owned(), Arc::new(InMemory::new()))])
    }

    /// In the order of the URLs.
    #[must_use]
    pub fn each(&self) -> &[Bucket] {
        &self.0
    }

    /// As [`Bucket::probe`], for all.
    pub async fn probe(&self) -> Result<(), ColdError> {
        self.all(Bucket::probe).await.map(drop)
    }

    /// As [`Bucket::put`], for all. After an error, some may have the object.
    pub async fn put(&self, name: PackName, object: Bytes) -> Result<(), ColdError> {
        self.all(|bucket| bucket.put(name, object.clone())).await.map(drop)
    }

    /// As [`Bucket::delete`], for all.
    pub async fn delete(&self, name: PackName) -> Result<(), ColdError> {
        self.all(|bucket| bucket.delete(name)).await.map(drop)
    }

    /// The generations of a pack that any bucket has, in ascending order. All buckets must answer.
    pub async fn generations(&self, namespace: Uuid, pack: Uuid) -> Result<Vec<u32>, ColdError> {
        let name = PackName { namespace, id: pack, generation: 1 };
        let mut generations = self.all(|bucket| bucket.generations(name)).await?.concat();
        generations.sort_unstable();
        generations.dedup();
        Ok(generations)
    }

    /// The whole pack, from the first bucket that has it without damage.
    pub async fn get(&self, name: PackName) -> Result<Object, ColdError> {
        let mut errors = Vec::new();
        for bucket in self.each() {
            match bucket.get(name).await {
                Ok(object) => return Ok(object),
                Err(error) => errors.push(error),
            }
        }
        Err(self.verdict(errors))
    }

    /// As [`Bucket::owner_record`], for all.
    pub(crate) async fn owner_records(&self) -> Result<Vec<Option<Bytes>>, ColdError> {
        self.all(Bucket::owner_record).await
    }

    /// The folders that any bucket has.
    pub(crate) async fn folders(
        &self,
        namespace: Option<Uuid>,
    ) -> Result<BTreeSet<Folder>, ColdError> {
        Ok(self.all(|bucket| bucket.folders(namespace)).await?.into_iter().flatten().collect())
    }

    /// The packs in a folder, each with the number of buckets that have it.
    pub(crate) async fn list(
        &self,
        folder: Folder,
    ) -> Result<BTreeMap<PackName, usize>, ColdError> {
        let mut counts = BTreeMap::new();
        for (name, _) in self.all(|bucket| bucket.list(folder)).await?.concat() {
            *counts.entry(name).or_default() += 1;
        }
        Ok(counts)
    }

    /// How many buckets have neither this generation of a pack nor a later one.
    pub(crate) async fn lacking(&self, name: PackName) -> Result<usize, ColdError> {
        Ok(self.all(|bucket| bucket.lacks(name)).await?.into_iter().filter(|it| *it).count())
    }

    /// The error for a pack that no bucket has given. It is only lost if all have said so.
    pub(crate) fn verdict(&self, errors: Vec<ColdError>) -> ColdError {
        let rank = |error: &ColdError| (error.fault.is_loss(), error.fault == Fault::Missing);
        errors.into_iter().min_by_key(rank).unwrap_or_else(|| self.0[0].away("it was not asked"))
    }

    /// Asks all at once, and lets each finish even if another fails.
    async fn all<'a, T, F: Future<Output = Result<T, ColdError>>>(
        &'a self,
        ask: impl Fn(&'a Bucket) -> F,
    ) -> Result<Vec<T>, ColdError> {
        let asked: Vec<F> = self.0.iter().map(ask).collect();
        join_all(asked).await.into_iter().collect()
    }
}
