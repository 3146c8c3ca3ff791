//! CreateStream.

use engine::streams::check_create;
use proto::steadfast::api::v1::{CreateStreamRequest, CreateStreamResponse};

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<CreateStreamRequest>,
) -> Result<CreateStreamResponse, WireError> {
    let address = super::writable(&frontend, request.stream.as_ref())?;
    check_create(&request, &frontend.limits)?;
    frontend.node.formats.raise().await?;
    Ok(frontend.node.streams.create_stream(&namespace, &address, request).await?)
}
