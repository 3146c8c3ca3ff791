//! Typed calls of the server to its own API.

use std::sync::Arc;

use prost::Message as _;

use crate::{Caller, Frontend, Metadata, WireError};

/// Calls any service of this server, which finds the node of an execution.
pub(crate) async fn call<R: proto::Request>(
    frontend: &Arc<Frontend>,
    request: R,
) -> Result<R::Response, WireError> {
    let (metadata, message) = (Metadata::of(Caller::Program), request.encode_to_vec().into());
    let (_, reply) = frontend.invoke(R::SERVICE, R::METHOD, metadata, message).await;
    R::Response::decode(reply?).map_err(WireError::internal)
}
