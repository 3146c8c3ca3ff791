//! Whether an execution is open. In a cluster, only the owner of its shard knows that.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::{Execution, Kind};
use prost::Message;
use uuid::Uuid;

use crate::error::CallError;
use crate::grpc::Frontend;
use crate::peers::{self, PeerRequest, id_of};
use crate::shard::NamespaceById as _;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct IsOpen {
    #[prost(bytes = "vec", tag = "1")]
    namespace: Vec<u8>,
    /// The number of a [`Kind`].
    #[prost(uint32, tag = "2")]
    kind: u32,
    #[prost(string, tag = "3")]
    id: String,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct IsOpenAnswer {
    #[prost(bool, tag = "1")]
    is_open: bool,
    #[prost(bool, tag = "2")]
    is_unknown: bool,
}

impl PeerRequest for IsOpen {
    const KIND: peers::Kind = peers::Kind::IsOpen;
    type Response = IsOpenAnswer;
}

impl Frontend {
    /// `None` if the owner cannot be asked, or cannot read the execution.
    pub(super) async fn is_open(
        &self,
        namespace: &Arc<Namespace>,
        kind: Kind,
        id: Arc<str>,
    ) -> Option<bool> {
        match (self.is_open_here(namespace, kind, &id).await, &self.node.peers) {
            (Err(CallError::ShardNotHere(shard)), Some(peers)) => {
                let view = peers.view();
                let owner =
                    view.owner(shard).filter(|it| it.id != peers.id && !peers.is_silent(it.id));
                let (namespace, kind) = (namespace.id.into(), kind.number().into());
                let answer = peers
                    .ask(owner?, &IsOpen { namespace, kind, id: id.to_string() })
                    .await
                    .ok()?;
                (!answer.is_unknown).then_some(answer.is_open)
            }
            (here, _) => here.ok(),
        }
    }

    pub(crate) async fn may_function_run_be_open(&self, namespace: Uuid, id: &str) -> bool {
        let Some(namespace) = self.namespaces.namespace_by_id(namespace).known() else {
            return true;
        };
        self.is_open(&namespace, Kind::FunctionRun, id.into()).await.unwrap_or(true)
    }

    pub(crate) async fn answer_is_open(
        &self,
        IsOpen { namespace, kind, id }: IsOpen,
    ) -> IsOpenAnswer {
        let namespace = self.namespaces.namespace_by_id(id_of(&namespace)).known();
        let kind = u8::try_from(kind).ok().and_then(Kind::of);
        let is_open = match namespace.zip(kind) {
            Some((namespace, kind)) => self.is_open_here(&namespace, kind, &id).await.ok(),
            None => None,
        };
        IsOpenAnswer { is_open: is_open == Some(true), is_unknown: is_open.is_none() }
    }

    async fn is_open_here(
        &self,
        namespace: &Arc<Namespace>,
        kind: Kind,
        id: &str,
    ) -> Result<bool, CallError> {
        let look = |state: &Execution| state.is_open();
        match self.node.shards.read_execution(namespace, kind, id, None, look).await {
            // It does not exist.
            Err(CallError::Rejected(_)) => Ok(false),
            read => read,
        }
    }
}
