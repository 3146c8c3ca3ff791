//! How a driver reads and records the progress of its batch operation.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use base::backoff::Backoff;
use engine::Namespace;
use engine::execution::{Execution, Kind};
use engine::workflows::batch::{ChangeKind, Input, Outcome, Progress, outcome};
use rpc::error::{CallError, WireError};
use tokio::time::{Interval, MissedTickBehavior};
use uuid::Uuid;

use crate::Frontend;

pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(5));

pub(super) struct Journal {
    pub(super) frontend: Arc<Frontend>,
    pub(super) namespace: Arc<Namespace>,
    pub(super) id: Arc<str>,
    pub(super) run_id: Uuid,
}

pub(super) fn progress(state: &Execution) -> Option<Progress> {
    state.batch_operation().map(|state| state.progress.clone())
}

/// Limits the rate of calls, if each of them waits for a tick.
pub(super) fn pace(wanted: f32, rate_max: u32) -> Interval {
    let mut pace = tokio::time::interval(pause(wanted, rate_max));
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    pace
}

/// The time between two calls. `wanted` is the rate that the request sets, in calls per second; 0 sets none.
fn pause(wanted: f32, rate_max: u32) -> Duration {
    /// Lower rates make no sense, and the lowest do not fit into a duration.
    const PAUSE_MAX: Duration = Duration::from_secs(3600);
    let rate = f64::from(rate_max.max(1));
    let rate = if wanted > 0.0 { rate.min(f64::from(wanted)) } else { rate };
    Duration::try_from_secs_f64(1.0 / rate).map_or(PAUSE_MAX, |pause| pause.min(PAUSE_MAX))
}

impl Journal {
    /// Calls `next_page` as long as it says that there may be more. Never returns: when the operation has ended, the caller drops
    /// this future.
    pub(super) async fn drive<F>(&self, next_page: impl Fn() -> F) -> Infallible
    where
        F: Future<Output = Result<bool, WireError>>,
    {
        loop {
            match next_page().await {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) if outcome(error.code as i32) == Outcome::Again => {
                    let (id, error) = (&*self.id, error.message);
                    tracing::warn!(id, error, "a batch operation pauses after an error");
                    tokio::time::sleep(BACKOFF.max()).await;
                }
                Err(error) => {
                    self.record(vec![ChangeKind::Failed(error.message)]).await;
                    break;
                }
            }
        }
        std::future::pending().await
    }

    pub(super) async fn progress(&self) -> Result<Progress, CallError> {
        let (shards, id, run_id) = (&self.frontend.node.shards, self.id.clone(), Some(self.run_id));
        let found =
            shards.read_execution(&self.namespace, Kind::BatchOperation, id, run_id, progress);
        Ok(found.await?.unwrap_or_default())
    }

    pub(super) async fn step(&self, input: Input) -> Result<(), CallError> {
        let (id, run_id) = (self.id.clone(), Some(self.run_id));
        self.frontend.node.shards.step(&self.namespace, id, run_id, input).await.map(drop)
    }

    /// Records changes in one step, and waits as long as the store is unavailable. Returns false if the operation has ended.
    pub(super) async fn record(&self, changes: Vec<ChangeKind>) -> bool {
        while let Err(error) = self.step(Input::Report(changes.clone())).await {
            if error.is_final() {
                return false;
            }
            tracing::warn!(%error, "the progress of a batch operation is not recorded yet");
            tokio::time::sleep(BACKOFF.max()).await;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_a_pause_for_every_rate() {
        for (wanted, pause_ms) in [
            (0.0, 20),
            (10.0, 100),
            (1e9, 20),
            (f32::INFINITY, 20),
            (f32::NAN, 20),
            (-1.0, 20),
            (1e-25, 3_600_000),
            (f32::MIN_POSITIVE, 3_600_000),
        ] {
            assert_eq!(pause(wanted, 50), Duration::from_millis(pause_ms), "{wanted}");
        }
    }
}
