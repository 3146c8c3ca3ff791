//! Calls that another node must answer (docs/reference/cluster.md#requests).
//!
//! Each call runs on the node that has got it. If the handler needs what another node has, it fails with a [`Redirect`] before it
//! has changed anything. The same encoded request then goes to that node, with the caller that this one has checked. So no handler
//! needs code for the cluster.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use access::{Credential, Grant, Place, Principal};
use base::backoff::Backoff;
use bytes::Bytes;
use engine::routing::matching::{Rank, Steal};
use node::peers::{Kind, PeerRequest, Peers, TransportError, id_of};
use rpc::connections::ClientConnection;
use rpc::error::{Redirect, WireError};
use rpc::frames;
use store::Member;
use telemetry::traces::TraceParent;
use tokio::time::{Instant, timeout};
use tonic::Code;

use super::call::{Caller, Forwarded, Metadata};
use crate::schemas::forward::ForwardedGrant;
pub(crate) use crate::schemas::forward::{ForwardedAnswer, ForwardedCall};

/// How long a call waits for a shard that moves or has no owner. A takeover needs less.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// The caller should get the error before its deadline.
const MARGIN: Duration = Duration::from_secs(1);
/// Between two attempts, unless the view changes.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(320));

/// Why a call has not reached the owner of its shard.
#[derive(Debug, thiserror::Error)]
enum NotForwarded {
    #[error("the shard of the execution is moving to another node; try again")]
    ShardMoves,
    #[error("the node of the execution, {node}, cannot be reached: {why}")]
    Unreachable { node: String, why: String },
}

impl PeerRequest for ForwardedCall {
    const KIND: Kind = Kind::ForwardedCall;
    type Response = ForwardedAnswer;
}

/// A method of the API.
pub(crate) struct Forwardable {
    pub service: &'static str,
    pub method: &'static str,
    /// Whether it does no harm to carry a call out twice.
    pub is_repeatable: bool,
}

/// A call of a client of this node, which may have to go to other nodes.
pub(crate) struct Forwarding<'f> {
    pub peers: &'f Peers,
    pub rule: Forwardable,
    pub metadata: Arc<Metadata>,
    pub message: Bytes,
}

impl Forwarding<'_> {
    /// Follows the redirect of a handler, and all further ones. `again` runs the handler on this node again. Returns the framed
    /// reply.
    pub(crate) async fn follow<F>(
        &self,
        mut error: WireError,
        again: impl Fn() -> F,
    ) -> Result<Bytes, WireError>
    where
        F: Future<Output = Result<Bytes, WireError>>,
    {
        let last_attempt = self.metadata.deadline.map(|deadline| {
            deadline - MARGIN.min(deadline.saturating_duration_since(Instant::now()) / 2)
        });
        // Only the pauses count. A long poll may have waited at the owner for a minute before its shard moves.
        let mut wait_left = WAIT_MAX;
        let mut backoff = BACKOFF;
        let mut changes = self.peers.changes();
        loop {
            match error.redirect.as_deref().copied() {
                None => return Err(error),
                Some(Redirect::Node(id)) => {
                    return self
                        .to_waiting_node(self.peers.view().member(id))
                        .await
                        .unwrap_or(Err(error));
                }
                Some(Redirect::Task(Steal { node, best_other })) => {
                    if let Some(task) = self.steal(self.peers.view().member(node), best_other).await
                    {
                        return Ok(task);
                    }
                }
                Some(Redirect::Shard(shard)) => {
                    let why = match self.to_owner(shard).await {
                        Ok(answer) => return answer,
                        Err(why) => why,
                    };
                    let now = Instant::now();
                    let left = last_attempt
                        .map_or(wait_left, |at| wait_left.min(at.saturating_duration_since(now)));
                    if left.is_zero() {
                        return Err(WireError::unavailable(why.to_string()));
                    }
                    let pause = backoff.next_pause();
                    let has_changed = timeout(left.min(pause), changes.next()).await.is_ok();
                    wait_left = wait_left.saturating_sub(now.elapsed());
                    // The announcement of a move may have been lost.
                    if pause * 2 == BACKOFF.max() {
                        drop(self.peers.membership.look());
                    }
                    // A new owner opens its shards a moment after the view shows it.
                    if has_changed {
                        backoff = BACKOFF;
                    }
                }
            }
            match again().await {
                Ok(reply) => return Ok(reply),
                Err(next) => error = next,
            }
        }
    }

    /// The outer error says why the call has not been carried out yet.
    async fn to_owner(&self, shard: u32) -> Result<Result<Bytes, WireError>, NotForwarded> {
        let view = self.peers.view();
        let owner = view
            .owner(shard)
            .filter(|owner| owner.id != self.peers.id)
            .ok_or(NotForwarded::ShardMoves)?;
        let unreachable = |why: &str| NotForwarded::Unreachable {
            node: owner.name.to_string(),
            why: why.to_owned(),
        };
        if self.peers.is_silent(owner.id) {
            return Err(unreachable("it does not answer"));
        }
        match self.peers.ask(owner, &self.request(None)).await {
            Ok(answer) if answer.is_misrouted => Err(NotForwarded::ShardMoves),
            Ok(answer) => Ok(answer.into_result()),
            // Only the client may repeat a change that may have happened.
            Err(TransportError::Broken(why)) if !self.rule.is_repeatable => {
                Ok(Err(WireError::unavailable(unreachable(&why).to_string())))
            }
            Err(error) => Err(unreachable(&error.to_string())),
        }
    }

    /// `None` if the node is gone, and with it the caller that has waited there.
    async fn to_waiting_node(&self, node: Option<&Member>) -> Option<Result<Bytes, WireError>> {
        Some(match self.peers.ask(node?, &self.request(None)).await {
            Ok(answer) => answer.into_result(),
            Err(error) => Err(WireError::unavailable(format!(
                "the node of the task cannot be reached: {error}"
            ))),
        })
    }

    /// Polls another node without waiting there. Returns the framed task, if there was one.
    async fn steal(&self, node: Option<&Member>, best_other: Option<Rank>) -> Option<Bytes> {
        let node = node.filter(|node| !self.peers.is_silent(node.id))?;
        let reply =
            self.peers.ask(node, &self.request(best_other)).await.ok()?.into_result().ok()?;
        (!frames::unframe(reply.clone()).is_empty()).then_some(reply)
    }

    /// Has all other nodes carry the call out, too.
    pub(crate) async fn to_all(&self) {
        self.peers.ask_all(&self.request(None)).await;
    }

    fn request(&self, best_other: Option<Rank>) -> ForwardedCall {
        ForwardedCall {
            service: self.rule.service.to_owned(),
            method: self.rule.method.to_owned(),
            message: self.message.clone(),
            best_other,
            ..ForwardedCall::of(&self.metadata)
        }
    }
}

impl ForwardedCall {
    /// Has only the caller.
    pub fn of(metadata: &Metadata) -> Self {
        let left = |at: Instant| {
            at.saturating_duration_since(Instant::now()).as_millis().try_into().unwrap_or(u64::MAX)
        };
        let grant = |Grant { place, role }: &Grant| ForwardedGrant {
            role: (*role).into(),
            namespace_id: if let Place::Id(id) = place { Some((*id).into()) } else { None },
            namespace: if let Place::Name(name) = place { Some(name.clone()) } else { None },
        };
        let mut call = Self {
            timeout_ms: metadata.deadline.map(left),
            principal: metadata.principal.name.to_string(),
            grants: metadata.principal.grants.iter().map(grant).collect(),
            client_name: metadata.client_name.to_string(),
            client_version: metadata.client_version.to_string(),
            follows_next_run_id: metadata.follows_next_run_id,
            is_person: metadata.is_person,
            has_polled: metadata.caller.connection().is_some_and(ClientConnection::has_polled),
            trace_parent: metadata
                .trace
                .as_ref()
                .map(|call| call.context().trace_parent())
                .unwrap_or_default(),
            ..Self::default()
        };
        match &metadata.caller {
            Caller::Program => {}
            Caller::Client(address, _) => call.address = address.to_string(),
            Caller::Batch { identity, namespace } => {
                (call.batch_identity, call.batch_namespace) =
                    (Some(identity.to_string()), (*namespace).into());
            }
        }
        call
    }

    pub fn metadata(&self) -> Metadata {
        let caller = match (self.address.parse::<SocketAddr>(), &self.batch_identity) {
            (Ok(address), _) => {
                Caller::Client(address, ClientConnection::elsewhere(self.has_polled))
            }
            (_, Some(identity)) => Caller::Batch {
                identity: identity.as_str().into(),
                namespace: id_of(&self.batch_namespace),
            },
            _ => Caller::Program,
        };
        let grant = |grant: &ForwardedGrant| {
            let by_id = grant.namespace_id.as_deref().map(|id| Place::Id(id_of(id)));
            Grant {
                place: by_id.or(grant.namespace.clone().map(Place::Name)).unwrap_or(Place::All),
                role: grant.role(),
            }
        };
        let principal = Principal::known(
            self.principal.as_str().into(),
            self.grants.iter().map(grant).collect(),
        );
        Metadata {
            credential: Credential::Forwarded(Arc::clone(&principal)),
            principal,
            client_name: self.client_name.as_str().into(),
            client_version: self.client_version.as_str().into(),
            follows_next_run_id: self.follows_next_run_id,
            deadline: self
                .timeout_ms
                .and_then(|left| Instant::now().checked_add(Duration::from_millis(left))),
            is_person: self.is_person,
            trace_parent: TraceParent::parse(&self.trace_parent, None).map(Arc::new),
            forwarded: Some(Forwarded { best_other: self.best_other }),
            ..Metadata::of(caller)
        }
    }
}

impl ForwardedAnswer {
    pub fn of(result: Result<Bytes, WireError>) -> Self {
        match result {
            Ok(reply) => Self { reply, ..Self::default() },
            Err(WireError { code, message, details, redirect, .. }) => Self {
                code: code.into(),
                reply: Bytes::new(),
                error: message,
                details,
                is_misrouted: redirect.is_some(),
            },
        }
    }

    fn into_result(self) -> Result<Bytes, WireError> {
        match Code::from(self.code) {
            Code::Ok => Ok(self.reply),
            code => Err(WireError { details: self.details, ..WireError::new(code, self.error) }),
        }
    }
}
