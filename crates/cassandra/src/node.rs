//! What the tasks of one member share.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, OnceLock};

use futures_util::FutureExt as _;
use store::backend::{Reply, reply};
use store::distributed::AskPeer;
use store::{Lease, Stats, StoreError, StoreFuture, View};
use tokio::runtime::Handle;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use uuid::Uuid;

use crate::database::Database;
use crate::error::{Result, unavailable};
use crate::log::{Log, Update};
use crate::queues::{Queues, RegistryChange, Upkeep, Work};
use crate::shard::Shard;
use crate::sync::lock;

/// A node that has ended runs no task, and never works again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Closed,
    Fenced,
}

/// How far the log and the checkpoints are.
#[derive(Debug, Clone, Default)]
pub(crate) struct Progress {
    /// The position of the next entry. All before it are confirmed.
    pub confirmed: u64,
    pub trimmed: u64,
    /// What the log has got since the last checkpoint began.
    pub new_rows: u64,
    pub new_bytes: usize,
    /// What it had got before, until a checkpoint trims that.
    pub old_bytes: usize,
    /// Whether a shard has changed since the last checkpoint began, apart from its garbage.
    pub is_dirty: bool,
    pub checkpoints: u64,
    pub failed_checkpoints: u64,
    /// Why the last checkpoint has failed.
    pub failure: Option<StoreError>,
}

/// What the last heartbeat has found, apart from the view.
#[derive(Default)]
pub(crate) struct Findings {
    pub commits_lost_at: Option<i64>,
    /// The holds whose leases are over.
    pub dead_holds: Vec<Uuid>,
    /// Until when commits pause for a backup.
    pub paused_until: Option<Instant>,
}

#[derive(Default)]
pub(crate) struct Moving {
    /// Some shards have left the memory, and have no new bases yet. So only the whole log has their commits.
    pub is_releasing: bool,
}

pub(crate) struct Node {
    pub id: Uuid,
    pub database: Arc<Database>,
    pub log: Log,
    pub queues: Queues,
    /// The shards that it owns and has loaded, with all confirmed entries. Only the writer changes or removes one.
    pub shards: Mutex<BTreeMap<u32, Shard>>,
    /// See [`Self::lock_moves`].
    moving: tokio::sync::Mutex<Moving>,
    /// The shards that the next holder of `moving` takes, all in one change of the state.
    pub wanted: Mutex<BTreeSet<u32>>,
    /// The members that it is fencing.
    pub fencing: Mutex<BTreeSet<Uuid>>,
    /// Members that it could not fence. The next view extends their leases, so that other members get their turn.
    pub postponed: Mutex<BTreeSet<Uuid>>,
    pub lease: Mutex<Lease>,
    pub view: watch::Sender<Arc<View>>,
    pub findings: Mutex<Findings>,
    pub progress: Mutex<Progress>,
    pub checkpoint_due: Notify,
    pub stats: Mutex<Stats>,
    /// The last and the greatest time that it has given to an audit entry.
    pub audit_times: Mutex<(i64, i64)>,
    pub ask_peer: OnceLock<AskPeer>,
    pub end: watch::Sender<Option<End>>,
    pub runtime: Handle,
}

impl Node {
    pub(crate) fn new(id: Uuid, database: Arc<Database>, queues: Queues) -> Arc<Self> {
        Arc::new(Self {
            id,
            log: database.log(id),
            database,
            queues,
            shards: Mutex::default(),
            moving: tokio::sync::Mutex::default(),
            wanted: Mutex::default(),
            fencing: Mutex::default(),
            postponed: Mutex::default(),
            lease: Mutex::new(Lease::new(Instant::now())),
            view: watch::Sender::default(),
            findings: Mutex::default(),
            progress: Mutex::default(),
            checkpoint_due: Notify::new(),
            stats: Mutex::default(),
            audit_times: Mutex::default(),
            ask_peer: OnceLock::new(),
            end: watch::Sender::default(),
            runtime: Handle::current(),
        })
    }

    /// Only the first call has an effect. Returns the error for callers.
    pub(crate) fn end_as(&self, end: End) -> StoreError {
        self.end.send_modify(|ended| *ended = ended.or(Some(end)));
        self.end_error()
    }

    /// Never [`StoreError::Fenced`], which would say that a batch was not written.
    fn end_error(&self) -> StoreError {
        match *self.end.borrow() {
            Some(End::Closed) => StoreError::Closed,
            Some(End::Fenced) => unavailable("other nodes have fenced this one"),
            None => unavailable("a task of the store has ended"),
        }
    }

    fn spawn_until_end(&self, task: store::BoxFuture<()>) {
        let mut end = self.end.subscribe();
        self.runtime.spawn(async move {
            tokio::select! {
                biased;
                _ = end.wait_for(Option::is_some) => {}
                () = task => {}
            }
        });
    }

    /// Runs a task until the node ends. Its panic ends the node, so that others take the shards.
    pub(crate) fn spawn(self: &Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        let node = Arc::clone(self);
        self.spawn_until_end(Box::pin(async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                node.end_as(End::Fenced);
            }
        }));
    }

    fn reply<T: Send + 'static>(self: &Arc<Self>) -> (Reply<T>, StoreFuture<T>) {
        let (node, (reply, answer)) = (Arc::clone(self), reply());
        let explained =
            move |error| if error == StoreError::Closed { node.end_error() } else { error };
        (reply, Box::pin(answer.map(|answer| answer.map_err(explained))))
    }

    /// Runs work on the node's runtime, so that the caller needs none. Dropping the future cancels it.
    pub(crate) fn call<T, F>(self: &Arc<Self>, work: impl FnOnce(Arc<Self>) -> F) -> StoreFuture<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T>> + Send + 'static,
    {
        let ((mut reply, answer), work) = (self.reply(), Box::pin(work(Arc::clone(self))));
        self.spawn_until_end(Box::pin(async move {
            tokio::select! {
                biased;
                result = work => drop(reply.send(result)),
                () = reply.closed() => {}
            }
        }));
        answer
    }

    /// Runs work that must not stop half-way. It goes on when the caller has timed out or gone.
    pub(crate) fn complete<F>(
        self: &Arc<Self>,
        work: impl FnOnce(Arc<Self>) -> F,
    ) -> StoreFuture<()>
    where
        F: Future<Output = Result<()>> + Send + 'static,
    {
        let ((reply, answer), work) = (self.reply(), Box::pin(work(Arc::clone(self))));
        self.spawn(work.map(|result| drop(reply.send(result))));
        self.call(|node| async move { node.database.in_time(answer).await })
    }

    fn ask<M, T: Send + 'static>(
        self: &Arc<Self>,
        queue: &UnboundedSender<M>,
        message: impl FnOnce(Reply<T>) -> M,
    ) -> StoreFuture<T> {
        let (reply, answer) = self.reply();
        if self.end.borrow().is_none() {
            drop(queue.send(message(reply)));
        }
        answer
    }

    pub(crate) fn submit(self: &Arc<Self>, work: Work) -> StoreFuture<u64> {
        lock(&self.stats).queued += 1;
        self.ask(&self.queues.work, |reply| (work, reply))
    }

    pub(crate) fn upkeep<T: Send + 'static>(
        self: &Arc<Self>,
        message: impl FnOnce(Reply<T>) -> Upkeep,
    ) -> StoreFuture<T> {
        self.ask(&self.queues.upkeep, message)
    }

    pub(crate) async fn commit_updates(self: &Arc<Self>, updates: Vec<Update>) -> Result<()> {
        if !updates.is_empty() {
            self.upkeep(|reply| Upkeep::Commit(updates, reply)).await?;
        }
        Ok(())
    }

    pub(crate) fn change_registry(self: &Arc<Self>, change: RegistryChange) -> StoreFuture<u64> {
        let answer = self.ask(&self.queues.registry, |reply| (change, reply));
        self.call(|node| async move { node.database.in_time(answer).await })
    }

    pub(crate) fn heartbeat(self: &Arc<Self>) -> StoreFuture<()> {
        self.ask(&self.queues.heartbeats, |reply| reply)
    }

    /// Held while shards come or go.
    ///
    /// # Errors
    /// A release was interrupted. From then on, the node must neither trim its log nor load a base.
    pub(crate) async fn lock_moves(&self) -> Result<tokio::sync::MutexGuard<'_, Moving>> {
        let moving = self.moving.lock().await;
        if moving.is_releasing {
            Err(unavailable("a hand-over was interrupted"))
        } else {
            Ok(moving)
        }
    }

    pub(crate) fn is_moving(&self) -> bool {
        self.moving.try_lock().is_err()
    }

    pub(crate) fn holds_lease(&self) -> bool {
        self.end.borrow().is_none() && lock(&self.lease).holds(Instant::now())
    }

    pub(crate) fn shard(&self, number: u32) -> Option<Shard> {
        lock(&self.shards).get(&number).cloned()
    }

    pub(crate) fn all_shards(&self) -> Vec<Shard> {
        lock(&self.shards).values().cloned().collect()
    }

    pub(crate) fn overlay_memory(&self) -> usize {
        lock(&self.shards).values().map(|shard| shard.tree.overlay_memory()).sum()
    }

    /// What a successor would have to read and keep in memory.
    pub(crate) fn backlog_bytes(&self) -> usize {
        let Progress { old_bytes, new_bytes, .. } = *lock(&self.progress);
        self.overlay_memory().max(old_bytes + new_bytes)
    }

    pub(crate) fn is_checkpoint_due(&self) -> bool {
        let (tuning, memory) = (&self.database.tuning, self.overlay_memory());
        let progress = lock(&self.progress);
        progress.new_rows >= tuning.checkpoint_rows
            || progress.new_bytes.max(memory) >= tuning.checkpoint_bytes
    }
}
