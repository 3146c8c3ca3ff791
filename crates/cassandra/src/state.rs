//! The state of the cluster: one small value that changes only by compare-and-set. No commit needs it.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::error::{Result, unavailable};
use crate::tree::{Blob, Link, PageId};

/// The version of all that this crate stores. It precedes the encoded state.
pub const FORMAT: u32 = 1;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct State {
    /// `None` until the first server has joined.
    pub name: Option<String>,
    pub members: BTreeMap<Uuid, Joined>,
    /// The shards that have ever had an owner.
    pub shards: BTreeMap<u32, Assignment>,
    pub registry: Registry,
    /// While there is one, no page is deleted.
    pub holds: BTreeMap<Uuid, Hold>,
    /// When a log was last found to be shorter than its member had confirmed, in nanoseconds since the epoch.
    pub commits_lost_at: Option<i64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Joined {
    pub name: String,
    pub contact: Bytes,
    /// Where its log ends, once its fencers have agreed on that.
    pub log_end: Option<u64>,
    /// The id of its last change of the registry. After a timeout, this shows whether the change was made.
    pub receipt: Uuid,
}

/// A shard is its base, and the updates of this tenure in the log of its owner, if that is a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Assignment {
    pub owner: Uuid,
    /// Grows with each change of the owner or the base.
    pub tenure: u32,
    pub base: Base,
}

/// A shard as it was when its tenure began.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Base {
    pub root: Option<Link>,
    pub overlay: Option<Blob>,
}

/// The tree with the registry, and with the audit entries that belong to no shard.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Registry {
    pub root: Option<Link>,
    pub revision: u64,
    /// What the last change has replaced. The next one puts this list into the tree.
    pub garbage: Vec<PageId>,
}

/// Belongs to a backup or an export.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Hold {
    /// Asks the members to pause their commits. Each id does so once, for a limited time.
    pub pause: Option<Uuid>,
}

impl State {
    /// `None` if the shard has no owner, or its owner is gone.
    pub(crate) fn owner(&self, shard: u32) -> Option<Uuid> {
        self.shards.get(&shard).map(|it| it.owner).filter(|owner| self.members.contains_key(owner))
    }

    /// # Errors
    /// The member is fenced, so it may change nothing.
    pub(crate) fn live_member(&mut self, id: Uuid) -> Result<&mut Joined> {
        let member = self.members.get_mut(&id).filter(|member| member.log_end.is_none());
        member.ok_or_else(|| unavailable("other nodes have fenced this one"))
    }

    /// Begins the next tenure of a shard, unless `last` is over already.
    pub(crate) fn reassign(&mut self, shard: u32, last: u32, owner: Uuid, base: Base) {
        let assignment = self.shards.entry(shard).or_default();
        if assignment.tenure == last {
            *assignment = Assignment { owner, tenure: last + 1, base };
        }
    }
}
