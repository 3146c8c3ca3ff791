//! The loops that drain the outbox. Each node runs them, and the one with the lease claims rows.
//!
//! The lease only saves work. Two nodes that deliver the same rows do no harm, because the receivers have receipts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use futures_util::future::{join_all, join3};
use proto::steadfast::api::v1::ClusterProblem;
use store::outbox::{Holder, Lane, Lease, Outbox, OutboxError};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::problems;
use super::round::Round;
use crate::Frontend;

/// How often the lease is asked for or renewed, and the problems are looked for.
const REVIEW_EVERY: Duration = Duration::from_secs(1);
const LEASE_TIME: Duration = Duration::from_secs(3);
/// The relay polls, because `LISTEN` does not work through a pooler, and `NOTIFY` would serialise the application's commits.
const POLL_EVERY: Duration = Duration::from_millis(10);
/// After `IDLE_AFTER` without a row, it spares the application's database most queries.
const IDLE_POLL_EVERY: Duration = Duration::from_millis(100);
const IDLE_AFTER: Duration = Duration::from_secs(60);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub struct Settings {
    pub outbox: Arc<dyn Outbox>,
    /// The name of the namespace that gets all work.
    pub namespace: String,
}

struct Relay {
    frontend: Arc<Frontend>,
    settings: Settings,
    /// Set while this node has the lease.
    round: watch::Sender<Option<Round>>,
    /// By lane.
    wakes: [Notify; Lane::ALL.len()],
    /// How the last round of each lane has ended.
    results: Mutex<BTreeMap<Lane, Result<Option<String>, OutboxError>>>,
}

/// Runs until the server stops. It may be dropped at any point.
pub async fn drain(frontend: Arc<Frontend>, settings: Settings) {
    let mut stopping = frontend.stopping.clone();
    let (round, wakes, results) = Default::default();
    let relay = Relay { frontend, settings, round, wakes, results };
    let lanes = join_all(Lane::ALL.map(|lane| relay.serve(lane)));
    tokio::select! {
        biased;
        _ = stopping.wait_for(|stopping| *stopping) => {}
        _ = join3(relay.keep_lease(), relay.poll(), lanes) => {}
    }
}

impl Relay {
    async fn keep_lease(&self) {
        let peers = self.frontend.node.peers.as_ref();
        let id = peers.map_or_else(Uuid::new_v4, |peers| peers.id);
        let (mut foreign_since, mut of_rows) = (None, Vec::new());
        loop {
            let (of_lease, round) = match self.renew(id, &mut foreign_since).await {
                Ok(renewed) => renewed,
                Err(error) => (Some(self.problem_of(&error)), None),
            };
            self.round.send_replace(round);
            // While the rows cannot be read, what was known of them still holds.
            let of_survey = self.survey().await.map(|found| of_rows = found).err();
            let of_server = of_lease.or(of_survey.map(|error| self.problem_of(&error)));
            self.frontend.outbox.replace(of_server.into_iter().chain(of_rows.clone()).collect());
            sleep(REVIEW_EVERY).await;
        }
    }

    fn problem_of(&self, error: &OutboxError) -> ClusterProblem {
        problems::of_error(&self.settings.outbox.place(), error)
    }

    /// `foreign_since` is since when the lease belongs to a process that is no node of this cluster. The process before this one
    /// looks the same, but only until its lease ends.
    async fn renew(
        &self,
        id: Uuid,
        foreign_since: &mut Option<Instant>,
    ) -> Result<(Option<ClusterProblem>, Option<Round>), OutboxError> {
        let (frontend, Settings { outbox, namespace }) =
            (self.frontend.clone(), self.settings.clone());
        let (peers, since) = (self.frontend.node.peers.as_ref(), foreign_since.take());
        let Some(entry) = frontend.namespaces.by_name(&namespace) else {
            return Ok((Some(problems::of_missing_namespace(&namespace)), None));
        };
        // A node that has lost its store must leave the rows to the others.
        if peers.is_some_and(|peers| !peers.membership.holds_lease()) {
            return Ok((None, None));
        }
        let holder = Holder { id, namespace_id: entry.namespace.id, namespace };
        let shared = problems::of_sharing(&outbox.place());
        match outbox.lease(&holder, LEASE_TIME).await? {
            Lease::Held { outbox_id, is_contested } => Ok((
                is_contested.then_some(shared),
                Some(Round { frontend, outbox, holder, outbox_id }),
            )),
            Lease::OfOther(id) if peers.is_some_and(|peers| peers.view().member(id).is_some()) => {
                Ok((None, None))
            }
            Lease::OfOther(_)
                if foreign_since.insert(since.unwrap_or_else(Instant::now)).elapsed()
                    < 2 * LEASE_TIME =>
            {
                Ok((None, None))
            }
            Lease::OfOther(_) => outbox.contest().await.map(|()| (Some(shared), None)),
        }
    }

    async fn survey(&self) -> Result<Vec<ClusterProblem>, OutboxError> {
        let survey = self.settings.outbox.survey().await?;
        let results = lock(&self.results);
        if let Some(error) = results.values().find_map(|result| result.as_ref().err()) {
            return Err(error.clone());
        }
        let obstacle = results.values().flatten().find_map(Option::as_deref);
        Ok(problems::of_survey(&survey, self.frontend.alerting.backlog_age, obstacle))
    }

    /// Wakes the lanes that have rows. One query serves all of them.
    async fn poll(&self) {
        let (mut round, mut last_row_at) = (self.round.subscribe(), Instant::now());
        loop {
            if round.borrow().is_none() {
                lock(&self.results).clear();
                drop(round.wait_for(Option::is_some).await);
            }
            // The survey reports a database that fails.
            let Ok(waiting) = self.settings.outbox.waiting().await else {
                sleep(PAUSE_AFTER_FAILURE).await;
                continue;
            };
            lock(&self.results).retain(|lane, _| waiting.contains(lane));
            for lane in waiting {
                last_row_at = Instant::now();
                self.wakes[lane as usize].notify_waiters();
            }
            sleep(if last_row_at.elapsed() < IDLE_AFTER { POLL_EVERY } else { IDLE_POLL_EVERY })
                .await;
        }
    }

    async fn serve(&self, lane: Lane) {
        loop {
            self.wakes[lane as usize].notified().await;
            let Some(round) = self.round.borrow().clone() else { continue };
            let result = round.run(lane).await;
            let has_failed = result.is_err();
            lock(&self.results).insert(lane, result);
            if has_failed {
                sleep(PAUSE_AFTER_FAILURE).await;
            }
        }
    }
}
