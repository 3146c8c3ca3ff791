//! The jobs that one connection has handed to workers which report when they begin (docs/reference/job-protocol.md#idle-workers). It has no I/O.
//!
//! The report nearly always comes at once, and then no shard hears of it. Only if it does not arrive, the lock is marked as untouched. The
//! worker keeps the lock, because its report may be lost, and its handler may run.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::jobs::api::operation::Kind;
use engine::jobs::api::{Extend, Lock, Operation, outcome};
use tokio::time::Instant;

/// A report may take half the time of the lock, but within these bounds.
const REPORT_TIMEOUT_MS: (u64, u64) = (200, 2000);
/// Beyond this many, jobs count as begun.
const OPEN_MAX: usize = 50_000;

struct Asked {
    queue: String,
    token: String,
    timeout: Duration,
}

struct Delivery {
    queue: String,
    ids: Vec<String>,
    due: Instant,
}

#[derive(Default)]
pub(super) struct Deliveries {
    /// By the id of the call.
    asked: BTreeMap<u64, Asked>,
    /// By token.
    handed: BTreeMap<String, Delivery>,
}

impl Deliveries {
    /// A call begins.
    pub(super) fn ask(&mut self, operation: &Operation) {
        let take = match &operation.kind {
            Some(Kind::Take(take)) => Some(take),
            Some(Kind::Complete(complete)) => complete.next.as_ref(),
            Some(Kind::Fail(fail)) => fail.next.as_ref(),
            _ => None,
        };
        let Some(take) = take.filter(|take| take.reports_begin) else { return };
        let half = if take.lock_ms == 0 { u64::MAX } else { take.lock_ms / 2 };
        let timeout = Duration::from_millis(half.clamp(REPORT_TIMEOUT_MS.0, REPORT_TIMEOUT_MS.1));
        let asked = Asked { queue: operation.queue.clone(), token: take.token.clone(), timeout };
        self.asked.insert(operation.number, asked);
    }

    /// The call with this id has ended.
    pub(super) fn answer(&mut self, id: u64, outcome: &outcome::Kind) {
        let Some(Asked { queue, token, timeout }) = self.asked.remove(&id) else { return };
        let taken = match outcome {
            outcome::Kind::Taken(taken) => Some(taken),
            outcome::Kind::Ended(ended) => ended.next.as_ref(),
            _ => None,
        };
        let ids = Vec::from_iter(taken.iter().flat_map(|it| &it.jobs).map(|job| job.id.clone()));
        if !ids.is_empty() && self.handed.len() < OPEN_MAX {
            self.handed.insert(token, Delivery { queue, ids, due: Instant::now() + timeout });
        }
    }

    pub(super) fn begin(&mut self, token: &str) {
        self.handed.remove(token);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.handed.is_empty()
    }

    /// The operations that mark the locks whose reports are due by `now`. Without a time, all are.
    pub(super) fn overdue(&mut self, now: Option<Instant>) -> Vec<Operation> {
        let due = self.handed.extract_if(.., |_, handed| now.is_none_or(|now| handed.due <= now));
        due.map(|(token, Delivery { queue, ids, .. })| {
            // With a new token and no duration, a lock keeps its end.
            let lock = |id| Lock { id, token: token.clone(), new_token: Some(token.clone()) };
            let locks = ids.into_iter().map(lock).collect();
            let kind =
                Some(Kind::Extend(Extend { locks, lock_ms: 0, untouched: true, connected: None }));
            Operation { queue, kind, ..Operation::default() }
        })
        .collect()
    }
}
