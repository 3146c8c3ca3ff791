//! Scenarios with streams. Producers repeat appends and retry as new attempts, while readers follow on any node.
//!
//! - [`owner`]: what a stream belongs to. [`producer`]: appends. [`reader`]: reads, and compares with the appends.
//! - [`operator`]: makes writing work run again. [`work`]: the calls for that.

mod operator;
mod owner;
mod producer;
mod reader;
mod work;

use std::sync::{Arc, Mutex};

use client::parts;
use futures_util::future::{join, join_all};
use proto::steadfast::api::v1::stream_refusal::Reason;
use proto::steadfast::api::v1::{
    AppendStreamRequest, CreateStreamRequest, DescribeStreamRequest, StreamAddress, StreamEntry,
    StreamRefusal,
};
use tonic::{Code, Status};

use self::owner::Owner;
use self::producer::Written;
use super::functions::Functions;
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, lock};

/// A stream that has ended, and its entries. `None` if it was deleted.
type Ended = (Arc<Stream>, Option<Vec<StreamEntry>>);

pub(super) struct Streams {
    caller: Caller,
    ended: Mutex<Vec<Ended>>,
}

/// What the clients of one stream share.
struct Stream {
    caller: Caller,
    mark: String,
    address: StreamAddress,
    /// The highest end offset that a producer has heard.
    acknowledged: Mutex<String>,
}

impl Streams {
    pub(super) fn new(caller: Caller) -> Self {
        Self { caller, ended: Mutex::default() }
    }

    /// Without `functions`, no function run is an owner.
    pub(super) async fn play(&self, mark: &str, functions: Option<&Functions>) -> Option<()> {
        let caller = &self.caller;
        let mut owner = Owner::start(caller, mark, functions).await?;
        let stream = Arc::new(Stream {
            caller: caller.clone(),
            mark: mark.to_owned(),
            address: owner.address(),
            acknowledged: Mutex::default(),
        });
        if owner.has_work() && caller.percent(40) {
            let entries = operator::play(&stream, &mut owner).await?;
            lock(&self.ended).push((stream, Some(entries)));
            return Some(());
        }
        // The readers of an owner's stream may come before it.
        if !owner.exists() {
            stream.create().await?;
        }
        let readers = join_all(Vec::from_iter((0..=caller.below(2)).map(|_| stream.follow())));
        let (written, read) = join(stream.write(&mut owner), readers).await;
        let (written, read) = (written?, read.into_iter().collect::<Option<Vec<_>>>()?);
        caller.check(read.first() == read.last(), mark, "two readers have different entries");
        let entries = read.into_iter().next()?;
        reader::compare(&stream, &entries, &written);
        stream.check_closed().await;
        let is_deleted = caller.percent(30) && owner.delete(&stream.address).await?;
        if is_deleted {
            let mut backoff = caller.backoff();
            while stream.exists().await? {
                backoff.wait().await;
            }
            caller.count("deleted streams");
        }
        lock(&self.ended).push((stream, (!is_deleted).then_some(entries)));
        Some(())
    }

    pub(super) async fn verify(&self) -> Option<()> {
        let ended = lock(&self.ended).clone();
        // Readers fall behind on purpose, so one at a time would mostly sleep.
        for group in ended.chunks(32) {
            let checks = group.iter().map(|(stream, entries)| stream.verify(entries.as_deref()));
            let outcomes = join_all(Vec::from_iter(checks)).await;
            outcomes.into_iter().collect::<Option<()>>()?;
        }
        Some(())
    }
}

impl Stream {
    /// A deleted stream has no `entries`.
    async fn verify(&self, entries: Option<&[StreamEntry]>) -> Option<()> {
        let (holds, problem) = match entries {
            Some(entries) => (self.follow().await? == entries, "its entries have changed"),
            None => (!self.exists().await?, "it is back after its deletion"),
        };
        self.caller.check(holds, &self.mark, problem);
        Some(())
    }

    async fn create(&self) -> Option<()> {
        let request = CreateStreamRequest {
            namespace: NAMESPACE.to_owned(),
            stream: Some(self.address.clone()),
            content_type: String::from("text/plain"),
            request_id: parts::request_id(),
            ..Default::default()
        };
        self.caller.must(&self.mark, &request).await.map(drop)
    }

    /// Creates, fills and ends the stream.
    async fn write(&self, owner: &mut Owner<'_>) -> Option<Vec<Written>> {
        self.create().await?;
        let producers = (0..=self.caller.below(2)).map(|number| self.produce(number));
        let (written, continued) = join(join_all(Vec::from_iter(producers)), owner.go_on()).await;
        continued?;
        let is_closed_by_writer = !owner.exists() || self.caller.percent(25);
        if is_closed_by_writer {
            self.caller
                .must(&self.mark, &AppendStreamRequest { close: true, ..self.append() })
                .await?;
        }
        owner.end().await?;
        written.into_iter().collect()
    }

    /// An append without messages.
    fn append(&self) -> AppendStreamRequest {
        AppendStreamRequest {
            namespace: NAMESPACE.to_owned(),
            stream: Some(self.address.clone()),
            ..Default::default()
        }
    }

    async fn exists(&self) -> Option<bool> {
        let request = DescribeStreamRequest {
            namespace: NAMESPACE.to_owned(),
            stream: Some(self.address.clone()),
        };
        self.caller.may(&self.mark, &request, Code::NotFound).await
    }
}

/// Why a rule of streams has refused a call.
fn reason_of(status: &Status) -> Option<Reason> {
    client::detail::<StreamRefusal>(status).map(|refusal| refusal.reason())
}
