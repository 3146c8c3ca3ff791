//! Requests between nodes. During an upgrade, nodes of two versions talk to each other. So kinds and fields keep their numbers
//! for ever, and a node refuses a kind that it does not know.
//!
//! A request is the sender's id, one byte for its kind, and a protobuf message. A response is one byte, and then a message or
//! the text of a refusal.

use bytes::{Buf as _, BufMut as _, Bytes};
use prost::Message;
use uuid::Uuid;

use super::transport::TransportError;
pub use crate::schemas::membership::{Refresh, Refreshed, Status};

pub(crate) const ANSWERED: u8 = 0;
const REFUSED: u8 = 1;
/// The bytes before the message of a request.
pub(crate) const HEAD: usize = 17;
/// The number of each [`Kind`] is below this.
pub(crate) const KINDS_MAX: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Kind {
    Ping = 1,
    Refresh = 2,
    /// A call of the API that the sender cannot answer itself.
    ForwardedCall = 3,
    /// Messages between executions.
    Messages = 4,
    /// What waits in the sender's task queues.
    Announcements = 5,
    /// The pollers and the figures of task queues.
    Descriptions = 10,
    /// The workers of task queues, and whether they are connected.
    Presence = 11,
    /// The task queues of a namespace.
    QueueNames = 12,
    /// The workflows that are stuck without a worker.
    Stranded = 13,
    /// What workers have reported about themselves.
    Heartbeats = 14,
    /// Why executions of the peer's shards do not progress.
    Explanations = 15,
    /// A wrong password or a sign-in, which all nodes count.
    Spent = 20,
    /// When API keys were last used.
    LastUses = 21,
    /// What is wrong with a node, for the one that sends alerts.
    AlertReport = 22,
    /// The namespaces in which a node has written, for the same.
    Written = 23,
    /// What callers have used of their quotas.
    QuotaUsage = 24,
    /// Whether an execution is open.
    IsOpen = 25,
    /// The statistics that a node has not stored yet.
    Statistics = 26,
    /// How a node is, for people.
    DescribeNode = 27,
    /// A call of a function, for a worker that is connected to the peer.
    ConnectCall = 28,
    /// Which cold stores a node has, and whether it sees a file in them.
    ColdStores = 29,
    /// How a node's writes and its cold store are.
    Storage = 30,
    /// A read of shards that only their owner's store can read.
    StoreRead = 31,
    /// Which workers have or lack which activity types.
    ActivityTypes = 32,
}

impl Kind {
    /// The name in metrics.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Ping => "ping",
            Self::Refresh => "look",
            Self::ForwardedCall => "forwarded_call",
            Self::Messages => "messages",
            Self::Announcements => "announcements",
            Self::Descriptions => "descriptions",
            Self::Presence => "presence",
            Self::QueueNames => "queue_names",
            Self::Stranded => "stranded",
            Self::Heartbeats => "heartbeats",
            Self::Explanations => "explanations",
            Self::Spent => "spent",
            Self::LastUses => "last_uses",
            Self::AlertReport => "alert_report",
            Self::Written => "written",
            Self::QuotaUsage => "quota_usage",
            Self::IsOpen => "is_open",
            Self::Statistics => "statistics",
            Self::DescribeNode => "describe_node",
            Self::ConnectCall => "connect_call",
            Self::ColdStores => "cold_stores",
            Self::Storage => "storage",
            Self::StoreRead => "store_read",
            Self::ActivityTypes => "activity_types",
        }
    }
}

pub trait PeerRequest: Message + Default {
    const KIND: Kind;
    type Response: Message + Default;
}

impl PeerRequest for Status {
    const KIND: Kind = Kind::Ping;
    type Response = Self;
}

impl PeerRequest for Refresh {
    const KIND: Kind = Kind::Refresh;
    type Response = Refreshed;
}

/// An id in a message. Nil if it has the wrong length.
pub fn id_of(bytes: &[u8]) -> Uuid {
    Uuid::from_slice(bytes).unwrap_or_default()
}

pub(crate) fn frame<R: PeerRequest>(from: Uuid, request: &R) -> Bytes {
    let mut bytes = Vec::with_capacity(HEAD + request.encoded_len());
    bytes.put_u128(from.as_u128());
    bytes.put_u8(R::KIND as u8);
    request.encode_raw(&mut bytes);
    bytes.into()
}

pub(crate) fn read_response<M: Message + Default>(
    mut response: Bytes,
) -> Result<M, TransportError> {
    match response.try_get_u8() {
        Ok(ANSWERED) => {
            M::decode(response).map_err(|error| TransportError::Broken(error.to_string()))
        }
        _ => Err(TransportError::Unreachable(String::from_utf8_lossy(&response).into_owned())),
    }
}

/// The response to a request that was not carried out.
pub fn refusal(why: &str) -> Bytes {
    [&[REFUSED], why.as_bytes()].concat().into()
}

/// A request of a peer.
pub struct Received {
    pub from: Uuid,
    pub kind: Kind,
    message: Bytes,
}

impl Received {
    /// `None` if this version does not know the request.
    pub fn read(mut request: Bytes) -> Option<Self> {
        let from = Uuid::from_u128(request.try_get_u128().ok()?);
        let kind = Kind::try_from(i32::from(request.try_get_u8().ok()?)).ok()?;
        Some(Self { from, kind, message: request })
    }

    /// Returns the response.
    pub async fn answer<R: PeerRequest, F>(self, answer: impl FnOnce(R) -> F) -> Bytes
    where
        F: Future<Output = R::Response>,
    {
        let response = match R::decode(self.message) {
            Ok(request) => answer(request).await,
            Err(error) => return refusal(&error.to_string()),
        };
        let mut bytes = Vec::with_capacity(1 + response.encoded_len());
        bytes.put_u8(ANSWERED);
        response.encode_raw(&mut bytes);
        bytes.into()
    }
}
