//! Temporal's `StreamService`: four Nexus operations of the system endpoint, on the streams that have no owner
//! (docs/reference/behaviour.md#temporals-stream-service).
//!
//! Whoever may start a Nexus operation in a namespace may use that namespace's streams. So the calls here are the server's own.

mod failure;
mod operations;
mod records;

use std::sync::{Arc, Weak};
use std::time::Duration;

use engine::Namespace;
use engine::execution::{NexusAnswer, NexusOutcome};
use futures_util::future::BoxFuture;
use node::outbound::nexus::system::{self, SystemHandler};
use prost::{Message, Name};
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::nexus::v1::StartOperationRequest;

use self::operations::Operation;
use crate::{Frontend, Metadata, WireError};

const SERVICE: &str = "temporal.api.streamservice.v1.StreamService";
const ENCODING: &str = "encoding";
const MESSAGE_TYPE: &str = "messageType";
const PROTOBUF: &[u8] = b"binary/protobuf";
/// With this key, an SDK's codec leaves the envelope alone, and decodes the payloads in it.
const SYSTEM_PAYLOAD: &str = "__temporal_system_payload";

/// The frontend owns the node, which must not own it in turn.
struct Handler(Weak<Frontend>);

impl Frontend {
    /// From now on, executions can call Temporal's stream service.
    pub fn serve_stream_service(self: &Arc<Self>) {
        self.node.nexus.system.set_handler(Box::new(Handler(Arc::downgrade(self))));
    }

    /// The id of the endpoint at which a caller starts an operation. It is empty for the stream service, and `None` if the caller
    /// has no such endpoint.
    pub(crate) fn endpoint_id(
        &self,
        metadata: &Metadata,
        from: &Namespace,
        endpoint: &str,
        service: &str,
    ) -> Option<String> {
        if (endpoint, service) == (system::ENDPOINT, SERVICE) {
            return Some(String::new());
        }
        self.admit_to_endpoint(metadata, from, endpoint).map(|endpoint| endpoint.id.clone())
    }
}

impl SystemHandler for Handler {
    fn start<'a>(
        &'a self,
        caller: &'a Namespace,
        request: StartOperationRequest,
        timeout: Duration,
    ) -> BoxFuture<'a, NexusAnswer> {
        Box::pin(async move {
            match self.carry_out(caller, request, timeout).await {
                Ok(result) => ended(NexusOutcome::Succeeded(Some(result))),
                Err(error) => failure::answer(&error),
            }
        })
    }
}

impl Handler {
    async fn carry_out(
        &self,
        caller: &Namespace,
        request: StartOperationRequest,
        timeout: Duration,
    ) -> Result<Payload, WireError> {
        let frontend = self.0.upgrade().ok_or_else(rpc::error::CallError::stopping)?;
        let input = request.payload.unwrap_or_default();
        let operation = Operation::new(frontend, caller, request.request_id, timeout);
        match (request.service.as_str(), request.operation.as_str()) {
            (SERVICE, "CreateStream") => operation.create(unwrap(input)?).await.map(wrap),
            (SERVICE, "AppendRecords") => operation.append(unwrap(input)?).await.map(wrap),
            (SERVICE, "ReadRecords") => operation.read(unwrap(input)?).await.map(wrap),
            (SERVICE, "DescribeStream") => operation.describe(unwrap(input)?).await.map(wrap),
            (service, name) => {
                Err(WireError::unimplemented(format!("{service} has no operation {name:?}.")))
            }
        }
    }
}

fn ended(outcome: NexusOutcome) -> NexusAnswer {
    NexusAnswer::Ended { outcome, links: Vec::new() }
}

fn unwrap<M: Message + Name + Default>(input: Payload) -> Result<M, WireError> {
    let name = M::full_name();
    let is_protobuf = input.metadata.get(ENCODING).is_some_and(|encoding| encoding == PROTOBUF);
    let is_of_type = input.metadata.get(MESSAGE_TYPE).is_none_or(|given| given == name.as_bytes());
    let message = (is_protobuf && is_of_type).then(|| M::decode(input.data).ok()).flatten();
    message.ok_or_else(|| {
        WireError::invalid(format!("The input must be a {name} with the encoding binary/protobuf."))
    })
}

fn wrap<M: Message + Name>(message: M) -> Payload {
    let metadata = [
        (ENCODING.to_owned(), PROTOBUF.into()),
        (MESSAGE_TYPE.to_owned(), M::full_name().into()),
        (SYSTEM_PAYLOAD.to_owned(), "true".into()),
    ];
    Payload {
        metadata: metadata.into(),
        data: message.encode_to_vec().into(),
        ..Payload::default()
    }
}
