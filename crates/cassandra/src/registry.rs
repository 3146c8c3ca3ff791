//! The registry: a tree without a log, whose root is in the state of the cluster. So each node can read it and change it.

use std::sync::Arc;

use bytes::Bytes;
use store::{Changes, StoreError};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::audit_rows::audit_rows;
use crate::codec::encode;
use crate::database::Database;
use crate::error::Result;
use crate::layout::keys::Tag;
use crate::node::Node;
use crate::queues::{Queued, RegistryChange};
use crate::state::{Registry, State};
use crate::tree::{Entry, Rewritten, Series, Snapshot, prefixed, rewrite};

pub(crate) async fn read(
    database: &Database,
    registry: &Registry,
    prefix: &str,
    after: u64,
) -> Result<Changes> {
    let mut changes = Changes { revision: registry.revision, ..Changes::default() };
    if after >= registry.revision {
        return Ok(changes);
    }
    let tree = database.registry(registry);
    for key in changed_keys(&tree, prefix, after).await? {
        let value = tree.get(&Tag::Registry.key(&[&key])).await?;
        changes.entries.push((String::from_utf8_lossy(&key).into_owned(), value));
    }
    Ok(changes)
}

async fn changed_keys(tree: &Snapshot, prefix: &str, after: u64) -> Result<Vec<Bytes>> {
    let mut keys = Vec::new();
    for row in tree.scan(prefixed(&Tag::Revision.key(&[prefix.as_bytes()]))).all().await? {
        if tree.decoded::<u64>(&row).await? > after {
            keys.push(row.key.slice(1..));
        }
    }
    Ok(keys)
}

/// Makes the node's changes in their order. The answer to an empty one shows that all before it are decided.
pub(crate) async fn run(node: Arc<Node>, mut queue: UnboundedReceiver<Queued<RegistryChange>>) {
    while let Some((change, reply)) = queue.recv().await {
        let is_empty =
            change.condition.is_none() && change.audit.is_empty() && change.deletions.is_empty();
        let mut outcome = is_empty.then_some(Ok(0));
        while outcome.is_none() {
            outcome = attempt(&node, &change).await.transpose();
        }
        drop(outcome.map(|outcome| reply.send(outcome)));
    }
}

/// Returns the revision, or `None` if another node has changed the registry meanwhile.
async fn attempt(node: &Node, change: &RegistryChange) -> Result<Option<u64>> {
    let database = &node.database;
    let before = database.state().await?.registry;
    let revision = before.revision + u64::from(change.condition.is_some());
    let tree = changed_tree(node, &before, change).await?;
    let receipt = database.tables.new_id();
    let series = Series::new(&database.pages, receipt);
    let rewritten = rewrite(&series, tree.root, tree.changes()).await;
    if let Ok(Rewritten { root, garbage }) = &rewritten {
        let replace = |state: &mut State| {
            if state.registry == before {
                state.live_member(node.id)?.receipt = receipt;
                state.registry = Registry { root: *root, revision, garbage: garbage.clone() };
            }
            Ok(())
        };
        if database.change_state(replace).await?.live_member(node.id)?.receipt == receipt {
            return Ok(Some(revision));
        }
    }
    database.pages.delete(&series.used_ids()).await?;
    rewritten.map(|_| None)
}

async fn changed_tree(node: &Node, before: &Registry, change: &RegistryChange) -> Result<Snapshot> {
    let mut tree = node.database.registry(before);
    if let Some((prefix, known)) = &change.condition
        && *known < before.revision
        && !changed_keys(&tree, prefix, *known).await?.is_empty()
    {
        return Err(StoreError::Behind { known: *known });
    }
    let mut changes = audit_rows(node, &tree, change.audit.clone()).await?;
    changes.extend(change.deletions.iter().cloned().map(Entry::delete));
    for (key, value) in &change.writes {
        changes
            .push(Entry::put(Tag::Revision.key(&[key.as_bytes()]), encode(&(before.revision + 1))));
        let key = Tag::Registry.key(&[key.as_bytes()]);
        changes.push(match value {
            Some(value) => Entry::put(key, value.clone()),
            None => Entry::delete(key),
        });
    }
    tree.apply(changes);
    Ok(tree)
}
