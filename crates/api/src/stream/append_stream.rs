//! AppendStream.

use engine::streams::check_append;
use proto::steadfast::api::v1::{AppendStreamRequest, AppendStreamResponse};

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<AppendStreamRequest>,
) -> Result<AppendStreamResponse, WireError> {
    let address = super::writable(&frontend, request.stream.as_ref())?;
    check_append(&request, &frontend.limits)?;
    Ok(frontend.node.streams.append_stream(&namespace, &address, request).await?)
}
