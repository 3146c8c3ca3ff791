//! A client's way to the cluster: it carries single attempts of calls, and writes them to the trace.

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use client::Method;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderName, HeaderValue};
use tonic::{Code, Status};
use workloads::world::World;

use crate::cluster::{Cluster, NODES};
use crate::scheduler::{self, Millis, sleep, timeout};
use crate::shared::Shared;
use crate::{chance, trace};

const CALL_TIME: Millis = 10_000;
const POLL_TIME: Millis = 70_000;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Connection {
    cluster: Arc<Cluster>,
    /// The node that it is connected to. `None` if a proxy sends each call to any node.
    node: Option<Shared<usize>>,
    is_gentle: bool,
}

impl Connection {
    pub(crate) fn new(cluster: &Arc<Cluster>, node: Option<usize>, is_gentle: bool) -> Self {
        Self { cluster: Arc::clone(cluster), node: node.map(Shared::new), is_gentle }
    }

    /// `about` is for the trace.
    async fn attempt(&self, method: Method, about: &str, request: Bytes) -> Result<Bytes, Status> {
        let node = self.node.as_ref().map_or_else(|| chance::index(NODES), |node| *node.lock());
        let node = self.cluster.only_node().unwrap_or(node);
        let time = if method.name.starts_with("Poll") { POLL_TIME } else { CALL_TIME };
        let deadline = HeaderValue::try_from(format!("{time}m"));
        let mut headers =
            HeaderMap::from_iter(deadline.map(|it| (HeaderName::from_static("grpc-timeout"), it)));
        // Without this feature, a run that is retried seems to continue as new.
        headers.insert("supported-features", HeaderValue::from_static("follows-next-run-id"));
        let began = scheduler::now();
        let sent = self.cluster.call(node, (method.service, method.name), headers, request);
        let answer = match timeout(time, sent).await {
            // A server that stops also sends GOAWAY, and closes its port.
            Some(Ok(Err(status))) if status.message().ends_with("shutting down") => {
                self.reconnect();
                Err(status)
            }
            Some(Ok(answer)) => answer,
            Some(Err(error)) => {
                self.reconnect();
                Err(Status::unavailable(error.to_string()))
            }
            None => Err(Status::deadline_exceeded("no answer")),
        };
        let took = scheduler::now() - began;
        let call = format!("{} of {about} at node {node}, after {took} ms", method.name);
        match &answer {
            Ok(_) => trace::detail(format_args!("{call}: ok")),
            Err(status)
                if matches!(status.code(), Code::Internal | Code::Unknown | Code::DataLoss) =>
            {
                trace::problem(format_args!("{call}: {}", text(status)));
            }
            Err(status) => trace::detail(format_args!("{call}: {}", text(status))),
        }
        answer
    }

    fn reconnect(&self) {
        self.node.iter().for_each(|node| *node.lock() = chance::index(NODES));
    }
}

impl World for Connection {
    fn send<'w>(
        &'w self,
        method: Method,
        about: &'w str,
        request: Bytes,
    ) -> BoxFuture<'w, Result<Bytes, Status>> {
        self.attempt(method, about, request).boxed()
    }

    fn sleep(&self, span: Millis) -> BoxFuture<'static, ()> {
        sleep(span).boxed()
    }

    fn now(&self) -> Millis {
        scheduler::now()
    }

    fn below(&self, end: u64) -> u64 {
        chance::within(0..end)
    }

    fn poll_time(&self) -> Millis {
        POLL_TIME - 10_000
    }

    fn clock_error(&self) -> Millis {
        scheduler::clock_error()
    }

    fn clocks_agree(&self) -> bool {
        scheduler::clock_offset_max() == 0
    }

    fn is_gentle(&self) -> bool {
        self.is_gentle
    }

    fn may_have_had_silent_node(&self) -> bool {
        !self.is_gentle && *self.cluster.has_had_fault.lock()
    }

    fn problem(&self, text: String) {
        trace::problem(text);
    }

    fn count(&self, what: &'static str) {
        trace::count(what);
    }

    fn note(&self, text: &dyn Display) {
        trace::detail(text);
    }
}

pub(crate) fn text(status: &Status) -> String {
    format!("{:?} ({})", status.code(), status.message())
}
