//! A shard in memory, and its way from one owner to the next.

use uuid::Uuid;

use crate::codec::{decode, digest_of, encode};
use crate::database::Database;
use crate::error::Result;
use crate::layout::keys;
use crate::log::{Checkpoint, Tail, Update};
use crate::state::{Assignment, Base};
use crate::tree::{Blob, Entry, Series, Snapshot};

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Shard {
    pub number: u32,
    pub tenure: u32,
    pub tree: Snapshot,
    /// The overlay of its base, until a checkpoint has replaced that.
    pub base_overlay: Option<Blob>,
}

impl Shard {
    /// The shard as it was when a tenure began.
    pub(crate) async fn load(
        database: &Database,
        number: u32,
        assignment: Assignment,
    ) -> Result<Self> {
        let Assignment { tenure, base, .. } = assignment;
        let changes = match base.overlay {
            Some(blob) => decode(&database.pages.blob(blob).await?)?,
            None => Vec::new(),
        };
        let tree = Snapshot::new(&database.pages, base.root, changes);
        Ok(Self { number, tenure, tree, base_overlay: base.overlay })
    }

    /// The shard at the end of its owner's log.
    pub(crate) async fn recover(
        database: &Database,
        number: u32,
        mut assignment: Assignment,
        tail: &Tail,
    ) -> Result<Self> {
        let updates = Vec::from_iter(
            tail.updates().filter(|it| (it.shard, it.tenure) == (number, assignment.tenure)),
        );
        // After a checkpoint, the base may be deleted.
        if updates.iter().any(|update| update.ends_checkpoint()) {
            assignment.base = Base::default();
        }
        let mut shard = Self::load(database, number, assignment).await?;
        updates.into_iter().for_each(|update| shard.apply(update.clone()));
        Ok(shard)
    }

    pub(crate) fn update(&self, changes: Vec<Entry>) -> Update {
        Update { shard: self.number, tenure: self.tenure, checkpoint: None, changes }
    }

    pub(crate) fn apply(&mut self, update: Update) {
        let of_update = (update.shard, update.tenure);
        assert_eq!(of_update, (self.number, self.tenure), "an update is for another tenure");
        match update.checkpoint {
            Some(Checkpoint::Begin) => self.tree.freeze(),
            Some(Checkpoint::End(root)) => {
                self.tree.replace_root(root);
                self.base_overlay = None;
            }
            None => {}
        }
        self.tree.apply(update.changes);
    }

    /// The overlay that the next tenure begins with.
    pub(crate) fn next_overlay(&self) -> Vec<Entry> {
        let mut tree = self.tree.clone();
        tree.apply(Vec::from_iter(self.base_overlay.and_then(|blob| keys::garbage(&blob.pages()))));
        tree.changes()
    }

    /// Writes the base of the next tenure, which is much faster than a checkpoint. The ids of its pages follow from its content,
    /// so two fencers write the same ones.
    pub(crate) async fn write_base(&self, database: &Database, owner: Uuid) -> Result<Base> {
        let (root, changes) = (self.tree.root, self.next_overlay());
        if changes.is_empty() {
            return Ok(Base { root, overlay: None });
        }
        let bytes = encode(&changes);
        let series = Uuid::from_bytes(digest_of(&(owner, self.number, self.tenure, &bytes)));
        let overlay = Series::new(&database.pages, series).write_blob(&bytes).await?;
        Ok(Base { root, overlay: Some(overlay) })
    }
}
