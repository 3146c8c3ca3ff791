//! How the frontend reaches job queues.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::Kind;
use engine::jobs::api::{Batch, Operation, Outcome};
use engine::jobs::{Class, read};
use engine::time::Timestamp;
use ring::digest::{SHA256, digest};
use tokio::sync::oneshot;
use uuid::Uuid;

use super::CallError;
use super::call::{Call, JobsCall, Target};
use super::job_rows::read_rows;
use super::shards::{Shards, target};
use crate::visibility::kind_is;

/// The run id follows from the names, so a read needs no look at the set. It never changes: stored keys have it.
fn set_target(namespace: &Arc<Namespace>, set: &str) -> Target {
    let digest = digest(&SHA256, &[namespace.id.as_bytes(), set.as_bytes()].concat());
    let run_id =
        uuid::Builder::from_custom_bytes(std::array::from_fn(|index| digest.as_ref()[index]))
            .into_uuid();
    target(namespace, Kind::QueueSet, set.into(), Some(run_id))
}

impl Shards {
    /// Has a queue set carry out valid operations. Creates the set if it does not exist.
    ///
    /// # Errors
    /// The shard is not here, or the store is unavailable. In the second case, operations may have taken effect.
    pub(crate) async fn submit_jobs(
        &self,
        namespace: &Arc<Namespace>,
        set: &str,
        batch: Batch,
    ) -> Result<Vec<Outcome>, CallError> {
        let is_report = batch
            .operations
            .iter()
            .filter_map(|it| it.kind.as_ref())
            .all(|kind| Class::of(kind) == Class::Process);
        let (answer, receiver) = oneshot::channel();
        self.send(
            set_target(namespace, set),
            Call::Jobs(Box::new(JobsCall { batch, is_report, answer })),
        );
        self.receive(receiver).await
    }

    /// Carries out a valid operation of the class `Read`, on any node.
    ///
    /// # Errors
    /// The store is unavailable.
    pub(crate) async fn read_jobs(
        &self,
        namespace: &Arc<Namespace>,
        set: &str,
        operation: &Operation,
        now: Timestamp,
    ) -> Result<Outcome, CallError> {
        let target = set_target(namespace, set);
        let (key, mut found) = (target.key(target.run_id.unwrap_or_default()), Vec::new());
        loop {
            match read::read(operation, &found, now) {
                Ok(outcome) => return Ok(outcome),
                Err(query) => found.extend(read_rows(self.store(), &key, vec![query]).await?),
            }
        }
    }

    /// The ids of a namespace's queue sets.
    ///
    /// # Errors
    /// The store is unavailable.
    pub(crate) async fn queue_sets(&self, namespace: Uuid) -> Result<Vec<Arc<str>>, CallError> {
        const PAGE: usize = 256;
        let filter = kind_is(Kind::QueueSet);
        let (mut sets, mut after) = (Vec::new(), None);
        loop {
            let page = self.store().list(namespace, &filter, &[], after.as_deref(), PAGE).await?;
            sets.extend(page.rows.into_iter().map(|(key, _)| key.id));
            match page.next {
                Some(next) => after = Some(next),
                None => return Ok(sets),
            }
        }
    }
}
