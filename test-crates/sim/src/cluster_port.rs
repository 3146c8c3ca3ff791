//! Carries the requests between servers over the simulated network.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use steadfast::server::{PeerHandler, Transport, TransportError};
use store::{Member, Membership};
use tokio::sync::watch;
use uuid::Uuid;

use crate::network::{Endpoint, Network};
use crate::shared::Shared;
use crate::trace;

/// The ports of all servers that have ever joined, by their ids.
pub(crate) type ClusterPorts = Shared<BTreeMap<Uuid, ClusterPort>>;

#[derive(Clone)]
pub(crate) struct ClusterPort {
    network: Network,
    all: ClusterPorts,
    endpoint: Endpoint,
    membership: Arc<dyn Membership>,
    /// Requests wait for it, as connections do that nobody has accepted yet.
    handler: watch::Sender<Option<PeerHandler>>,
}

impl ClusterPort {
    pub(crate) fn bind(
        network: Network,
        all: &ClusterPorts,
        endpoint: Endpoint,
        membership: Arc<dyn Membership>,
    ) -> Self {
        let port = Self {
            network,
            all: all.clone(),
            endpoint,
            membership,
            handler: watch::Sender::new(None),
        };
        all.lock().insert(port.membership.id(), port.clone());
        port
    }

    async fn answer(self, from: Uuid, request: Bytes) -> Result<Bytes, TransportError> {
        let handler =
            self.handler.subscribe().wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        let handler =
            handler.ok_or_else(|| TransportError::Unreachable("the port is closed".to_owned()))?;
        let is_member = || self.membership.views().borrow().member(from).is_some();
        // It may have just joined.
        if !is_member() && (self.membership.heartbeat().await.is_err() || !is_member()) {
            return Err(TransportError::Broken("the sender is no member".to_owned()));
        }
        // The real port closes the connection of a node that has left.
        let mut views = self.membership.views();
        tokio::select! {
            biased;
            Ok(_) = views.wait_for(|view| view.member(from).is_none()) => {
                Err(TransportError::Broken("the sender has left".to_owned()))
            }
            answer = handler(request) => Ok(answer),
        }
    }
}

impl Transport for ClusterPort {
    fn send(
        &self,
        to: &Member,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let (from, to) = (self.clone(), self.all.lock().get(&to.id).cloned());
        Box::pin(async move {
            let to = to.ok_or_else(|| TransportError::Unreachable("it has no port".to_owned()))?;
            trace::count("requests between nodes");
            from.network
                .exchange(from.endpoint, to.endpoint, to.answer(from.membership.id(), request))
                .await?
        })
    }

    fn serve(&self, handler: PeerHandler) -> BoxFuture<'static, ()> {
        self.handler.send_replace(Some(handler));
        Box::pin(std::future::pending())
    }
}
