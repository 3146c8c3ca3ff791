//! What the shards and the task for [`expiry`](super::expiry) tell each other.

use std::sync::Arc;

use base::hash::{HashMap, HashSet};
use base::sync::{Mutex, lock};
use engine::Namespace;
use engine::values::time::Timestamp;
use store::expiry::Expired;
use tokio::sync::Notify;
use uuid::Uuid;

use super::answer::AnswerTo;
use super::cell::CommitId;

/// A run whose retention is over.
pub(super) struct Due {
    pub(super) run: Expired,
    /// As it was when the run was read.
    pub(super) namespace: Arc<Namespace>,
}

/// The runs of one shard that are deleted together.
pub(super) struct Group {
    pub(super) runs: Vec<Due>,
    /// The shard has begun to load those of `runs`.
    pub(super) is_loading: bool,
    pub(super) again: Vec<Due>,
    /// The last commit with one of the deletions.
    pub(super) commit: CommitId,
    /// Gets the runs that must be read again.
    pub(super) answer: AnswerTo<Vec<Due>>,
}

impl Group {
    pub(super) fn new(runs: Vec<Due>, answer: AnswerTo<Vec<Due>>) -> Self {
        Self { runs, is_loading: false, again: Vec::new(), commit: 0, answer }
    }
}

/// How shards reach the task.
#[derive(Clone, Default)]
pub(super) struct Expiry(Arc<Shared>);

#[derive(Default)]
struct Shared {
    news: Mutex<News>,
    has_news: Notify,
}

#[derive(Default)]
pub(super) struct News {
    /// For each namespace, the earliest close time of the closed runs that were written since the last round began.
    pub(super) closed: HashMap<Uuid, Timestamp>,
    /// How often closed runs were written since the last round or group began.
    count: usize,
    /// The shards that have opened an epoch since the last round began.
    pub(super) opened: HashSet<u32>,
    /// During a round: the closed runs that have left memory after a change. What the round has read of them may be out of date.
    changed: Option<HashSet<Uuid>>,
}

impl Expiry {
    /// A write of a closed run is durable.
    pub(super) fn closed(&self, namespace: Uuid, close_time: Timestamp) {
        let news = &mut *lock(&self.0.news);
        if news.closed.is_empty() {
            self.look_again();
        }
        let earliest = news.closed.entry(namespace).or_insert(close_time);
        *earliest = close_time.min(*earliest);
        news.count += 1;
    }

    /// A shard has opened an epoch. Others may have written its runs, or its own commits may have failed.
    pub(super) fn shard_opened(&self, shard: u32) {
        lock(&self.0.news).opened.insert(shard);
        self.look_again();
    }

    /// A closed run leaves memory, and has changed while it was there.
    pub(super) fn left_changed(&self, run_id: Uuid) {
        if let Some(changed) = &mut lock(&self.0.news).changed {
            changed.insert(run_id);
        }
    }

    /// Whether a run that is not in memory still is as this round has read it.
    pub(super) fn is_unchanged(&self, shard: u32, run_id: Uuid) -> bool {
        let news = lock(&self.0.news);
        !news.opened.contains(&shard)
            && news.changed.as_ref().is_some_and(|changed| !changed.contains(&run_id))
    }

    pub(super) fn look_again(&self) {
        self.0.has_news.notify_one();
    }

    /// For the task: waits until there may be news.
    pub(super) async fn changed(&self) {
        self.0.has_news.notified().await;
    }

    /// For the task: takes the news, and begins to note which runs change.
    pub(super) fn begin_round(&self) -> News {
        let fresh = News { changed: Some(HashSet::default()), ..News::default() };
        std::mem::replace(&mut *lock(&self.0.news), fresh)
    }

    /// For the task: how often closed runs were written since the round or the last group began.
    pub(super) fn begin_group(&self) -> usize {
        std::mem::take(&mut lock(&self.0.news).count)
    }

    pub(super) fn end_round(&self) {
        lock(&self.0.news).changed = None;
    }
}
