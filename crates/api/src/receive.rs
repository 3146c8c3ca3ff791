//! Reads the messages of requests, within limits for their time and size.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use access::Target;
use bytes::Bytes;
use futures_util::FutureExt;
use http::Request;
use hyper::body::Incoming;
use rpc::connections::{Connection, Held, Priority};
use rpc::error::WireError;
use rpc::frames;
use tokio::time::Instant;

use super::Frontend;
use super::about::About;
use super::call::Metadata;
use super::rule::Rule;

/// The longest time that a client may take to send its message, and again to receive the answer.
const TRANSFER_TIME: Duration = Duration::from_secs(60);

/// The largest message of a stranger, in bytes. The requests of public methods have at most the name of a service.
const STRANGER_RECEIVE_MAX: usize = 1 << 10;

/// The size limit of this caller's message, if that of its method is `size_max`. Strangers must not take the memory for
/// large requests.
pub(crate) fn size_max_for(metadata: &Metadata, size_max: usize) -> usize {
    if metadata.principal.unknown.is_some() { STRANGER_RECEIVE_MAX } else { size_max }
}

/// The end of a transfer that starts at this time.
pub(crate) fn transfer_end(begins: Instant, deadline: Option<Instant>) -> Instant {
    let end = begins + TRANSFER_TIME;
    deadline.map_or(end, |deadline| deadline.min(end))
}

/// Reads the message of a request to a service outside the API, if its caller is admitted. The server uses the roles that the caller
/// had when the headers arrived.
pub(crate) async fn message_to_service(
    frontend: &Frontend,
    (metadata, rule): (&Metadata, Rule),
    connection: &Arc<Connection>,
    request: Request<Incoming>,
) -> Result<(Bytes, Held), WireError> {
    frontend.admit_to_service(metadata, rule)?;
    let end = transfer_end(Instant::now(), metadata.deadline);
    let size_max = size_max_for(metadata, frames::RECEIVE_MAX);
    message(request, connection, size_max, Priority::New, end, || ()).await
}

/// Reads the message of a request, of at most `size_max` bytes, until `end`. The headers are dropped first, so that a
/// slow client does not keep them in memory. If the message has not arrived yet, `after_wait` runs when the wait is over.
pub(crate) async fn message(
    request: Request<Incoming>,
    connection: &Arc<Connection>,
    size_max: usize,
    priority: Priority,
    end: Instant,
    after_wait: impl FnOnce(),
) -> Result<(Bytes, Held), WireError> {
    let (mut head, body) = request.into_parts();
    let encoding = head.headers.remove(&frames::GRPC_ENCODING);
    drop(head);
    let encoding = encoding.as_ref().and_then(|value| value.to_str().ok());
    let mut read = pin!(frames::read(body, encoding, connection, size_max, priority));
    // Most messages arrive together with their headers, and need no timer.
    if let Some(read) = read.as_mut().now_or_never() {
        return read;
    }
    let read = tokio::time::timeout_at(end, read).await;
    after_wait();
    read.unwrap_or_else(|_| Err(WireError::deadline_exceeded()))
}

impl Frontend {
    /// Admits a call of a service outside the API.
    pub fn admit_to_service(&self, metadata: &Metadata, rule: Rule) -> Result<(), WireError> {
        self.authorize(metadata, rule, Target::Server, &About::Nothing)
    }
}
