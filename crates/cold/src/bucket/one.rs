//! One bucket. Each request has a time limit, and each error names the bucket or the object.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use object_store::path::Path;
use object_store::{GetOptions, ListResult, ObjectStore, ObjectStoreExt as _, PutMode};
use uuid::Uuid;

use super::url::Location;
use super::versions::{Page, Versions};
use super::{BucketUrl, Credentials, OBJECT_BYTES_MAX, Variables, failure, folder, s3};
use crate::error::{ColdError, Fault};
use crate::format::{Damage, Folder, Object, PackName};

/// A caller waits for a read, and SDKs give a call ten seconds.
const READ_TIME: Duration = Duration::from_secs(5);
const OTHER_TIME: Duration = Duration::from_secs(30);
/// A request gets one more second for this many bytes.
const BYTES_PER_SECOND_MIN: u64 = 256 << 10;
/// The name of the object that says which database owns the bucket.
const OWNER: &str = "owner";
const OWNER_BYTES_MAX: u64 = 64 << 10;

#[derive(Debug)]
pub struct Bucket {
    url: String,
    /// The URL without its parameters.
    base: String,
    objects: Objects,
    /// Only for `s3://`.
    versions: Option<Versions>,
}

#[derive(Debug)]
enum Objects {
    Folder(PathBuf),
    Other(Arc<dyn ObjectStore>),
}

impl Bucket {
    pub(super) fn open(
        url: &BucketUrl,
        credentials: &Credentials,
        variables: Variables<'_>,
    ) -> Result<Self, s3::S3Error> {
        let (objects, versions) = match &url.0 {
            Location::Folder(root) => (Objects::Folder(root.clone()), None),
            Location::S3(url) => {
                let (objects, versions) = s3::open(url, credentials, variables)?;
                (Objects::Other(objects), Some(versions))
            }
        };
        Ok(Self { url: url.to_string(), base: url.base(), objects, versions })
    }

    pub(super) fn on(url: String, objects: Arc<dyn ObjectStore>) -> Self {
        Self { base: url.clone(), url, objects: Objects::Other(objects), versions: None }
    }

    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    #[must_use]
    pub fn url_of(&self, name: PackName) -> String {
        format!("{}/{name}", self.base)
    }

    /// Checks that the bucket exists and may be listed. It writes nothing.
    pub async fn probe(&self) -> Result<(), ColdError> {
        // Nothing has this prefix, so the answer is short.
        self.children(Some("probe".to_owned()), READ_TIME).await.map(drop)
    }

    /// Writes an object unless it exists, and reads it back. So it may be repeated.
    ///
    /// # Errors
    /// [`Fault::Damaged`] if the bucket has other bytes under this name.
    pub async fn put(&self, name: PackName, object: Bytes) -> Result<(), ColdError> {
        let size = object.len() as u64;
        if size > OBJECT_BYTES_MAX {
            return Err(self.error(Some(name), (Fault::Full, "a pack may have 2 GB".to_owned())));
        }
        // Some servers create a bucket for its first object, which would hide a wrong name.
        self.probe().await?;
        let payload = object.clone().into();
        let put = move |objects: Arc<dyn ObjectStore>| async move {
            match objects.put_opts(&path(name), payload, PutMode::Create.into()).await {
                Ok(_) | Err(object_store::Error::AlreadyExists { .. }) => Ok(()),
                Err(error) => Err(error),
            }
        };
        self.ask(None, with_transfer(OTHER_TIME, size), put)
            .await
            .map_err(|it| self.unwritable(it))?;
        match self.read_within(name, 0..size, OTHER_TIME).await? {
            (stored, stored_size) if stored == object && stored_size == size => Ok(()),
            _ => Err(self.damaged(name, "it differs from what was written")),
        }
    }

    /// The whole pack, after a check of all its bytes.
    pub async fn get(&self, name: PackName) -> Result<Object, ColdError> {
        let size = self.size(name).await?;
        if size > OBJECT_BYTES_MAX {
            return Err(self.damaged(name, "it is too large for a pack"));
        }
        let (bytes, _) = self.read_within(name, 0..size, OTHER_TIME).await?;
        Object::verify(name, bytes).await.map_err(|damage| self.damaged(name, damage))
    }

    pub async fn size(&self, name: PackName) -> Result<u64, ColdError> {
        // The answer to HEAD would not say whether the object or the bucket is missing.
        Ok(self.read_within(name, 0..1, READ_TIME).await?.1)
    }

    /// A part of an object. It is shorter than the range if the object ends in it.
    pub(crate) async fn read(&self, name: PackName, range: Range<u64>) -> Result<Bytes, ColdError> {
        Ok(self.read_within(name, range, READ_TIME).await?.0)
    }

    /// A missing object is no error.
    pub async fn delete(&self, name: PackName) -> Result<(), ColdError> {
        let delete = move |objects: Arc<dyn ObjectStore>| async move {
            match objects.delete(&path(name)).await {
                Err(error) if failure::of(&error).0 != Fault::Missing => return Err(error),
                _ => {}
            }
            match &self.objects {
                Objects::Folder(root) => folder::finish_deletion(root, name).await,
                Objects::Other(_) => Ok(()),
            }
        };
        self.ask(None, OTHER_TIME, delete).await
    }

    /// The folders of one namespace or of all, in ascending order.
    pub async fn folders(&self, namespace: Option<Uuid>) -> Result<Vec<Folder>, ColdError> {
        let namespaces: Vec<Uuid> = match namespace {
            Some(namespace) => vec![namespace],
            None => {
                let paths = self.children(None, OTHER_TIME).await?.common_prefixes;
                paths.iter().filter_map(|path| path.as_ref().parse().ok()).collect()
            }
        };
        let mut folders = Vec::new();
        for namespace in namespaces {
            let days = self.children(Some(namespace.to_string()), OTHER_TIME).await?;
            folders.extend(days.common_prefixes.iter().filter_map(|it| Folder::parse(it.as_ref())));
        }
        folders.sort_unstable();
        folders.dedup();
        Ok(folders)
    }

    /// The packs in a folder with their sizes, in ascending order. Other objects are left out.
    pub async fn list(&self, folder: Folder) -> Result<Vec<(PackName, u64)>, ColdError> {
        let objects = self.children(Some(folder.to_string()), OTHER_TIME).await?.objects;
        let packs =
            objects.iter().filter_map(|it| Some((PackName::parse(it.location.as_ref())?, it.size)));
        let mut packs: Vec<_> = packs.collect();
        packs.sort_unstable();
        Ok(packs)
    }

    /// All generations of a pack that this bucket has, in ascending order.
    pub(crate) async fn generations(&self, pack: PackName) -> Result<Vec<u32>, ColdError> {
        let is_sorted = matches!(self.objects, Objects::Other(_));
        let list = move |objects: Arc<dyn ObjectStore>| async move {
            let start = format!("{}/{}", pack.folder(), pack.id);
            let folder = Path::from(pack.folder().to_string());
            let mut later = objects.list_with_offset(Some(&folder), &Path::from(start.as_str()));
            let mut generations = Vec::new();
            while let Some(object) = later.try_next().await? {
                let path = object.location.as_ref();
                if path.starts_with(&start) {
                    generations.extend(PackName::parse(path).map(|name| name.generation));
                } else if is_sorted && path > start.as_str() {
                    break;
                }
            }
            generations.sort_unstable();
            Ok(generations)
        };
        self.ask(None, OTHER_TIME, list).await
    }

    pub(super) async fn lacks(&self, name: PackName) -> Result<bool, ColdError> {
        // The list of a network file system may be out of date.
        Ok(self.generations(name).await?.pop() < Some(name.generation)
            && self.size(name).await.is_err_and(|error| error.fault == Fault::Missing))
    }

    /// The bytes of the owner record, if the bucket has one.
    pub(crate) async fn owner_record(&self) -> Result<Option<Bytes>, ColdError> {
        // Unlike a read, a list tells a missing object from a missing bucket on every server.
        let listed = self.children(None, READ_TIME).await?.objects;
        match listed.iter().find(|object| object.location.as_ref() == OWNER) {
            None => return Ok(None),
            Some(object) if object.size == 0 => return Ok(Some(Bytes::new())),
            Some(_) => {}
        }
        let read = |objects: Arc<dyn ObjectStore>| async move {
            objects.get_range(&Path::from(OWNER), 0..OWNER_BYTES_MAX).await
        };
        self.ask(None, READ_TIME, read).await.map(Some)
    }

    /// Returns whether the bucket has made it a new version.
    pub(crate) async fn put_owner_record(&self, record: Bytes) -> Result<bool, ColdError> {
        let put = |objects: Arc<dyn ObjectStore>| async move {
            objects.put(&Path::from(OWNER), record.into()).await
        };
        let written = self.ask(None, OTHER_TIME, put).await.map_err(|it| self.unwritable(it))?;
        Ok(written.version.is_some_and(|id| id != "null"))
    }

    /// It writes the owner record again, which needs no right to read the bucket's settings.
    pub(crate) async fn keeps_versions(&self) -> Result<bool, ColdError> {
        let record =
            self.owner_record().await?.ok_or_else(|| self.away("it has lost its owner record"))?;
        self.put_owner_record(record).await
    }

    /// The next objects after a key, of one namespace or of all. A folder has no versions, so its page is empty.
    pub(crate) async fn versions(
        &self,
        namespace: Option<Uuid>,
        after: &str,
    ) -> Result<Page, ColdError> {
        let Some(versions) = &self.versions else { return Ok(Page::default()) };
        self.within(None, OTHER_TIME, versions.list(namespace, after)).await
    }

    pub(crate) async fn delete_version(&self, key: &str, id: &str) -> Result<(), ColdError> {
        let Some(versions) = &self.versions else { return Ok(()) };
        self.within(None, OTHER_TIME, versions.delete(key, id)).await
    }

    /// S3 has no code for a full bucket, so many servers only say that they fail.
    fn unwritable(&self, mut error: ColdError) -> ColdError {
        if error.fault != Fault::Full && matches!(self.objects, Objects::Other(_)) {
            error.cause += " (it can be listed but not written, so it may be full or read-only)";
        }
        error
    }

    pub(crate) fn damaged(&self, name: PackName, damage: Damage) -> ColdError {
        self.error(Some(name), (Fault::Damaged, damage.to_owned()))
    }

    pub(crate) fn away(&self, cause: &str) -> ColdError {
        self.error(None, (Fault::Away, cause.to_owned()))
    }

    /// The bytes, and the size of the whole object.
    async fn read_within(
        &self,
        name: PackName,
        range: Range<u64>,
        time: Duration,
    ) -> Result<(Bytes, u64), ColdError> {
        if range.is_empty() {
            return Err(self.damaged(name, "a part of it is empty"));
        }
        let time = with_transfer(time, range.end - range.start);
        let options = GetOptions { range: Some(range.into()), ..GetOptions::default() };
        let read = move |objects: Arc<dyn ObjectStore>| async move {
            let found = objects.get_opts(&path(name), options).await?;
            let size = found.meta.size;
            Ok((found.bytes().await?, size))
        };
        self.ask(Some(name), time, read).await
    }

    async fn children(
        &self,
        prefix: Option<String>,
        time: Duration,
    ) -> Result<ListResult, ColdError> {
        let list = move |objects: Arc<dyn ObjectStore>| async move {
            objects.list_with_delimiter(prefix.map(Path::from).as_ref()).await
        };
        self.ask(None, time, list).await
    }

    /// `read` is the object that the request reads. Only such a request can find a loss.
    async fn ask<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        read: Option<PackName>,
        time: Duration,
        request: impl FnOnce(Arc<dyn ObjectStore>) -> F,
    ) -> Result<T, ColdError> {
        let answer = async {
            let objects = match &self.objects {
                Objects::Folder(root) => folder::open(root.clone()).await?,
                Objects::Other(objects) => objects.clone(),
            };
            request(objects).await.map_err(|error| failure::of(&error))
        };
        self.within(read, time, answer).await
    }

    async fn within<T>(
        &self,
        read: Option<PackName>,
        time: Duration,
        answer: impl Future<Output = Result<T, failure::Failure>>,
    ) -> Result<T, ColdError> {
        match tokio::time::timeout(time, answer).await {
            Ok(answer) => answer.map_err(|failure| self.error(read, failure)),
            Err(_) => Err(self.away(&format!("no answer within {} s", time.as_secs()))),
        }
    }

    fn error(&self, name: Option<PackName>, (fault, cause): failure::Failure) -> ColdError {
        match name {
            Some(name) if fault.is_loss() => ColdError { fault, url: self.url_of(name), cause },
            None if fault.is_loss() => {
                ColdError { fault: Fault::Away, url: self.url.clone(), cause }
            }
            _ => ColdError { fault, url: self.url.clone(), cause },
        }
    }
}

fn path(name: PackName) -> Path {
    Path::from(name.to_string())
}

fn with_transfer(time: Duration, bytes: u64) -> Duration {
    time + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN)
}
