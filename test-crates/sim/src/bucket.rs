//! One or two buckets, the network to them, and their faults (docs/internals/simulation.md#cold-runs-and-expiry).

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use cold::Buckets;
use cold::object_store::memory::InMemory;
use cold::object_store::path::Path;
use cold::object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt as _, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    Result,
};
use futures_util::future::join_all;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _};
use steadfast::server::ColdOptions;

use crate::ambush::{self, Step};
use crate::network::{Defect, Endpoint, Host, NODES, Network};
use crate::plant::Plant;
use crate::scheduler::{self, ClockError, Millis, sleep};
use crate::shared::Shared;
use crate::{chance, trace};

/// Longer than any request can be on its way, as in production.
const KEEP: Duration = Duration::from_secs(10);
/// Each bucket has a network of its own, in which it has the place of the database.
const BUCKET: Host = Host::Database;

pub(crate) struct ColdStore {
    buckets: Vec<Arc<Bucket>>,
    after: Duration,
}

struct Bucket {
    url: String,
    network: Network,
    endpoint: Endpoint,
    objects: InMemory,
    fault: Shared<Option<Fault>>,
    /// The last object that was written, until somebody reads it.
    unread: Shared<Option<Path>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Network(Defect),
    Full,
    /// It acknowledges an upload, and keeps other bytes.
    Garbles,
    /// It acknowledges an upload, and keeps nothing.
    Forgets,
}

const FAULTS: [(Fault, &str); 6] = [
    (Fault::Network(Defect::Cut), "fault: bucket away"),
    (Fault::Network(Defect::Slow(1_500)), "fault: slow bucket"),
    (Fault::Network(Defect::Lossy(30)), "fault: lost messages of a bucket"),
    (Fault::Full, "fault: full bucket"),
    (Fault::Garbles, "fault: garbled uploads"),
    (Fault::Forgets, "fault: forgotten uploads"),
];

impl ColdStore {
    pub(crate) fn start() -> Self {
        let bucket = |number| {
            let process = scheduler::start(&format!("bucket-{number}"), ClockError::default());
            let (url, endpoint) =
                (format!("sim://bucket-{number}"), Endpoint { host: BUCKET, process });
            let (objects, fault, unread) = Default::default();
            Arc::new(Bucket { url, network: Network::new(), endpoint, objects, fault, unread })
        };
        let after = Duration::from_secs(chance::one_of(&[0, 0, 1]));
        Self { buckets: (0..chance::within(1..3)).map(bucket).collect(), after }
    }

    /// For a node.
    pub(crate) fn options(&self, from: Endpoint) -> ColdOptions {
        let port = |bucket: &Arc<Bucket>| {
            let port = Port { bucket: Arc::clone(bucket), from, own_copies: InMemory::new() };
            (bucket.url.clone(), Arc::new(port) as Arc<dyn ObjectStore>)
        };
        let mut options = ColdOptions::new(Buckets::of(self.buckets.iter().map(port).collect()));
        (options.settings.after, options.settings.keep) = (self.after, KEEP);
        options
    }

    /// Each bucket alone, for checks, which no fault reaches.
    pub(crate) fn each(&self) -> Vec<Buckets> {
        let alone = |bucket: &Arc<Bucket>| {
            Buckets::of(vec![(bucket.url.clone(), Arc::new(bucket.objects.clone()))])
        };
        self.buckets.iter().map(alone).collect()
    }

    /// Begins faults until a time, and returns when the last one is over.
    pub(crate) async fn disturb(&self, until: Millis) {
        loop {
            sleep(chance::within(0..4_000)).await;
            if scheduler::now() >= until {
                return;
            }
            // Only the last two can show that mistake.
            let faults = if Plant::NoReadBack.is_set() { &FAULTS[4..] } else { &FAULTS };
            let (fault, name) = chance::one_of(faults);
            trace::count(name);
            let bucket = &self.buckets[chance::index(self.buckets.len())];
            bucket.suffer(fault, chance::within(1..4_000)).await;
        }
    }

    pub(crate) async fn cut_off(&self, span: Millis) {
        join_all(self.buckets.iter().map(|it| it.suffer(Fault::Network(Defect::Cut), span))).await;
    }
}

impl Bucket {
    async fn suffer(&self, fault: Fault, span: Millis) {
        trace::outline(format_args!("{} has the fault {fault:?} for {span} ms", self.url));
        *self.fault.lock() = Some(fault);
        let routes = (0..NODES).map(Host::Node).flat_map(|node| [(node, BUCKET), (BUCKET, node)]);
        match fault {
            Fault::Network(defect) => {
                self.network.damage(&Vec::from_iter(routes), defect, span).await
            }
            _ => sleep(span).await,
        }
        *self.fault.lock() = None;
    }

    async fn put(
        &self,
        path: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let fault = *self.fault.lock();
        *self.unread.lock() = is_pack(path).then(|| path.clone());
        match fault {
            Some(Fault::Full) => Err(failure("there is no room")),
            Some(Fault::Forgets) => InMemory::new().put_opts(path, payload, options).await,
            Some(Fault::Garbles) => {
                let mut bytes = Vec::from(bytes::Bytes::from(payload));
                let at = chance::index(bytes.len());
                bytes[at] ^= 1;
                self.objects.put_opts(path, bytes.into(), options).await
            }
            _ => self.objects.put_opts(path, payload, options).await,
        }
    }
}

/// A node's way to a bucket.
struct Port {
    bucket: Arc<Bucket>,
    from: Endpoint,
    /// For [`Plant::NoReadBack`].
    own_copies: InMemory,
}

impl Port {
    fn ask<T, F, S>(&self, serve: S) -> impl Future<Output = Result<T>> + use<T, F, S>
    where
        T: Send + 'static,
        F: Future<Output = Result<T>> + Send + 'static,
        S: FnOnce(Arc<Bucket>, Host) -> F,
    {
        let serve = serve(Arc::clone(&self.bucket), self.from.host);
        let answer = self.bucket.network.exchange(self.from, self.bucket.endpoint, serve);
        async { answer.await.map_err(failure)? }
    }
}

#[async_trait]
impl ObjectStore for Port {
    async fn put_opts(
        &self,
        path: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        if Plant::NoReadBack.is_set() && is_pack(path) {
            self.own_copies.put(path, payload.clone()).await?;
        }
        let path = path.clone();
        let put = |bucket: Arc<Bucket>, by| async move {
            trace::detail(format_args!("{by:?} puts {path}"));
            if is_pack(&path) {
                ambush::reach(Step::Upload, by);
            }
            bucket.put(&path, payload, options).await
        };
        self.ask(put).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        if let Ok(own) = self.own_copies.get_opts(path, options.clone()).await {
            return Ok(own);
        }
        let path = path.clone();
        let get = |bucket: Arc<Bucket>, by| async move {
            if bucket.unread.lock().take_if(|unread| *unread == path).is_some() {
                ambush::reach(Step::ReadBack, by);
            }
            bucket.objects.get_opts(&path, options).await
        };
        self.ask(get).await
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let port =
            Self { bucket: Arc::clone(&self.bucket), from: self.from, own_copies: InMemory::new() };
        let delete = move |path: Path| {
            port.ask(|bucket, by| async move {
                trace::detail(format_args!("{by:?} deletes {path}"));
                ambush::reach(Step::Deletion, by);
                bucket.objects.delete(&path).await.map(|()| path)
            })
        };
        paths.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let prefix = prefix.cloned();
        let list = self.ask(|bucket, _| async move {
            Ok(stream::iter(bucket.objects.list(prefix.as_ref()).collect::<Vec<_>>().await))
        });
        list.try_flatten_stream().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let prefix = prefix.cloned();
        self.ask(
            |bucket, _| async move { bucket.objects.list_with_delimiter(prefix.as_ref()).await },
        )
        .await
    }

    async fn put_multipart_opts(
        &self,
        _: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Err(failure("a pack is uploaded in one part"))
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        Err(failure("no pack is copied within a bucket"))
    }
}

impl fmt::Display for Port {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(&self.bucket.url)
    }
}

impl fmt::Debug for Port {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "the way from {:?} to {self}", self.from)
    }
}

fn is_pack(path: &Path) -> bool {
    path.extension() == Some("pack")
}

fn failure(cause: impl fmt::Display) -> Error {
    Error::Generic { store: "simulated", source: cause.to_string().into() }
}
