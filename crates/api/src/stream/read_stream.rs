//! ReadStream.

use engine::streams::Address;
use engine::values::time::{duration, is_negative};
use proto::steadfast::api::v1::{ReadStreamRequest, ReadStreamResponse};
use rpc::error::CallError;

use crate::{Call, WireError};

pub(crate) async fn handle(call: Call<ReadStreamRequest>) -> Result<ReadStreamResponse, WireError> {
    let address = Address::checked(call.request.stream.as_ref(), &call.frontend.limits)?;
    if is_negative(call.request.wait.as_ref()) {
        return Err(WireError::invalid("The time to wait must not be negative."));
    }
    if address.is_of_library() {
        return Box::pin(super::workflow::read(call)).await;
    }
    let Call { frontend, request, metadata, namespace } = call;
    let wait = duration(request.wait.as_ref()).min(frontend.history_wait);
    let until = (metadata.received + wait).min(frontend.waits_until(&metadata));
    let until = (!wait.is_zero()).then_some(until);
    // A call that waits must not delay the stop of the server.
    let mut stopping = frontend.stopping.clone();
    tokio::select! {
        biased;
        page = frontend.node.streams.read_stream(&namespace, &address, &request, until) => Ok(page?),
        Ok(_) = stopping.wait_for(|stopping| *stopping) => Err(CallError::stopping().into()),
    }
}
