//! How the frontend reaches streams (docs/internals/streams.md).
//!
//! [`calls`] has its requests. [`owners`] finds out what has become of a stream's owner. [`checker`] deletes streams.

mod calls;
mod checker;
mod owners;

use std::collections::BTreeMap;

use base::sync::{Mutex, lock};
use tokio::sync::{Notify, Semaphore};
use uuid::Uuid;

use super::Shards;
use crate::shard::hash_slot::slot_of;

/// For callers that want no entries.
const NO_ENTRIES: u64 = u64::MAX;
/// How many readers may read their jobs from the store at a time.
const JOB_WATCHES_MAX: usize = 4;
/// Readers that wait for different streams rarely share one of this many signals.
const CREATIONS: usize = 1024;
/// How many readers may read pages from the store at a time. Each holds whole appends, however little it wants of them.
const STORE_READS_MAX: usize = 8;
const ALLOWANCES_MAX: usize = 1024;

/// The namespace, the key and the incarnation of an owner.
type OwnerKey = (Uuid, Option<String>, Uuid);

/// The handle to the streams of this node, with what their readers and writers share.
pub struct Streams {
    shards: Shards,
    creations: Vec<Notify>,
    job_watches: Semaphore,
    store_reads: Semaphore,
    /// How many streams each owner may create before they are counted again.
    allowances: Mutex<BTreeMap<OwnerKey, u64>>,
}

impl Streams {
    pub(super) fn new(shards: Shards) -> Self {
        Self {
            shards,
            creations: std::iter::repeat_with(Notify::new).take(CREATIONS).collect(),
            job_watches: Semaphore::new(JOB_WATCHES_MAX),
            store_reads: Semaphore::new(STORE_READS_MAX),
            allowances: Mutex::default(),
        }
    }

    fn allow(&self, owner: OwnerKey, creations: u64) {
        let mut allowances = lock(&self.allowances);
        if allowances.len() >= ALLOWANCES_MAX {
            allowances.clear();
        }
        allowances.extend((creations > 0).then_some((owner, creations)));
    }

    /// Whether an owner may create one more stream without a count.
    fn take_allowance(&self, owner: &OwnerKey) -> bool {
        let mut allowances = lock(&self.allowances);
        let Some(left) = allowances.get_mut(owner).filter(|left| **left > 0) else { return false };
        *left -= 1;
        true
    }

    /// Tells those who wait that the stream with this id may have been created.
    fn creation(&self, id: &str) -> &Notify {
        &self.creations[usize::from(slot_of(Uuid::nil(), id)) % CREATIONS]
    }
}
