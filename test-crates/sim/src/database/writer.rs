//! The one task of a node that writes. See `postgres/writer.rs` of the store.

use std::collections::{BTreeMap, BTreeSet};

use store::{Batch, StoreError};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use super::node::Node;
use super::tables::Tables;

/// The number is an epoch or a revision, or has no meaning.
pub(super) type Reply = oneshot::Sender<Result<u64, StoreError>>;
pub(super) type Statement = Box<dyn FnOnce(&mut Tables) -> Result<u64, StoreError> + Send>;

pub(super) enum Request {
    Write(Item),
    /// With the time at which the caller asked.
    Heartbeat(Instant),
    Fence {
        member: Uuid,
        commits: u64,
    },
    HandOver {
        shards: Vec<u32>,
        to: Uuid,
    },
    Close,
}

/// A part of a group commit.
pub(super) enum Item {
    OpenEpoch {
        shard: u32,
        last: Option<u64>,
    },
    Commit(Batch),
    /// It gets the shards in which the node may write.
    InShards(Box<dyn FnOnce(BTreeSet<u32>) -> Statement + Send>),
    Other(Statement),
}

#[derive(Clone)]
struct Shard {
    epoch: u64,
    /// Why no more is written in this epoch.
    broken: Option<StoreError>,
}

pub(super) struct Writer {
    node: Node,
    /// The shards that this node has taken.
    shards: BTreeMap<u32, Shard>,
    /// The result of the last heartbeat. It also answers all who asked before this time.
    polled: (Instant, Result<(), StoreError>),
}

impl Writer {
    pub(super) async fn new(mut node: Node) -> Result<Self, StoreError> {
        let polled = (Instant::now(), Ok(()));
        node.heartbeat().await?;
        Ok(Self { node, shards: BTreeMap::new(), polled })
    }

    pub(super) async fn run(mut self, mut queue: UnboundedReceiver<(Request, Reply)>) {
        let mut next = None;
        let closer = loop {
            if self.node.heartbeat_at() <= Instant::now() {
                drop(self.heartbeat().await);
            }
            let received = match next.take() {
                Some(request) => Ok(Some(request)),
                None => timeout_at(self.node.heartbeat_at(), queue.recv()).await,
            };
            let Ok(received) = received else { continue };
            let Some((request, reply)) = received else { break None };
            let id = self.node.status.id;
            let result = match request {
                Request::Write(first) => {
                    let mut group = vec![(first, reply)];
                    next = loop {
                        match queue.try_recv() {
                            Ok((Request::Write(item), reply)) => group.push((item, reply)),
                            other => break other.ok(),
                        }
                    };
                    self.commit(group).await;
                    continue;
                }
                // Time stands still during a turn, so a caller with the same time may have asked after the heartbeat began.
                Request::Heartbeat(asked) if asked < self.polled.0 => self.polled.1.clone(),
                Request::Heartbeat(_) => self.heartbeat().await,
                Request::Fence { member, commits } => {
                    self.change(move |tables| tables.fence(member, commits)).await
                }
                Request::HandOver { shards, to } => {
                    self.shards.retain(|shard, _| !shards.contains(shard));
                    self.change(move |tables| tables.hand_over(&shards, id, to)).await
                }
                Request::Close => break Some(reply),
            };
            drop(reply.send(result.map(|()| 0)));
        };
        drop(queue);
        self.node.leave().await;
        drop(closer.map(|reply| reply.send(Ok(0))));
    }

    async fn heartbeat(&mut self) -> Result<(), StoreError> {
        let began = Instant::now();
        let result = self.node.heartbeat().await;
        self.polled = (if result.is_ok() { began } else { Instant::now() }, result.clone());
        result
    }

    /// Changes members or owners, and shows the result in the view.
    async fn change(
        &mut self,
        statement: impl FnOnce(&mut Tables) + Send + 'static,
    ) -> Result<(), StoreError> {
        self.node.commit(true, statement).await?;
        self.heartbeat().await
    }

    async fn commit(&mut self, group: Vec<(Item, Reply)>) {
        let (items, replies): (Vec<Item>, Vec<Reply>) = group.into_iter().unzip();
        let written = Vec::from_iter(items.iter().filter_map(|item| match item {
            Item::Commit(batch) => Some((batch.shard, batch.epoch)),
            _ => None,
        }));
        let results = self.transact(items).await;
        *self.node.status.batches.lock() += written.len() as u64;
        let results = results.unwrap_or_else(|error| {
            for (number, epoch) in written {
                if let Some(shard) =
                    self.shards.get_mut(&number).filter(|shard| shard.epoch == epoch)
                {
                    shard.broken = Some(error.clone());
                }
            }
            vec![Err(error); replies.len()]
        });
        for (reply, result) in replies.into_iter().zip(results) {
            drop(reply.send(result));
        }
    }

    async fn transact(
        &mut self,
        items: Vec<Item>,
    ) -> Result<Vec<Result<u64, StoreError>>, StoreError> {
        let id = self.node.status.id;
        let wanted = BTreeSet::from_iter(items.iter().filter_map(|item| match item {
            Item::OpenEpoch { shard, last: None } if !self.shards.contains_key(shard) => {
                Some(*shard)
            }
            _ => None,
        }));
        if !wanted.is_empty() {
            let taken =
                self.node.commit(true, move |tables| tables.take(id, &wanted)).await?.result;
            self.shards.extend(
                taken.into_iter().map(|(shard, epoch)| (shard, Shard { epoch, broken: None })),
            );
        }
        // New epochs only count if the commit succeeds.
        let mut opened = BTreeMap::new();
        let parts = Vec::from_iter(items.into_iter().map(|item| self.admit(item, &mut opened)));
        let writes = parts.iter().any(Result::is_ok);
        let run = move |tables: &mut Tables| parts.into_iter().map(|part| part?(tables)).collect();
        let results = self.node.commit(writes, run).await?.result;
        self.shards.extend(opened);
        Ok(results)
    }

    fn admit(
        &self,
        item: Item,
        opened: &mut BTreeMap<u32, Shard>,
    ) -> Result<Statement, StoreError> {
        let id = self.node.status.id;
        let in_epoch = |shard: u32, epoch: Option<u64>| {
            let found = opened.get(&shard).or(self.shards.get(&shard));
            let current = found.map_or(0, |found| found.epoch);
            let fenced = StoreError::Fenced { shard, epoch: epoch.unwrap_or(0), current };
            found.filter(|_| epoch.is_none_or(|epoch| epoch == current)).cloned().ok_or(fenced)
        };
        match item {
            Item::OpenEpoch { shard, last } => {
                let epoch = in_epoch(shard, last)?.epoch + 1;
                opened.insert(shard, Shard { epoch, broken: None });
                Ok(Box::new(move |tables| {
                    tables.set_epoch(shard, epoch);
                    Ok(epoch)
                }))
            }
            Item::Commit(batch) => match in_epoch(batch.shard, Some(batch.epoch))?.broken {
                Some(error) => Err(error),
                None => Ok(Box::new(move |tables| tables.commit(id, batch).map(|()| 0))),
            },
            Item::InShards(statement) => {
                let is_open =
                    |shard: &u32| in_epoch(*shard, None).is_ok_and(|it| it.broken.is_none());
                Ok(statement(self.shards.keys().copied().filter(is_open).collect()))
            }
            Item::Other(statement) => Ok(statement),
        }
    }
}
