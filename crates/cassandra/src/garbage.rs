//! The task that deletes replaced pages. Their lists are rows of the trees, so they survive a crash and move with their shards.

use std::sync::Arc;

use bytes::Bytes;
use tokio::time::sleep;

use crate::error::Result;
use crate::layout::keys::Tag;
use crate::log::Update;
use crate::node::Node;
use crate::queues::RegistryChange;
use crate::state::State;
use crate::sync::lock;
use crate::tree::{Entry, PageId, Snapshot};

/// Its owner also collects the garbage of the registry.
const LEADER_SHARD: u32 = 0;
/// The most lists that one round takes from a tree.
const LISTS_MAX: usize = 1000;

/// Pages, and the deletions of the rows that list them.
#[derive(Default)]
struct Garbage {
    pages: Vec<PageId>,
    in_shards: Vec<Update>,
    in_registry: Vec<Bytes>,
}

pub(crate) async fn run(node: Arc<Node>) {
    loop {
        let found = find(&node).await;
        sleep(node.database.tuning.garbage_delay).await;
        if let Err(error) = async { collect(&node, found?).await }.await {
            node.database.note_failure(&error);
        }
    }
}

async fn find(node: &Node) -> Result<Garbage> {
    let mut garbage = Garbage::default();
    for shard in node.all_shards() {
        let (keys, pages) = lists(&shard.tree).await?;
        garbage.pages.extend(pages);
        if !keys.is_empty() {
            garbage.in_shards.push(shard.update(keys.into_iter().map(Entry::delete).collect()));
        }
    }
    if node.shard(LEADER_SHARD).is_some() {
        let registry = node.database.current_registry().await?;
        let (keys, pages) = lists(&registry).await?;
        // To delete a single list would only make the next one.
        if keys.len() > 1 {
            garbage.pages.extend(pages);
            garbage.in_registry = keys;
        }
    }
    Ok(garbage)
}

/// The keys of a tree's lists, and the pages in them.
async fn lists(tree: &Snapshot) -> Result<(Vec<Bytes>, Vec<PageId>)> {
    let (mut keys, mut pages) = (Vec::new(), Vec::new());
    for row in tree.scan(Tag::Garbage.all()).take(LISTS_MAX).await? {
        pages.extend(tree.decoded::<Vec<PageId>>(&row).await?);
        keys.push(row.key.to_vec().into());
    }
    Ok((keys, pages))
}

/// A hold that begins after the check needs none of these pages, because they were replaced before.
async fn collect(node: &Arc<Node>, garbage: Garbage) -> Result<()> {
    let dead = lock(&node.findings).dead_holds.clone();
    let drop_dead_holds = |state: &mut State| {
        state.live_member(node.id)?;
        state.holds.retain(|id, _| !dead.contains(id));
        Ok(())
    };
    if garbage.pages.is_empty()
        || !node.database.change_state(drop_dead_holds).await?.holds.is_empty()
    {
        return Ok(());
    }
    for pages in garbage.pages.chunks(64) {
        node.database.retry(|| node.database.pages.delete(pages)).await;
    }
    node.commit_updates(garbage.in_shards).await?;
    let change = RegistryChange { deletions: garbage.in_registry, ..RegistryChange::default() };
    node.change_registry(change).await.map(drop)
}
