//! DescribeStream.

use engine::streams::Address;
use proto::steadfast::api::v1::{DescribeStreamRequest, DescribeStreamResponse};

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<DescribeStreamRequest>,
) -> Result<DescribeStreamResponse, WireError> {
    let address = Address::checked(request.stream.as_ref(), &frontend.limits)?;
    let info = if address.is_of_library() {
        Box::pin(super::workflow::describe(&frontend, &namespace, address.wire())).await?
    } else {
        frontend.node.streams.describe_stream(&namespace, &address).await?
    };
    Ok(DescribeStreamResponse { info: Some(info) })
}
