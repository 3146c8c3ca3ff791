//! The order in which the calls of one connection begin (docs/reference/job-protocol.md#order). It has no I/O.
//!
//! For each queue set, one batch of changes is under way. Changes that arrive meanwhile form the next one. So they keep their order
//! when a batch is sent again, and the busier a connection is, the larger its batches get.

use std::collections::{BTreeMap, VecDeque};

use api::jobs::OPERATIONS_MAX;
use engine::jobs::api::Operation;
use engine::jobs::{Class, set_of};

/// A batch takes no further change beyond this many bytes.
const BATCH_BYTES: usize = 256 << 10;
/// How many reads are under way. Each may have megabytes.
const READS_MAX: usize = 8;
/// While this many changes and reads are open, or they have this many bytes, the connection reads no further frame.
const OPEN_MAX: (usize, usize) = (10_000, 8 << 20);

pub(super) struct Call {
    pub(super) operation: Operation,
    /// The time of its frame, if the client has a clock of its own.
    pub(super) now: Option<i64>,
    pub(super) bytes: usize,
}

impl Call {
    pub(super) fn class(&self) -> Class {
        self.operation.kind.as_ref().map_or(Class::Change, Class::of)
    }
}

/// Calls that have begun together. [`Pipeline::end`] needs it.
pub(super) struct Begun {
    /// The set, if they are changes.
    changes: Option<String>,
    count: usize,
    bytes: usize,
}

#[derive(Default)]
pub(super) struct Pipeline {
    /// Only sets with open changes have a backlog.
    backlogs: BTreeMap<String, Backlog>,
    /// Reads that wait for no change.
    reads: VecDeque<Call>,
    reading: usize,
    open: usize,
    open_bytes: usize,
}

#[derive(Default)]
struct Backlog {
    changes: VecDeque<Call>,
    is_busy: bool,
    /// Each with the number of changes that must have ended before it.
    reads: VecDeque<(usize, Call)>,
    received: usize,
    ended: usize,
}

impl Pipeline {
    pub(super) fn has_room(&self) -> bool {
        self.open < OPEN_MAX.0 && self.open_bytes < OPEN_MAX.1
    }

    /// Takes a change or a read.
    pub(super) fn push(&mut self, call: Call) {
        self.open += 1;
        self.open_bytes += call.bytes;
        let set = set_of(&call.operation.queue);
        match (call.class(), self.backlogs.get_mut(set)) {
            (Class::Read, None) => self.reads.push_back(call),
            (Class::Read, Some(backlog)) => backlog.reads.push_back((backlog.received, call)),
            (_, Some(backlog)) => {
                backlog.received += 1;
                backlog.changes.push_back(call);
            }
            (_, None) => {
                self.backlogs.insert(
                    set.to_owned(),
                    Backlog { changes: [call].into(), received: 1, ..Backlog::default() },
                );
            }
        }
    }

    /// The batches that may begin now.
    pub(super) fn begin(&mut self) -> Vec<(Begun, Vec<Call>)> {
        let mut batches = Vec::new();
        for (set, backlog) in self.backlogs.iter_mut().filter(|(_, backlog)| !backlog.is_busy) {
            let (now, mut bytes) = (backlog.changes.front().and_then(|first| first.now), 0);
            let fits = |call: &&Call| {
                bytes += call.bytes;
                call.now == now && bytes <= BATCH_BYTES
            };
            let count = backlog.changes.iter().take(OPERATIONS_MAX).take_while(fits).count().max(1);
            backlog.is_busy = true;
            batches.push(begun(Some(set.clone()), backlog.changes.drain(..count).collect()));
        }
        while self.reading < READS_MAX
            && let Some(read) = self.reads.pop_front()
        {
            self.reading += 1;
            batches.push(begun(None, vec![read]));
        }
        batches
    }

    pub(super) fn end(&mut self, Begun { changes, count, bytes }: Begun) {
        self.open -= count;
        self.open_bytes -= bytes;
        let Some(set) = changes else {
            self.reading -= 1;
            return;
        };
        let Some(backlog) = self.backlogs.get_mut(&set) else { return };
        (backlog.is_busy, backlog.ended) = (false, backlog.ended + count);
        let free = backlog.reads.iter().take_while(|(needed, _)| *needed <= backlog.ended).count();
        self.reads.extend(backlog.reads.drain(..free).map(|(_, read)| read));
        if backlog.changes.is_empty() {
            self.backlogs.remove(&set);
        }
    }
}

fn begun(changes: Option<String>, calls: Vec<Call>) -> (Begun, Vec<Call>) {
    (Begun { changes, count: calls.len(), bytes: calls.iter().map(|call| call.bytes).sum() }, calls)
}

#[cfg(test)]
mod tests {
    use engine::jobs::api::Nothing;
    use engine::jobs::api::operation::Kind;

    use super::*;

    fn call(number: u64, queue: &str, kind: Kind, bytes: usize) -> Call {
        Call {
            operation: Operation {
                queue: queue.to_owned(),
                number,
                is_repeat: false,
                kind: Some(kind),
            },
            now: None,
            bytes,
        }
    }

    fn begin(pipeline: &mut Pipeline) -> (Vec<Begun>, Vec<Vec<u64>>) {
        let numbers = |calls: Vec<Call>| calls.iter().map(|call| call.operation.number).collect();
        pipeline.begin().into_iter().map(|(begun, calls)| (begun, numbers(calls))).unzip()
    }

    #[test]
    fn a_read_waits_for_earlier_changes_of_its_set_only() {
        let (change, read) = (Kind::Pause(Nothing {}), Kind::Describe(Default::default()));
        let mut pipeline = Pipeline::default();
        pipeline.push(call(1, "a", change.clone(), 1));
        let (mut first, _) = begin(&mut pipeline);
        for (number, queue, kind) in [
            (2, "b", &read),
            (3, "b", &change),
            (4, "a", &read),
            (5, "a", &change),
            (6, "{c}", &read),
        ] {
            pipeline.push(call(number, queue, kind.clone(), 1));
        }
        assert_eq!(begin(&mut pipeline).1, [[6]]);
        pipeline.end(first.remove(0));
        let (mut second, numbers) = begin(&mut pipeline);
        assert_eq!(numbers, [vec![3, 5], vec![2]]);
        pipeline.end(second.remove(0));
        assert_eq!(begin(&mut pipeline).1, [[4]]);
    }

    #[test]
    fn large_changes_go_alone_and_take_the_room() {
        let mut pipeline = Pipeline::default();
        (1..=3)
            .for_each(|number| pipeline.push(call(number, "a", Kind::Pause(Nothing {}), 3 << 20)));
        assert!(!pipeline.has_room());
        let (mut begun, numbers) = begin(&mut pipeline);
        assert_eq!(numbers, [[1]]);
        pipeline.end(begun.remove(0));
        assert!(pipeline.has_room());
    }
}
