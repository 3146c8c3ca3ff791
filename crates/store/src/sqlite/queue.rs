//! The writer's queue, and how much of it goes into one transaction.

use std::sync::mpsc::Receiver;
use std::thread::JoinHandle;
use std::time::Duration;

use super::reader::Job;
use crate::group::load::Load;
use crate::item::{Item, Reply, batches, has_room};

/// A group with this many items shows that the load is high.
const LARGE: usize = 24;
/// How long a small group waits for more items then.
const WAIT: Duration = Duration::from_micros(700);
/// How often a group waits for more deletions.
const DELETION_WAITS_MAX: u32 = 4;

/// A request to the writer.
pub(super) enum Request {
    Write(Item),
    /// Limits the size of the file to this many bytes. `None`: only the disk limits it.
    SizeMax {
        bytes: Option<u64>,
        reply: Reply<()>,
    },
    /// Applies the redo log, because a read needs it.
    Apply(Reply<()>),
    /// Runs a read that needs the redo log, which cannot be applied.
    Preview(Job),
    /// Closes the database, after these threads have ended and closed their connections.
    Close {
        readers: Vec<JoinHandle<()>>,
        reply: Reply<()>,
    },
}

pub(super) enum ApplierRequest {
    /// There may be a backlog, or the rest of a checkpoint.
    Check,
    Stop,
}

/// Decides how much goes into one transaction. Under load, a small group waits for more.
///
/// Runs that expire together share their pages, but belong to all shards. So a group also waits while deletions keep arriving.
#[derive(Default)]
pub(super) struct Gatherer {
    load: Load<LARGE>,
}

impl Gatherer {
    /// Whether a group waits now. It has done so `waits` times, the last time with `seen` items.
    fn expects_more(&self, group: &[Item], seen: usize, waits: u32) -> bool {
        let mut new_writes = batches(&group[seen..]).flat_map(|batch| &batch.writes);
        waits == 0 && self.load.expects_more_than(group.len())
            || waits < DELETION_WAITS_MAX && new_writes.any(|write| write.delete)
    }

    /// Everything that waits together with `first`, up to the next other request, which comes after the group. `wait` lets
    /// time pass.
    pub(super) fn gather(
        &mut self,
        first: Item,
        queue: &Receiver<Request>,
        mut wait: impl FnMut(Duration),
    ) -> (Vec<Item>, Option<Request>) {
        if first.is_alone() {
            return (vec![first], None);
        }
        let (mut waits, mut seen) = (0, 0);
        let mut bytes = first.bytes();
        let mut group = vec![first];
        while has_room(group.len(), bytes) {
            match queue.try_recv() {
                Ok(Request::Write(item)) if !item.is_alone() => {
                    bytes += item.bytes();
                    group.push(item);
                }
                Ok(other) => return (group, Some(other)),
                Err(_) if self.expects_more(&group, seen, waits) => {
                    (waits, seen) = (waits + 1, group.len());
                    wait(WAIT);
                }
                Err(_) => break,
            }
        }
        self.load.note_group(group.len());
        (group, None)
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::group::load::BUSY_FOR;
    use crate::model::{Batch, ExecutionKey, Write};

    #[test]
    fn only_small_groups_wait_and_only_under_load() {
        let (sender, queue) = std::sync::mpsc::channel();
        let item = || Item::Probe { reply: crate::item::reply().0 };
        let mut gatherer = Gatherer::default();
        // One more item arrives while a group waits.
        let mut waits = |count: usize| {
            (1..count).for_each(|_| sender.send(Request::Write(item())).unwrap());
            gatherer
                .gather(item(), &queue, |_| sender.send(Request::Write(item())).unwrap())
                .0
                .len()
                > count
        };
        assert_eq!([1, LARGE - 1, 1, LARGE, LARGE].map(&mut waits), [false; 5]);
        assert!((0..BUSY_FOR).all(|_| waits(1)));
        assert!(!waits(1));
    }

    #[test]
    fn a_group_waits_while_deletions_arrive_but_not_for_ever() {
        let deletion = || {
            let (namespace, run_id) = (Uuid::nil(), Uuid::nil());
            let key = ExecutionKey { slot: 0, namespace, kind: 0, id: "id".into(), run_id };
            let writes = vec![Write { delete: true, ..Write::new(key) }];
            let batch = Batch { shard: 0, epoch: 1, writes, audit: Vec::new() };
            Item::Commit { batch, reply: crate::item::reply().0 }
        };
        let gathered = |later: usize| {
            let (sender, queue) = std::sync::mpsc::channel();
            let mut later = std::iter::repeat_with(deletion).map(Request::Write).take(later);
            let wait = |_| later.next().into_iter().for_each(|it| sender.send(it).unwrap());
            Gatherer::default().gather(deletion(), &queue, wait).0.len()
        };
        assert_eq!([0, 2, 100].map(gathered), [1, 3, 1 + DELETION_WAITS_MAX as usize]);
    }
}
