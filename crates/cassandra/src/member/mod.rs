//! The store of one member of a cluster. Its parts implement the traits of the crate `store`, and have no rules of their own.

mod cluster;
mod data;

use std::sync::Arc;

use futures_util::future::try_join_all;
use store::{BoxFuture, Ended, Joining, Stopped, StoreFuture};

use crate::commit::writer;
use crate::database::Database;
use crate::error::CassandraError;
use crate::membership::{heartbeats, moves};
use crate::node::{End, Node};
use crate::state::{Joined, State};
use crate::sync::lock;
use crate::{checkpoint, garbage, queues, registry};

/// To drop it without [`store::Store::close`] is the same as a crash.
pub struct CassandraStore {
    pub(crate) node: Arc<Node>,
    location: String,
}

impl CassandraStore {
    pub(crate) async fn join(
        database: Arc<Database>,
        joining: &Joining,
        location: String,
    ) -> Result<Self, CassandraError> {
        // Peers would take a member that waits here for one that they cannot reach.
        let leases = heartbeats::Leases::settled(&database).await?;
        let id = database.tables.new_id();
        let join = |state: &mut State| {
            state.name = state.name.take().or_else(|| joining.cluster.clone());
            if joining.cluster.is_none() || state.name == joining.cluster {
                let joined = Joined {
                    name: joining.name.clone(),
                    contact: joining.contact.clone(),
                    ..Joined::default()
                };
                state.members.entry(id).or_insert(joined);
            }
            Ok(())
        };
        let state = database.in_time(database.change_state(join)).await?;
        if !state.members.contains_key(&id) {
            return Err(CassandraError::OtherCluster(state.name.unwrap_or_default()));
        }
        let (queues, receivers) = queues::new();
        let store = Self { node: Node::new(id, database, queues), location };
        let node = &store.node;
        node.spawn(writer::run(Arc::clone(node), receivers.work, receivers.upkeep));
        node.spawn(heartbeats::run(Arc::clone(node), receivers.heartbeats, leases));
        node.spawn(registry::run(Arc::clone(node), receivers.registry));
        node.spawn(checkpoint::run(Arc::clone(node)));
        node.spawn(garbage::run(Arc::clone(node)));
        node.heartbeat().await?;
        Ok(store)
    }

    /// Ready when the store can never write again, unless it was closed.
    pub fn stopped(&self) -> BoxFuture<Stopped> {
        let mut end = self.node.end.subscribe();
        Box::pin(async move {
            if end.wait_for(|end| *end == Some(End::Fenced)).await.is_err() {
                std::future::pending::<()>().await;
            }
            Stopped::Ended(Ended::Fenced)
        })
    }

    /// Takes those of these shards that have no owner, and opens no epoch.
    pub fn take(&self, shards: Vec<u32>) -> StoreFuture<()> {
        lock(&self.node.wanted).extend(&shards);
        self.node.call(|node| async move {
            let all = try_join_all(shards.into_iter().map(|number| moves::acquire(&node, number)));
            node.database.in_time(all).await.map(drop)
        })
    }
}

impl Drop for CassandraStore {
    fn drop(&mut self) {
        self.node.end_as(End::Closed);
    }
}
