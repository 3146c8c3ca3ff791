//! Workflows under faults. No acknowledged work may be lost or repeated.
//!
//! - [`plan`], [`progress`], [`decide`]: what the workflows do, without I/O.
//! - [`clients`], [`workflow_worker`], [`activity_worker`]: the clients and workers. [`context`]: what they share.
//! - [`features`]: updates, resets, batch operations, Nexus, standalone activities and entities.
//! - [`ledger`]: records what the server has acknowledged. [`verify`]: compares this with the data at the end.

mod activity_worker;
mod clients;
mod context;
mod decide;
mod features;
mod ledger;
mod plan;
mod progress;
mod verify;
mod workflow_worker;

use std::collections::BTreeMap;
use std::sync::Arc;

use proto::temporal::api::history::v1::HistoryEvent;

use self::context::Context;
pub use self::decide::{QUEUE, start};
pub use self::features::{ECHO, Feature};
pub use self::plan::{Activity, Plan, Step};
use crate::world::{Caller, World};

/// The histories of a workflow id, by run id.
pub type Runs = BTreeMap<String, Vec<HistoryEvent>>;
/// By workflow id.
pub type Histories = BTreeMap<String, Runs>;

/// The workflows of one namespace. Cheap to clone.
#[derive(Clone)]
pub struct Workflows(Context);

impl Workflows {
    /// What a client does with a workflow follows from its id and the `seed`.
    pub fn new(world: Arc<dyn World>, namespace: &str, seed: u64) -> Self {
        let namespace = namespace.to_owned();
        Self(Context { caller: Caller::new(world), namespace, seed, ledger: Arc::default() })
    }

    /// The same workflows, over another connection.
    #[must_use]
    pub fn through(&self, world: Arc<dyn World>) -> Self {
        Self(Context { caller: self.0.caller.through(world), ..self.0.clone() })
    }

    /// Runs a worker for workflows and activities, until the future is dropped.
    pub async fn work(self, is_sticky: bool) {
        tokio::join!(workflow_worker::run(&self.0, is_sticky), activity_worker::run(&self.0));
    }

    /// Runs the further worker that a feature needs, if it needs one.
    pub async fn work_on(self, feature: Feature) {
        feature.work(&self.0).await;
    }

    /// Runs a workflow with a random plan to its end.
    pub async fn play(&self, id: &str) {
        clients::play(&self.0, id).await;
    }

    /// Runs a workflow that gets many signals. It has a long history, events arrive while a worker has its task, and the server makes
    /// snapshots of its state.
    pub async fn play_hub(&self, id: &str) {
        clients::play_hub(&self.0, id).await;
    }

    /// Uses a feature once. All its ids contain the `mark`.
    pub async fn play_feature(&self, feature: Feature, mark: &str) {
        feature.play(&self.0, mark).await;
    }

    /// Waits for what no client waits for: the children of terminated workflows, and deletions.
    pub async fn finish(&self) -> Option<()> {
        let mut backoff = self.0.backoff();
        while !self.0.list(&self.0.namespace, "ExecutionStatus = 'Running'").await?.is_empty() {
            backoff.wait().await;
        }
        verify::await_deletions(&self.0).await
    }

    /// Compares the server's data with all that was recorded. It needs no workers.
    pub async fn verify(&self) -> Option<Histories> {
        let histories = verify::histories(&self.0).await?;
        features::verify(&self.0, &histories).await?;
        Some(histories)
    }

    /// The ids of the workflows with a plan whose end no client has seen.
    pub fn unfinished(&self) -> Vec<String> {
        let ledger = self.0.ledger();
        let open = ledger.workflows.values().filter(|workflow| !workflow.seen_closed);
        open.map(|workflow| workflow.plan.id.clone()).collect()
    }

    /// Whether an attempt of an activity has reached workers of both.
    pub fn shares_attempts_with(&self, other: &Self) -> bool {
        let own = self.0.ledger().attempts();
        !own.is_disjoint(&other.0.ledger().attempts())
    }
}
