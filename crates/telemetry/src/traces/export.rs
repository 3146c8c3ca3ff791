//! Sends spans to the collector in batches, one request at a time, over HTTP or gRPC.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::background::restarting;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, TE, USER_AGENT};
use http::{HeaderMap, Request, Uri};
use http_body_util::{BodyExt as _, Collected, Full, Limited};
use net::web_client::WebClient;
use rpc::frames;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::answer::{self, Failure};
use super::otlp::{
    ExportTraceServiceRequest, InstrumentationScope, KeyValue, PartialSuccess, Resource,
    ResourceSpans, ScopeSpans, TEXT_MAX,
};
use super::queue::Queue;

/// How long the first span of a batch waits for more.
const GATHER_FOR: Duration = Duration::from_secs(1);
/// The pauses between the attempts to send one batch.
const PAUSES: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];
/// The longest pause for which a collector can ask.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// How long a server that stops waits for the collector.
const FLUSH_MAX: Duration = Duration::from_secs(2);
/// How often the log reports lost spans.
const REPORT_EVERY: Duration = Duration::from_secs(60);
/// The size limit of an answer, in bytes.
const ANSWER_MAX: usize = 64 << 10;
/// The bytes before a message of gRPC.
const FRAME_HEAD: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    Grpc,
    HttpProtobuf,
}

/// Where spans go. It has no `Debug`, because its headers are secrets.
pub struct Collector {
    /// With the path of the method.
    pub url: Uri,
    pub protocol: Protocol,
    pub headers: HeaderMap,
    /// For one request.
    pub timeout: Duration,
}

/// The task that sends spans.
pub struct Exporter {
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Exporter {
    pub(super) fn start(
        collector: Collector,
        resource: Vec<(String, String)>,
        queue: Arc<Queue>,
    ) -> Self {
        let client = match collector.protocol {
            Protocol::Grpc => WebClient::for_http2(ANSWER_MAX),
            Protocol::HttpProtobuf => WebClient::new(ANSWER_MAX),
        };
        let attributes = resource.iter().map(|(key, text)| KeyValue::text(key, text)).collect();
        let (stop, stopping) = watch::channel(false);
        let resource = Resource { attributes };
        let export = Arc::new(Export { collector, client, resource, queue, stopping });
        Self { stop, task: restarting("export spans", move || Arc::clone(&export).run()) }
    }

    /// Sends the spans that still wait, if the collector takes them soon.
    pub async fn stop(mut self) {
        self.stop.send_replace(true);
        if timeout(FLUSH_MAX, &mut self.task).await.is_err() {
            tracing::warn!("the collector has not taken the last spans in time");
        }
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Export {
    collector: Collector,
    client: WebClient,
    resource: Resource,
    queue: Arc<Queue>,
    stopping: watch::Receiver<bool>,
}

impl Export {
    async fn run(self: Arc<Self>) {
        let (mut reported, mut last_cause) = (None::<Instant>, None);
        loop {
            self.unless_stopping(self.gather()).await;
            let batch = self.queue.take_batch();
            if batch.is_empty() {
                return;
            }
            if let Some((count, cause)) = self.deliver(batch).await {
                self.queue.dropped.fetch_add(count, Ordering::Relaxed);
                last_cause = Some(cause);
            }
            if reported.is_none_or(|at| at.elapsed() >= REPORT_EVERY)
                && let count @ 1.. = self.queue.dropped.swap(0, Ordering::Relaxed)
            {
                let cause = last_cause.take().unwrap_or_else(|| "the collector is too slow".into());
                tracing::warn!(count, cause, "spans are lost");
                reported = Some(Instant::now());
            }
        }
    }

    /// Returns how many spans of the batch are lost and why, if any are.
    async fn deliver(&self, batch: Vec<Vec<u8>>) -> Option<(u64, String)> {
        let count = batch.len() as u64;
        match self.send(self.encode(batch)).await {
            Ok(PartialSuccess { rejected_spans: rejected @ 1.., error_message }) => {
                let text = String::from_iter(error_message.chars().take(TEXT_MAX));
                let cause = format!("the collector has rejected them: {text}");
                Some((count.min(rejected.unsigned_abs()), cause))
            }
            Ok(_) => None,
            Err(failure) => Some((count, failure.cause)),
        }
    }

    /// Waits until there is something to send.
    async fn gather(&self) {
        while self.queue.is_empty() {
            self.queue.has_grown.notified().await;
        }
        let until = Instant::now() + GATHER_FOR;
        while !self.queue.has_full_batch()
            && timeout_at(until, self.queue.has_grown.notified()).await.is_ok()
        {}
    }

    async fn unless_stopping(&self, wait: impl Future<Output = ()>) {
        let mut stopping = self.stopping.clone();
        tokio::select! {
            () = wait => {}
            _ = stopping.wait_for(|stopping| *stopping) => {}
        }
    }

    fn encode(&self, spans: Vec<Vec<u8>>) -> Bytes {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let scope = Some(InstrumentationScope { name: "steadfast".to_owned(), version });
        let (resource, scope_spans) =
            (Some(self.resource.clone()), vec![ScopeSpans { scope, spans }]);
        let resource_spans = vec![ResourceSpans { resource, scope_spans }];
        let framed = frames::frame(&ExportTraceServiceRequest { resource_spans });
        if self.collector.protocol == Protocol::Grpc { framed } else { frames::unframe(framed) }
    }

    async fn send(&self, body: Bytes) -> Result<PartialSuccess, Failure> {
        let mut pauses = PAUSES.into_iter();
        loop {
            let sent = timeout(self.collector.timeout, self.post(body.clone())).await;
            let sent = sent.unwrap_or_else(|_| Err(Failure::of_network("no answer in time")));
            match (&sent, pauses.next()) {
                (Err(failure), Some(pause)) if failure.may_retry => {
                    let wanted = failure.retry_after.unwrap_or_default();
                    self.unless_stopping(sleep(wanted.clamp(pause, PAUSE_MAX))).await;
                }
                _ => return sent,
            }
        }
    }

    async fn post(&self, body: Bytes) -> Result<PartialSuccess, Failure> {
        let Collector { url, protocol, headers, .. } = &self.collector;
        let request =
            Request::post(url).header(USER_AGENT, concat!("steadfast/", env!("CARGO_PKG_VERSION")));
        let request = match protocol {
            Protocol::Grpc => {
                request.header(CONTENT_TYPE, "application/grpc").header(TE, "trailers")
            }
            Protocol::HttpProtobuf => request.header(CONTENT_TYPE, "application/x-protobuf"),
        };
        let mut request = request.body(Full::new(body)).map_err(Failure::of_network)?;
        request.headers_mut().extend(headers.clone());
        let (head, body) =
            self.client.send(request).await.map_err(Failure::of_network)?.into_parts();
        answer::check_http(&head)?;
        let body = Limited::new(body, ANSWER_MAX).collect().await;
        if *protocol == Protocol::HttpProtobuf {
            // The status has said that the collector has the batch, so a body that breaks off is no reason to send it again.
            return Ok(answer::rejected(body.map(Collected::to_bytes).unwrap_or_default()));
        }
        let body = body.map_err(Failure::of_network)?;
        answer::check_grpc(body.trailers().unwrap_or(&head.headers))?;
        let framed = body.to_bytes();
        Ok(answer::rejected(framed.slice(FRAME_HEAD.min(framed.len())..)))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn the_status_decides_even_if_the_body_breaks_off() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let (protocol, headers) = (Protocol::HttpProtobuf, HeaderMap::new());
        let export = Export {
            collector: Collector { url, protocol, headers, timeout: FLUSH_MAX },
            client: WebClient::new(ANSWER_MAX),
            resource: Resource::default(),
            queue: Arc::default(),
            stopping: watch::channel(false).1,
        };
        for (status, may_retry) in [(200, None), (401, Some(false)), (503, Some(true))] {
            let answer = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    request.push(stream.read_u8().await.unwrap());
                }
                let head = format!(
                    "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: 9\r\n\r\n"
                );
                stream.write_all(head.as_bytes()).await.unwrap();
            };
            let (sent, ()) = tokio::join!(export.post(Bytes::new()), answer);
            assert_eq!(sent.err().map(|failure| failure.may_retry), may_retry, "{status}");
        }
    }
}
