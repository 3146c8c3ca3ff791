//! The store of a node that has joined its cluster, whichever database that has.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use store::{Membership, Store, StoreError};

use crate::database::{Database, NodeStore};
use crate::network::Endpoint;

pub(crate) struct Joined {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) membership: Arc<dyn Membership>,
    /// Ready when the node has learnt that it is fenced.
    pub(crate) fenced: BoxFuture<'static, ()>,
    /// Ready when another site should work.
    pub(crate) handed_over: BoxFuture<'static, ()>,
}

pub(crate) async fn join(database: &Arc<Database>, node: Endpoint) -> Result<Joined, StoreError> {
    if let Some(store) = database.join_ring(node).await {
        let store = Arc::new(store?);
        return Ok(Joined {
            fenced: store.stopped().map(drop).boxed(),
            handed_over: std::future::pending().boxed(),
            membership: store.clone(),
            store,
        });
    }
    let store = Arc::new(NodeStore::join(Arc::clone(database), node).await?);
    let [for_fence, for_hand_over] = [(); 2].map(|()| Arc::clone(&store));
    Ok(Joined {
        fenced: async move { for_fence.fenced().await }.boxed(),
        handed_over: async move { for_hand_over.handed_over().await }.boxed(),
        membership: store.clone(),
        store,
    })
}
