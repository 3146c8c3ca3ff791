//! Has a request answered by the owners of its shards, because only they have the overlays.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store::StoreError;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::codec::{decode, encode};
use crate::concurrency::{STATEMENTS, concurrently};
use crate::database::RETRY_AFTER;
use crate::error::{Result, cause_of, unavailable};
use crate::layout::{SHARD_COUNT, shard_of};
use crate::membership::moves;
use crate::node::Node;
use crate::shard::Shard;

/// How long a request waits for an owner. The takeover of a dead one's shards is faster.
const OWNER_TIMEOUT: Duration = Duration::from_secs(8);

/// The type of a request. A new one goes to the end.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Kind {
    Current,
    Load,
    Records,
    OwnedRows,
    Wakes,
    Closed,
    List,
    Count,
    AuditList,
    AuditTrim,
    Usage,
    Bytes,
    Check,
}

pub(crate) trait Request: Serialize + DeserializeOwned + Send + Sync + 'static {
    const KIND: Kind;
    type Answer: Serialize + DeserializeOwned + Send + 'static;

    /// Answers for at least one shard.
    fn run(
        &self,
        node: &Arc<Node>,
        shards: &[Shard],
    ) -> impl Future<Output = Result<Self::Answer>> + Send;
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Failure {
    /// The shards have moved, or their owner cannot answer for them now.
    NoOwner(String),
    InvalidFilter(String),
    Unavailable(String),
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::InvalidFilter { cause } => Self::InvalidFilter(cause.to_string()),
            other => Self::Unavailable(cause_of(&other)),
        }
    }
}

impl Failure {
    pub(crate) fn no_owner(error: StoreError) -> Self {
        Self::NoOwner(cause_of(&error))
    }

    fn moved(shard: u32) -> Self {
        Self::NoOwner(format!("the shard {shard} is moving to another node"))
    }
}

pub(crate) async fn ask_owner<R: Request>(
    node: Arc<Node>,
    slot: u16,
    request: R,
) -> Result<R::Answer> {
    let answer = ask(&node, vec![shard_of(slot)], &request).await?.pop();
    answer.ok_or_else(|| unavailable("no owner has answered"))
}

pub(crate) async fn ask_all<R: Request>(node: &Arc<Node>, request: &R) -> Result<Vec<R::Answer>> {
    ask(node, (0..SHARD_COUNT).collect(), request).await
}

/// Each shard is in exactly one answer, with all that was acknowledged before the call.
pub(crate) async fn ask<R: Request>(
    node: &Arc<Node>,
    mut shards: Vec<u32>,
    request: &R,
) -> Result<Vec<R::Answer>> {
    let (began, mut answers) = (Instant::now(), Vec::new());
    loop {
        let groups = by_owner(node, std::mem::take(&mut shards));
        let outcomes = join_all(Vec::from_iter(
            groups.iter().map(|(owner, numbers)| ask_one(node, *owner, numbers, request)),
        ))
        .await;
        for (numbers, outcome) in groups.into_values().zip(outcomes) {
            match outcome {
                Ok(answer) => answers.push(answer),
                Err(Failure::NoOwner(_)) if began.elapsed() < OWNER_TIMEOUT => {
                    shards.extend(numbers)
                }
                Err(Failure::NoOwner(cause) | Failure::Unavailable(cause)) => {
                    return Err(unavailable(cause));
                }
                Err(Failure::InvalidFilter(cause)) => {
                    return Err(StoreError::InvalidFilter { cause: cause.into() });
                }
            }
        }
        if shards.is_empty() {
            return Ok(answers);
        }
        sleep(began.elapsed().min(RETRY_AFTER)).await;
        node.heartbeat().await?;
    }
}

fn by_owner(node: &Node, shards: Vec<u32>) -> BTreeMap<Option<Uuid>, Vec<u32>> {
    let view = Arc::clone(&node.view.borrow());
    let mut groups = BTreeMap::<_, Vec<u32>>::new();
    for number in shards {
        let owner = node.shard(number).map(|_| node.id).or_else(|| Some(view.owner(number)?.id));
        groups.entry(owner).or_default().push(number);
    }
    groups
}

async fn ask_one<R: Request>(
    node: &Arc<Node>,
    owner: Option<Uuid>,
    numbers: &[u32],
    request: &R,
) -> Result<R::Answer, Failure> {
    let shards = match owner {
        Some(owner) if owner != node.id => {
            let answer = ask_peer(node, owner, encode(&(R::KIND, numbers, request))).await;
            return decode(&answer.map_err(Failure::no_owner)?)?;
        }
        Some(_) => own_shards(node, numbers).await?,
        None => free_shards(node, numbers).await?,
    };
    Ok(request.run(node, &shards).await?)
}

async fn ask_peer(node: &Node, owner: Uuid, request: Bytes) -> Result<Bytes> {
    let member = node.view.borrow().member(owner).cloned();
    let (ask, member) =
        node.ask_peer.get().zip(member).ok_or_else(|| unavailable("another node has the shard"))?;
    ask(member, request).await
}

/// The encoded answer to a peer's request of this type.
pub(crate) async fn answer<R: Request>(node: Arc<Node>, request: Bytes) -> Result<Bytes> {
    let (_, numbers, request): (Kind, Vec<u32>, R) = decode(&request)?;
    let answer = match own_shards(&node, &numbers).await {
        Ok(shards) => request.run(&node, &shards).await.map_err(Failure::from),
        Err(failure) => Err(failure),
    };
    Ok(encode(&answer))
}

/// If the lease holds afterwards, no other node has written to them before.
async fn own_shards(node: &Arc<Node>, numbers: &[u32]) -> Result<Vec<Shard>, Failure> {
    let mut shards = Vec::new();
    for number in numbers.iter().copied() {
        if node.shard(number).is_none() {
            node.database
                .in_time(Box::pin(moves::acquire(node, number)))
                .await
                .map_err(Failure::no_owner)?;
        }
        shards.push(node.shard(number).ok_or_else(|| Failure::moved(number))?);
    }
    if !node.holds_lease() {
        node.heartbeat().await.map_err(Failure::no_owner)?;
    }
    Ok(shards)
}

/// A shard without an owner is its base, which any node can read.
async fn free_shards(node: &Node, numbers: &[u32]) -> Result<Vec<Shard>, Failure> {
    let state = node.database.state().await?;
    if let Some(taken) = numbers.iter().find(|number| state.owner(**number).is_some()) {
        return Err(Failure::moved(*taken));
    }
    let load = |number: u32| {
        Shard::load(&node.database, number, state.shards.get(&number).copied().unwrap_or_default())
    };
    Ok(concurrently(STATEMENTS, numbers.iter().copied().map(load)).await?)
}
