//! DeleteStream.

use proto::steadfast::api::v1::{DeleteStreamRequest, DeleteStreamResponse};

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<DeleteStreamRequest>,
) -> Result<DeleteStreamResponse, WireError> {
    let address = super::writable(&frontend, request.stream.as_ref())?;
    frontend.node.streams.delete_stream(&namespace, &address).await?;
    Ok(DeleteStreamResponse {})
}
