//! What a node shows to others than its writer.

mod standing;

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::Instant;
use uuid::Uuid;

pub(super) use self::standing::{NO_ADDRESS, Standing};
use super::primary::Primary;
use crate::BoxFuture;
use crate::lease::Lease;
use crate::membership::View;
use crate::site::Wait;
use crate::sync::lock;

/// Why a store can never write again. What the server has in memory is wrong then, so it must start again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Ended {
    #[error(
        "other nodes have taken its place, or the database has lost commits: it was restored from a backup, or a standby without them was promoted"
    )]
    Fenced,
    #[error(
        "the database has lost about {0} commits that it had acknowledged; a standby without them may have been promoted"
    )]
    LostCommits(u64),
}

/// As [`Ended`], with the causes that only a cluster with sites has.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Stopped {
    #[error(transparent)]
    Ended(Ended),
    #[error(transparent)]
    Site(Wait),
}

/// What a node says about itself when it joins.
#[derive(Debug, Clone, Default)]
pub struct Joining {
    /// The name of its cluster. A schema keeps the first one, and refuses all others. `None` accepts any, for tools.
    pub cluster: Option<String>,
    /// See [`Member::name`](crate::Member::name).
    pub name: String,
    /// See [`Member::contact`](crate::Member::contact).
    pub contact: Bytes,
}

pub(super) struct Status {
    pub(super) id: Uuid,
    lease: Mutex<Lease>,
    pub(super) view: watch::Sender<Arc<View>>,
    pub(super) stopped: watch::Sender<Option<Stopped>>,
    /// Of the connections for reading. It grows when the node connects again.
    pub(super) generation: Arc<AtomicU64>,
    /// The greatest revision of the registry that the node has read.
    pub(super) revision: AtomicU64,
    /// See [`Membership::commits_lost_at`](crate::Membership::commits_lost_at). 0 means never.
    pub(super) commits_lost_at: AtomicI64,
    pub(super) primary: Arc<Primary>,
    /// The [`Primary::changes`] of the writer's connection.
    pub(super) changes: AtomicU64,
    pub(super) standing: Standing,
}

impl Status {
    /// For a node that begins to join.
    pub(super) fn new(primary: Arc<Primary>, standing: Standing) -> Self {
        Self {
            id: Uuid::new_v4(),
            lease: Mutex::new(Lease::new(Instant::now())),
            view: watch::Sender::default(),
            stopped: watch::Sender::new(None),
            generation: Arc::default(),
            revision: AtomicU64::default(),
            commits_lost_at: AtomicI64::default(),
            changes: AtomicU64::new(primary.changes()),
            primary,
            standing,
        }
    }

    pub(super) fn lease(&self) -> MutexGuard<'_, Lease> {
        lock(&self.lease)
    }

    /// A lease from a primary that was replaced says nothing about the new one.
    pub(super) fn holds_lease(&self) -> bool {
        let holds = self.lease().holds(Instant::now());
        let is_on_primary = self.changes.load(Ordering::SeqCst) == self.primary.changes();
        holds && is_on_primary && self.stopped.borrow().is_none()
    }

    /// The first cause counts.
    pub(super) fn stop(&self, cause: Stopped) {
        set_once(&self.stopped, cause);
    }

    pub(super) fn check(&self) -> Result<(), Stopped> {
        self.stopped.borrow().clone().map_or(Ok(()), Err)
    }
}

fn set_once<T>(sender: &watch::Sender<Option<T>>, value: T) {
    sender.send_if_modified(|first| first.is_none() && first.replace(value).is_none());
}

/// Waits for the value. It waits for ever if the sender is dropped before.
pub(super) fn once_set<T: Clone + Send + Sync + 'static>(
    sender: &watch::Sender<Option<T>>,
) -> BoxFuture<T> {
    let mut receiver = sender.subscribe();
    Box::pin(async move {
        let value = receiver.wait_for(Option::is_some).await.ok().and_then(|value| value.clone());
        match value {
            Some(value) => value,
            None => std::future::pending().await,
        }
    })
}
