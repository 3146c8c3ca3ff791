//! Carries reads between the stores of two nodes, if only the owner of a shard can read it.

use std::sync::Arc;

use bytes::Bytes;
use store::StoreError;

use crate::schemas::membership::StoreMessage;
use crate::{Kind, PeerRequest, Peers, Received, refusal};

impl PeerRequest for StoreMessage {
    const KIND: Kind = Kind::StoreRead;
    type Response = Self;
}

pub(crate) fn connect(peers: &Arc<Peers>) {
    let Some(store) = peers.membership.distributed() else { return };
    let peers = Arc::downgrade(peers);
    store.reach_peers_by(Box::new(move |owner, body| {
        let peers = peers.upgrade().ok_or(StoreError::Closed);
        Box::pin(async move {
            let answer = peers?.ask(&owner, &StoreMessage { body }).await;
            answer.map(|answer| answer.body).map_err(|error| StoreError::Unavailable {
                cause: format!("{} has the shard, and cannot be asked: {error}", owner.name).into(),
            })
        })
    }));
}

impl Peers {
    /// Returns the response to a [`Kind::StoreRead`].
    pub async fn answer_store_read(&self, request: Received) -> Bytes {
        let Some(store) = self.membership.distributed() else {
            return refusal("the store of this node takes no requests");
        };
        let answer =
            |StoreMessage { body }| async { StoreMessage { body: store.answer(body).await } };
        request.answer(answer).await
    }
}
