//! Removes a member, and gives each of its shards a base with all that it may have acknowledged. Several nodes may do so at
//! once, and any of them may die at any step.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::concurrency::{STATEMENTS, concurrently};
use crate::database::{Database, Heartbeat};
use crate::error::{Result, unavailable};
use crate::log::{Log, Tail};
use crate::node::Node;
use crate::plant::{Fault, is_planted};
use crate::shard::Shard;
use crate::state::State;
use crate::sync::lock;

/// A frozen host delays a takeover by this.
const ALL_REPLICAS_TIMEOUT: Duration = Duration::from_millis(500);

/// Spares a member that has sent a heartbeat since the one with this count.
pub(crate) async fn fence(node: Arc<Node>, member: Uuid, count: u64) -> Result<()> {
    node.heartbeat().await?;
    if node.view.borrow().member(member).is_none_or(|it| it.commits != count || it.holds_lease()) {
        return Ok(());
    }
    let mut removed =
        Err(unavailable(format!("the fence of the node {member} is still in progress")));
    if lock(&node.fencing).insert(member) {
        removed = remove(&node, member, count).await;
        lock(&node.fencing).remove(&member);
    }
    lock(&node.postponed).extend(removed.is_err().then_some(member));
    node.heartbeat().await?;
    // A faster fencer deletes the log under this one's reads.
    if node.view.borrow().member(member).is_none() {
        return Ok(());
    }
    removed.inspect_err(|error| node.database.note_failure(error))
}

/// The lease of the heartbeat with this count must be over.
pub(crate) async fn remove(node: &Arc<Node>, member: Uuid, count: u64) -> Result<()> {
    let (database, log) = (&node.database, node.database.log(member));
    log.seal().await?;
    let last = database.heartbeats(vec![member]).await?.remove(&member).unwrap_or_default();
    let lease_end = (last.count != count).then(|| sleep(last.lease));
    let mut tail = read_sealed(database, &log, last).await?;
    let state = agree_on_end(database, member, &tail, last).await?;
    if !is_planted(Fault::NoAgreementOnEnd) {
        let Some(end) = state.members.get(&member).and_then(|joined| joined.log_end) else {
            return Ok(());
        };
        log.read_on(&mut tail).await?;
        tail.truncate(end);
        if tail.end() != end {
            return Err(unavailable(format!("the log of the node {member} ends too early")));
        }
    }
    // The writer begins no entry before the notes of the last one are in their table.
    if let Some((_, entry)) = tail.entries.last() {
        entry.notes.write(&*database.tables).await?;
    }
    if let Some(lease_end) = lease_end {
        lease_end.await;
    }
    store_bases(database, member, &state, &tail).await?;
    let (database, rows) = (Arc::clone(database), last.trimmed..tail.end());
    node.spawn(async move { database.retry(|| log.delete(rows.clone())).await });
    Ok(())
}

/// It asks all replicas, but needs them only if a quorum lacks entries that are known to be confirmed.
async fn read_sealed(database: &Database, log: &Log, last: Heartbeat) -> Result<Tail> {
    let mut tail = log.read().await?;
    drop(timeout(ALL_REPLICAS_TIMEOUT, log.read_on_at_all_replicas(&mut tail)).await);
    let is_short = tail.end() < last.confirmed || tail.lacks_checkpoint();
    if is_short && database.state().await?.members.contains_key(&log.member) {
        log.read_on_at_all_replicas(&mut tail).await?;
    }
    Ok(tail)
}

/// An entry that was never confirmed may reach one fencer and not the other. The first one decides.
async fn agree_on_end(
    database: &Database,
    member: Uuid,
    tail: &Tail,
    last: Heartbeat,
) -> Result<State> {
    if tail.first < last.trimmed || tail.lacks_checkpoint() {
        return Err(unavailable(format!(
            "the log of the node {member} lacks its last checkpoint; repair Cassandra, or restore a backup"
        )));
    }
    let decide = |state: &mut State| {
        if let Ok(joined) = state.live_member(member) {
            joined.log_end = Some(tail.end());
            if tail.end() < last.confirmed {
                state.commits_lost_at = Some(database.now() * 1000);
            }
        }
        Ok(())
    };
    database.change_state(decide).await
}

async fn store_bases(database: &Database, member: Uuid, state: &State, tail: &Tail) -> Result<()> {
    let owned = state.shards.iter().filter(|(_, assignment)| assignment.owner == member);
    let bases = concurrently(
        STATEMENTS,
        owned.map(|(number, assignment)| async {
            let shard = Shard::recover(database, *number, *assignment, tail).await?;
            Ok((shard.number, shard.tenure, shard.write_base(database, member).await?))
        }),
    );
    let bases = bases.await?;
    let free = |state: &mut State| {
        if state.members.remove(&member).is_some() {
            bases
                .iter()
                .for_each(|(number, tenure, base)| state.reassign(*number, *tenure, member, *base));
        }
        Ok(())
    };
    database.change_state(free).await.map(drop)
}
