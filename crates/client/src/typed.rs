//! Typed calls over any way to a server: a connection, or a node in the same process.

use std::pin::Pin;

use bytes::Bytes;
use prost::{DecodeError, Message as _};

use crate::call::Method;

pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Carries encoded requests to a server. It decides on timeouts, and on what an error says.
pub trait Transport: Send + Sync {
    type Error;

    /// Returns the encoded reply.
    fn send(&self, method: Method, request: Bytes) -> BoxFuture<'_, Result<Bytes, Self::Error>>;
}

/// A transport for [`call`].
pub trait Caller: Transport {
    /// The error for a reply that cannot be decoded.
    fn unreadable(&self, method: Method, cause: DecodeError) -> Self::Error;
}

/// Makes one call.
///
/// # Errors
/// When the transport fails, or the reply cannot be decoded.
pub async fn call<C: Caller, R: proto::Request>(
    caller: &C,
    request: R,
) -> Result<R::Response, C::Error> {
    let method = Method::of::<R>();
    let reply = caller.send(method, request.encode_to_vec().into()).await?;
    R::Response::decode(reply).map_err(|cause| caller.unreadable(method, cause))
}
