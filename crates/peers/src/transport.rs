//! What carries requests between nodes: the network, or a simulation of it.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
pub use net::transport_error::TransportError;
use store::Member;

/// Turns a peer's request into its response. Dropping the future cancels the request.
pub type PeerHandler = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Bytes> + Send + Sync>;

/// Carries requests between the members of one cluster, and those of nobody else. Requests may overtake each other.
pub trait Transport: Send + Sync {
    /// Sends a request at most once. Dropping the future cancels the request at the peer, too.
    fn send(
        &self,
        to: &Member,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>>;

    /// Gives the requests of peers to `handler`, until the future is dropped.
    fn serve(&self, handler: PeerHandler) -> BoxFuture<'static, ()>;
}
