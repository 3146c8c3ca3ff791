//! What an owner runs at the time of an append. It shows that work runs again although its writer's epoch has not grown.

use proto::steadfast::api::v1::StreamProducer;

use crate::values::formats::streams::{Began, Dispatch, HistoryPoint, Producer};

/// This many appends of an attempt may be on their way together, so that any of them arrives first.
pub(super) const OPENING_APPENDS: u64 = 8;
/// How many dispatches an attempt records.
const DISPATCHES_MAX: usize = 64;

/// It is empty if the stream has no owner, or the server has not asked.
#[derive(Clone, Debug, Default)]
pub struct Work {
    /// Those that the writer may be part of, the latest last.
    pub(crate) dispatches: Vec<Dispatch>,
    /// Only a workflow has one.
    pub(crate) point: Option<HistoryPoint>,
    /// The runs whose work the workflow's run does again.
    pub(crate) replaced_run_ids: Vec<String>,
}

/// Whether the work of an attempt runs again, without a higher attempt number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rerun {
    Unseen,
    /// Some of the work that the writer may be part of runs again.
    Possible,
    /// All of it does.
    Certain,
}

impl Work {
    /// Whether the verdict on an append depends on the owner's work.
    pub fn matters_to(producer: &StreamProducer) -> bool {
        if !producer.attempt_order.is_empty() {
            // It only needs its point in the history, by which a reset undoes it.
            return producer.sequence == Some(0);
        }
        producer.sequence.unwrap_or(0) < OPENING_APPENDS
    }

    /// The ids that a producer had in the replaced runs, if its id names the current run.
    pub fn earlier_ids(&self, id: &str) -> Vec<String> {
        let Some(point) = self.point.as_ref().filter(|point| id.contains(&point.run_id)) else {
            return Vec::new();
        };
        self.replaced_run_ids.iter().map(|run_id| id.replace(&point.run_id, run_id)).collect()
    }

    /// The id that a producer has in the current run, if its id names a replaced one.
    pub(super) fn later_id(&self, id: &str) -> Option<String> {
        let replaced = self.replaced_run_ids.iter().find(|run_id| id.contains(*run_id))?;
        Some(id.replace(replaced, &self.point.as_ref()?.run_id))
    }

    pub(super) fn began(&self, asked: &StreamProducer) -> Began {
        // Ordered attempts say themselves which of them is the latest.
        let kept = if asked.attempt_order.is_empty() { DISPATCHES_MAX } else { 0 };
        let skipped = self.dispatches.len().saturating_sub(kept);
        Began {
            epoch: asked.attempt,
            dispatches: self.dispatches[skipped..].to_vec(),
            point: self.point.clone(),
        }
    }

    pub(super) fn rerun_of(&self, producer: &Producer) -> Rerun {
        let Some(Began { epoch, dispatches: earlier, point }) = &producer.began else {
            return Rerun::Unseen;
        };
        let is_replaced =
            point.as_ref().is_some_and(|it| self.replaced_run_ids.contains(&it.run_id));
        // Otherwise the writer may be no work of the owner at all.
        let fits = |then: &Dispatch| then.attempt == 0 || u64::from(then.attempt) == *epoch;
        let runs_again = |then: &&Dispatch| {
            let mut same = self.dispatches.iter().filter(|now| now.work == then.work);
            same.any(|now| now.token != then.token && now.attempt <= then.attempt)
        };
        match earlier.iter().filter(runs_again).count() {
            0 if !is_replaced || self.dispatches.is_empty() => Rerun::Unseen,
            count @ 1.. if count == earlier.len() && earlier.iter().all(fits) => Rerun::Certain,
            _ => Rerun::Possible,
        }
    }

    /// The attempt number of the writer's work, if only one piece can be that, now and `earlier`.
    pub(super) fn attempt(&self, earlier: &[Dispatch]) -> Option<u64> {
        let [now] = &self.dispatches[..] else { return None };
        let is_same = earlier.iter().all(|then| then.work == now.work);
        (is_same && now.attempt > 0).then_some(now.attempt.into())
    }
}

impl From<Option<Dispatch>> for Work {
    fn from(only: Option<Dispatch>) -> Self {
        Self { dispatches: Vec::from_iter(only), ..Self::default() }
    }
}
