//! When the store may last have lost commits that workers have seen (docs/reference/cluster.md#workers-after-lost-commits).

use std::sync::Arc;

use engine::values::time::Timestamp;
use peers::Peers;
use store::continuity::{REDO_LOG_LOST, RESTORED};
use store::{Membership, Store, StoreError};

/// Cheap to clone.
#[derive(Clone)]
pub struct LostCommits {
    /// The last restore, import or take-over. No node runs during these.
    before_start: Option<i64>,
    redo_log: Option<i64>,
    membership: Option<Arc<dyn Membership>>,
}

impl LostCommits {
    pub(crate) async fn open(
        store: &dyn Store,
        peers: Option<&Peers>,
        now: Timestamp,
    ) -> Result<Self, StoreError> {
        let membership = peers.map(|peers| Arc::clone(&peers.membership));
        let taken_over = membership.as_ref().and_then(|it| it.sites()?.site.taken_over_at);
        let before_start = first_seen(store, RESTORED, now).await?.max(taken_over);
        let redo_log = first_seen(store, REDO_LOG_LOST, now).await?;
        Ok(Self { before_start, redo_log, membership })
    }

    pub fn at(&self) -> Option<Timestamp> {
        let of_database = self.membership.as_ref().and_then(|it| it.commits_lost_at());
        self.before_start.max(self.redo_log).max(of_database).map(Timestamp)
    }

    /// When a server has last started on data that lacks all or a part of its redo log.
    pub fn redo_log_lost_at(&self) -> Option<Timestamp> {
        self.redo_log.map(Timestamp)
    }
}

/// When a server has first started with this note, if the store has it.
async fn first_seen(
    store: &dyn Store,
    key: &'static str,
    now: Timestamp,
) -> Result<Option<i64>, StoreError> {
    let Some(note) = store.meta_get(key).await? else { return Ok(None) };
    if let Some(time) = note.first_chunk() {
        return Ok(Some(i64::from_be_bytes(*time)));
    }
    let written = store.meta_put(vec![(key.to_owned(), Some(now.0.to_be_bytes().to_vec().into()))]);
    // A node also starts while its store cannot write.
    tokio::spawn(async move {
        if let Err(error) = written.await {
            tracing::warn!(key, %error, "the time of a possible loss of commits is not stored, so the next start takes that loss for a new one");
        }
    });
    Ok(Some(now.0))
}
