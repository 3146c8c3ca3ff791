//! ListStreams.

use engine::streams::Address;
use proto::steadfast::api::v1::{ListStreamsRequest, ListStreamsResponse};

use crate::{Call, WireError};

const STREAMS_MAX: usize = 100;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<ListStreamsRequest>,
) -> Result<ListStreamsResponse, WireError> {
    let owner = Address::of_owner(request.stream.as_ref(), &frontend.limits)?;
    if !owner.has_owner() {
        return Err(WireError::invalid("A list of streams needs an owner."));
    }
    let mut streams = frontend.node.streams.list_streams(&namespace, &owner, STREAMS_MAX).await?;
    // It has begun with the workflow, so it is the oldest.
    if owner.is_of_library()
        && let Some(own) = super::workflow::listed(&frontend, &namespace, owner.wire()).await?
    {
        streams.truncate(STREAMS_MAX - 1);
        streams.push(own);
    }
    Ok(ListStreamsResponse { streams })
}
