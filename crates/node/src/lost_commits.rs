//! When the store may last have lost commits that workers have seen (docs/operate/failover.md#workers).

use std::sync::Arc;

use engine::values::time::Timestamp;
use peers::Peers;
use store::lineage::RESTORED;
use store::{Membership, Store, StoreError};

/// Cheap to clone.
#[derive(Clone)]
pub struct LostCommits {
    /// The last restore, import or take-over. No node runs during these.
    before_start: Option<i64>,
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
        Ok(Self { before_start: restored_at(store, now).await?.max(taken_over), membership })
    }

    pub fn at(&self) -> Option<Timestamp> {
        let of_database = self.membership.as_ref().and_then(|it| it.commits_lost_at());
        self.before_start.max(of_database).map(Timestamp)
    }
}

/// When a server has first started on this store, if it is a copy.
async fn restored_at(store: &dyn Store, now: Timestamp) -> Result<Option<i64>, StoreError> {
    let Some(note) = store.meta_get(RESTORED).await? else { return Ok(None) };
    if let Some(time) = note.first_chunk() {
        return Ok(Some(i64::from_be_bytes(*time)));
    }
    // If this fails, the next start counts as the first.
    drop(store.meta_put(vec![(RESTORED.to_owned(), Some(now.0.to_be_bytes().to_vec().into()))]));
    Ok(Some(now.0))
}
