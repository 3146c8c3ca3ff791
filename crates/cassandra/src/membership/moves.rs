//! Takes shards, loads them, hands them over, and leaves the cluster.

use std::sync::Arc;

use uuid::Uuid;

use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;
use crate::layout::SHARD_COUNT;
use crate::node::{End, Moving, Node};
use crate::queues::Upkeep;
use crate::shard::Shard;
use crate::state::{Assignment, State};
use crate::sync::lock;

/// Takes those of the [wanted](Node::wanted) shards that have no owner, and loads all that this node owns. It does nothing if
/// another caller has loaded `number` meanwhile.
pub(crate) async fn acquire(node: &Node, number: u32) -> Result<()> {
    let _moving = node.lock_moves().await?;
    if node.shard(number).is_some() {
        lock(&node.wanted).remove(&number);
        return Ok(());
    }
    let wanted = lock(&node.wanted).clone();
    let take = |state: &mut State| {
        state.live_member(node.id)?;
        for number in wanted.iter().copied() {
            if state.owner(number).is_none() {
                let Assignment { tenure, base, .. } =
                    state.shards.get(&number).copied().unwrap_or_default();
                state.reassign(number, tenure, node.id, base);
            }
        }
        Ok(())
    };
    let state = node.database.change_state(take).await?;
    lock(&node.wanted).retain(|number| !wanted.contains(number));
    let new = state
        .shards
        .into_iter()
        .filter(|(number, it)| it.owner == node.id && node.shard(*number).is_none());
    let loaded = concurrently(
        STATEMENTS,
        new.map(|(other, assignment)| async move {
            match Shard::load(&node.database, other, assignment).await {
                Ok(shard) => drop(lock(&node.shards).insert(other, shard)),
                Err(error) if other == number => return Err(error),
                // Its own callers try again, and hear why.
                Err(_) => {}
            }
            lock(&node.progress).is_dirty = true;
            Ok(())
        }),
    );
    loaded.await.map(drop)
}

/// If `to` is gone, the shards have no owner afterwards.
pub(crate) async fn hand_over(node: Arc<Node>, numbers: Vec<u32>, to: Uuid) -> Result<()> {
    release(&node, &mut *node.lock_moves().await?, numbers, to).await?;
    node.heartbeat().await
}

/// Frees all shards, and ends the node.
pub(crate) async fn leave(node: &Arc<Node>) -> Result<()> {
    let mut moving = node.lock_moves().await?;
    let released = release(node, &mut moving, (0..SHARD_COUNT).collect(), node.id).await;
    node.end_as(End::Closed);
    released?;
    let remove = |state: &mut State| {
        state.members.remove(&node.id);
        Ok(())
    };
    node.database.change_state(remove).await?;
    let progress = lock(&node.progress).clone();
    node.log.delete(progress.trimmed..progress.confirmed).await
}

/// Gives shards new bases and a new owner. It fails only if the node has ended.
async fn release(node: &Arc<Node>, moving: &mut Moving, numbers: Vec<u32>, to: Uuid) -> Result<()> {
    let database = &node.database;
    let mut leaving = database.retry(|| database.state()).await.shards;
    leaving.retain(|number, assignment| assignment.owner == node.id && numbers.contains(number));
    moving.is_releasing = true;
    let shards = node.upkeep(|reply| Upkeep::Release(numbers, reply)).await?;
    let bases = concurrently(
        STATEMENTS,
        shards.iter().map(|shard| async {
            let base = database.retry(|| shard.write_base(database, node.id)).await;
            Ok((shard.number, Assignment { owner: node.id, tenure: shard.tenure, base }))
        }),
    );
    leaving.extend(bases.await?);
    let give = |state: &mut State| {
        state.live_member(node.id).map_err(|_| node.end_as(End::Fenced))?;
        leaving
            .iter()
            .for_each(|(number, last)| state.reassign(*number, last.tenure, to, last.base));
        Ok(())
    };
    database.change_state(give).await?;
    moving.is_releasing = false;
    Ok(())
}
