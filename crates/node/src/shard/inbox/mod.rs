//! The inboxes of the shards that serve here. [`call`] and [`expired`] have what goes into them.

pub(super) mod call;
pub(super) mod expired;

use std::ops::Range;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use tokio::sync::mpsc;

use self::call::{Call, InboxEntry, Target, WakeUp};
use super::hash_slot::{SHARD_COUNT, shard_of, slots_of};

/// The inbox of each shard that serves here.
#[derive(Clone)]
pub(super) struct Inboxes(Arc<[ArcSwapOption<Inbox>]>);

pub(super) type Inbox = mpsc::UnboundedSender<InboxEntry>;

impl Inboxes {
    pub(super) fn new() -> Self {
        Self((0..SHARD_COUNT).map(|_| ArcSwapOption::empty()).collect())
    }

    /// Puts a call into the inbox of its execution's shard. Gives the call back if the shard does not serve here.
    #[must_use]
    pub(super) fn send(&self, target: Target, call: Call) -> Option<Call> {
        match self.put(shard_of(target.slot), InboxEntry::To(target, call)) {
            Some(InboxEntry::To(_, call)) => Some(call),
            _ => None,
        }
    }

    /// Asks a shard to load a run. If the shard does not serve here, it finds the run in the store's index when it opens.
    pub(super) fn wake(&self, wake_up: WakeUp) {
        self.tell(shard_of(wake_up.key.slot), InboxEntry::WakeUp(wake_up));
    }

    /// The entry is dropped if the shard does not serve here.
    pub(super) fn tell(&self, shard: u32, entry: InboxEntry) {
        drop(self.put(shard, entry));
    }

    /// Gives the entry back if its shard does not serve.
    fn put(&self, shard: u32, entry: InboxEntry) -> Option<InboxEntry> {
        let inbox = self.0.get(shard as usize).map(ArcSwapOption::load);
        match inbox.as_deref() {
            Some(Some(inbox)) => inbox.send(entry).err().map(|error| error.0),
            _ => Some(entry),
        }
    }

    /// Opens or closes a shard's inbox. Returns the one before.
    pub(super) fn set(&self, shard: u32, inbox: Option<Inbox>) -> Option<Arc<Inbox>> {
        self.0.get(shard as usize)?.swap(inbox.map(Arc::new))
    }

    pub(super) fn serves(&self, shard: u32) -> bool {
        let inbox = self.0.get(shard as usize).map(ArcSwapOption::load);
        inbox.as_deref().is_some_and(|inbox| inbox.as_ref().is_some_and(|inbox| !inbox.is_closed()))
    }

    /// The slots of the wanted shards among those that serve, in ascending ranges.
    pub(super) fn slots(&self, is_wanted: impl Fn(u32) -> bool) -> Vec<Range<u16>> {
        let shards = (0..SHARD_COUNT).filter(|shard| self.serves(*shard) && is_wanted(*shard));
        let mut ranges: Vec<Range<u16>> = Vec::new();
        for slots in shards.map(slots_of) {
            match ranges.last_mut() {
                Some(last) if last.end == slots.start => last.end = slots.end,
                _ => ranges.push(slots),
            }
        }
        ranges
    }

    /// The shards that serve, and some that have just ended.
    pub(super) fn all(&self) -> impl Iterator<Item = (u32, Arc<Inbox>)> + '_ {
        (0..).zip(self.0.iter()).filter_map(|(shard, inbox)| Some((shard, inbox.load_full()?)))
    }
}
