//! Gives the result of a Nexus operation to the execution that waits for it. The result has come over HTTP, so no row of the table
//! passes it on to the node of that execution.

use std::sync::Arc;

use bytes::Bytes;
use engine::execution::completed;
use futures_util::future::BoxFuture;
use prost::Message;
use uuid::Uuid;

use crate::forward::{Forwardable, Forwarding};
pub use crate::schemas::forward::Completion;
use crate::{About, COMPLETE_NEXUS_OPERATION, Frontend, In, Metadata, WireError};

/// The service of these requests, in spans and between nodes.
pub const NEXUS_SERVICE: &str = "nexus";

impl Frontend {
    /// # Errors
    /// Those of admission and of the execution. UNAVAILABLE if its node cannot be reached.
    pub fn complete_operation(
        &self,
        metadata: Metadata,
        completion: Completion,
    ) -> BoxFuture<'_, Result<(), WireError>> {
        Box::pin(async move {
            let Some(peers) = self.node.peers.as_deref() else {
                return self.complete_here(&metadata, completion).await.map(drop);
            };
            let here = || self.complete_here(&metadata, completion.clone());
            let Err(error) = here().await else { return Ok(()) };
            let method = COMPLETE_NEXUS_OPERATION.method;
            let forwarding = Forwarding {
                peers,
                rule: Forwardable { service: NEXUS_SERVICE, method, is_repeatable: false },
                metadata: Arc::new(metadata.clone()),
                message: completion.encode_to_vec().into(),
            };
            forwarding.follow(error, here).await.map(drop)
        })
    }

    /// Takes the [`Completion`] that another node has passed on.
    pub(crate) async fn complete_forwarded(
        &self,
        metadata: &Metadata,
        message: Bytes,
    ) -> Result<Bytes, WireError> {
        let completion =
            Completion::decode(message).map_err(|error| WireError::invalid(error.to_string()))?;
        self.complete_here(metadata, completion).await
    }

    /// The reply is empty.
    async fn complete_here(
        &self,
        metadata: &Metadata,
        Completion { token, result, state }: Completion,
    ) -> Result<Bytes, WireError> {
        let invalid = || WireError::invalid("invalid callback token");
        let kind = token.kind().ok_or_else(invalid)?;
        let named = In::Id(Uuid::parse_str(&token.namespace_id).unwrap_or_default());
        let about = About::Execution(kind, &token.workflow_id);
        let entry = self.admit(metadata, COMPLETE_NEXUS_OPERATION, named, &about)?;
        let namespace = &entry.ok_or_else(invalid)?.namespace;
        let mut event =
            about.in_event(metadata.audit_event(COMPLETE_NEXUS_OPERATION.method), Some(namespace));
        event.detail = format!("state {state}");
        let input = completed(kind, Box::new(result));
        let step = self.node.shards.step(namespace, &*token.workflow_id, token.run(), input);
        self.audit_change(event, step).await?;
        Ok(Bytes::new())
    }
}
