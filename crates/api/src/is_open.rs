//! Whether an execution is open. In a cluster, only the owner of its shard knows that.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::{ExecutionState, Kind};
use futures_util::future::BoxFuture;
use node::outbound::functions::connect::Need;
use node::peers::{self, PeerRequest, id_of};
use node::registry::namespaces::NamespaceById as _;
use rpc::error::CallError;
use uuid::Uuid;

use crate::Frontend;
use crate::schemas::questions::{IsOpen, IsOpenAnswer};

impl PeerRequest for IsOpen {
    const KIND: peers::Kind = peers::Kind::IsOpen;
    type Response = IsOpenAnswer;
}

impl Frontend {
    /// `None` if the owner cannot be asked, or cannot read the execution.
    pub fn is_open<'a>(
        &'a self,
        namespace: &'a Arc<Namespace>,
        kind: Kind,
        id: Arc<str>,
    ) -> BoxFuture<'a, Option<bool>> {
        Box::pin(async move { Some(self.ask_owner(namespace, kind, &id).await?.is_open) })
    }

    async fn ask_owner(
        &self,
        namespace: &Arc<Namespace>,
        kind: Kind,
        id: &str,
    ) -> Option<IsOpenAnswer> {
        match (self.is_open_here(namespace, kind, id).await, &self.node.peers) {
            (Err(CallError::ShardNotHere(shard)), Some(peers)) => {
                let view = peers.view();
                let owner =
                    view.owner(shard).filter(|it| it.id != peers.id && !peers.is_silent(it.id));
                let (namespace, kind) = (namespace.id.into(), kind.number().into());
                let asked = IsOpen { namespace, kind, id: id.to_owned() };
                peers.ask(owner?, &asked).await.ok().filter(|answer| !answer.is_unknown)
            }
            (here, _) => here.ok(),
        }
    }

    /// Whether a function run still needs a call that has waited for a worker. In doubt, it does.
    pub async fn need_for_call(&self, namespace: Uuid, id: &str) -> Need {
        let Some(namespace) = self.namespaces.namespace_by_id(namespace).known() else {
            return Need::Now;
        };
        match self.ask_owner(&namespace, Kind::FunctionRun, id).await {
            Some(answer) if !answer.is_open => Need::Never,
            Some(answer) if answer.is_draining => Need::Later,
            _ => Need::Now,
        }
    }

    pub fn answer_is_open(
        &self,
        IsOpen { namespace, kind, id }: IsOpen,
    ) -> BoxFuture<'_, IsOpenAnswer> {
        Box::pin(async move {
            let namespace = self.namespaces.namespace_by_id(id_of(&namespace)).known();
            let kind = u8::try_from(kind).ok().and_then(Kind::of);
            let answer = match namespace.zip(kind) {
                Some((namespace, kind)) => self.is_open_here(&namespace, kind, &id).await.ok(),
                None => None,
            };
            answer.unwrap_or(IsOpenAnswer { is_unknown: true, ..IsOpenAnswer::default() })
        })
    }

    async fn is_open_here(
        &self,
        namespace: &Arc<Namespace>,
        kind: Kind,
        id: &str,
    ) -> Result<IsOpenAnswer, CallError> {
        let extract = |state: &dyn ExecutionState| state.is_open();
        let is_open = match self.node.shards.read_outline(namespace, kind, id, None, extract).await
        {
            // It does not exist.
            Err(error) if error.is_final() => false,
            read => read?,
        };
        let is_draining = self.node.functions.drain.is_draining_for(namespace.id, id);
        Ok(IsOpenAnswer { is_open, is_unknown: false, is_draining })
    }
}
