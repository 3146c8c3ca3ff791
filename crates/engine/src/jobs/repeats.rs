//! The operations that take jobs, and that their callers have sent again a moment ago (docs/reference/job-protocol.md#sessions).
//!
//! The first attempt may still wait in the set, or come late from a node that was frozen. Nobody gets its answer, so a job that it
//! took would wait for the end of its lock.

use std::collections::VecDeque;

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Batch, Operation};

/// By then, the node of the first attempt is fenced, or has given it up.
const KEPT_MS: i64 = 15_000;
const KEPT_MAX: usize = 1024;

/// The time, the number and the session of each, the oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Repeats(VecDeque<(i64, u64, String)>);

impl Repeats {
    pub(super) fn note(&mut self, batch: &Batch, now: i64) {
        let counts = |it: &&Operation| it.is_repeat && it.number > 0 && takes_jobs(it);
        let new = batch.operations.iter().filter(counts).filter(|_| !batch.session.is_empty());
        self.0.extend(new.map(|operation| (now, operation.number, batch.session.clone())));
        let old = self.0.partition_point(|(at, ..)| at + KEPT_MS < now);
        self.0.drain(..old.max(self.0.len().saturating_sub(KEPT_MAX)));
    }

    /// Whether this is the first attempt of one of them.
    pub(super) fn has_repeat_of(&self, session: &str, operation: &Operation) -> bool {
        !operation.is_repeat
            && takes_jobs(operation)
            && self.0.iter().any(|(_, number, of)| *number == operation.number && of == session)
    }
}

fn takes_jobs(operation: &Operation) -> bool {
    match &operation.kind {
        Some(Kind::Take(_)) => true,
        Some(Kind::Complete(complete)) => complete.next.is_some(),
        Some(Kind::Fail(fail)) => fail.next.is_some(),
        _ => false,
    }
}
