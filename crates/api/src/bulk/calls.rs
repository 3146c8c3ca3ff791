//! The calls that the server makes for a bulk action or its preview. The audit log does not record them, and no quota refuses them.

use std::sync::Arc;

use engine::Namespace;
use prost::Message as _;
use proto::Request;

use crate::{Caller, Frontend, Metadata, WireError};

pub(crate) struct Calls {
    pub(super) frontend: Arc<Frontend>,
    pub(super) namespace: Arc<Namespace>,
    metadata: Metadata,
    is_paced: bool,
}

impl Calls {
    /// For a request that its quota has admitted.
    pub(super) fn of_request(frontend: Arc<Frontend>, namespace: Arc<Namespace>) -> Self {
        Self { is_paced: false, ..Self::of_driver(frontend, namespace, "a preview") }
    }

    /// Each of these waits until the quota of the namespace has room.
    pub(crate) fn of_driver(
        frontend: Arc<Frontend>,
        namespace: Arc<Namespace>,
        identity: &str,
    ) -> Self {
        let caller = Caller::Batch { identity: identity.into(), namespace: namespace.id };
        Self { frontend, namespace, metadata: Metadata::of(caller), is_paced: true }
    }

    pub(super) fn namespace(&self) -> String {
        self.namespace.name.to_string()
    }

    pub(super) async fn call<R: Request>(&self, request: R) -> Result<R::Response, WireError> {
        if self.is_paced {
            self.frontend.node.quotas.pace_batch(self.namespace.id).await;
        }
        let (metadata, message) = (self.metadata.clone(), request.encode_to_vec().into());
        let answer = self.frontend.invoke(R::SERVICE, R::METHOD, metadata, message).await.1?;
        R::Response::decode(answer).map_err(WireError::internal)
    }
}
