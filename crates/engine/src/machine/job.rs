//! How executions name job queues, and the payloads that they exchange with jobs (docs/guides/jobs-and-workflows.md).

use bytes::Bytes;
use proto::temporal::api::common::v1::{Payload, Payloads};
use uuid::Uuid;

use super::{AddressedMessage, JobRequest, Kind, Message};

/// The id of the set that has a queue: the tag of its name, which is the text in its first braces, as in Redis Cluster.
pub fn set_of(queue: &str) -> &str {
    let tag = queue.find('{').and_then(|open| Some(&queue[open..=open + queue[open..].find('}')?]));
    tag.unwrap_or("{}")
}

/// One argument or result, with this JSON.
pub(crate) fn json_payloads(json: impl Into<Bytes>) -> Payloads {
    let metadata = [("encoding".to_owned(), Bytes::from_static(b"json/plain"))].into();
    Payloads { payloads: vec![Payload { metadata, data: json.into(), ..Payload::default() }] }
}

impl JobRequest {
    pub(crate) fn into_envelope(self, seq: u64, namespace_id: Uuid) -> AddressedMessage {
        AddressedMessage {
            seq,
            namespace_id,
            kind: Kind::QueueSet,
            id: set_of(&self.job.queue).to_owned(),
            run_id: None,
            message: Message::JobRequest(Box::new(self)),
        }
    }
}
