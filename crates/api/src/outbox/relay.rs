//! The loop that drains the outbox. Each node runs it, and the one with the lease claims rows.
//!
//! The lease only saves work. Two nodes that deliver the same rows do no harm, because the receivers have receipts.

use std::sync::Arc;
use std::time::Duration;

use proto::steadfast::api::v1::ClusterProblem;
use store::outbox::{Holder, Lease, Outbox, OutboxError};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::delivery::Delivery;
use super::problems;
use crate::Frontend;

/// How often the lease is asked for or renewed, and the problems are looked for. A lease lasts three times as long.
const REVIEW_EVERY: Duration = Duration::from_secs(1);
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
    id: Uuid,
    last_row_at: Instant,
    obstacle: Option<String>,
}

/// Runs until the server stops. It may be dropped at any point.
pub async fn drain(frontend: Arc<Frontend>, settings: Settings) {
    let mut stopping = frontend.stopping.clone();
    let (id, last_row_at) = (Uuid::new_v4(), Instant::now());
    let relay = Relay { frontend, settings, id, last_row_at, obstacle: None };
    tokio::select! {
        biased;
        _ = stopping.wait_for(|stopping| *stopping) => {}
        () = relay.run() => {}
    }
}

impl Relay {
    async fn run(mut self) {
        loop {
            let until = Instant::now() + REVIEW_EVERY;
            match self.period(until).await {
                Ok(problems) => {
                    self.frontend.outbox.replace(problems);
                    tokio::time::sleep_until(until).await;
                }
                Err(error) => {
                    let problem = problems::of_error(&self.settings.outbox.place(), &error);
                    self.frontend.outbox.replace(vec![problem]);
                    sleep(PAUSE_AFTER_FAILURE).await;
                }
            }
        }
    }

    /// Asks for the lease, and drains until this time if it has got it.
    async fn period(&mut self, until: Instant) -> Result<Vec<ClusterProblem>, OutboxError> {
        let Settings { outbox, namespace: name } = self.settings.clone();
        let Some(entry) = self.frontend.namespaces.by_name(&name) else {
            return Ok(vec![problems::of_missing_namespace(&name)]);
        };
        let holder = Holder { id: self.id, namespace_id: entry.namespace.id, namespace: name };
        match outbox.lease(&holder, 3 * REVIEW_EVERY).await? {
            Lease::OfOtherNamespace(other) => {
                return Ok(vec![problems::of_other_namespace(&outbox.place(), &other)]);
            }
            Lease::OfOtherNode => self.obstacle = None,
            Lease::Held { outbox_id } => {
                while Instant::now() < until {
                    let pause = self.round(&holder, &outbox_id).await?;
                    if !pause.is_zero() {
                        sleep(pause).await;
                    }
                }
            }
        }
        let age_max = self.frontend.alerting.backlog_age;
        Ok(problems::of_survey(&outbox.survey().await?, age_max, self.obstacle.as_deref()))
    }

    /// Returns the pause before the next round.
    async fn round(&mut self, holder: &Holder, outbox_id: &str) -> Result<Duration, OutboxError> {
        let (frontend, outbox) = (&self.frontend, &self.settings.outbox);
        let rows = outbox.claim(holder).await?;
        if rows.is_empty() {
            self.obstacle = None;
            let is_idle = self.last_row_at.elapsed() >= IDLE_AFTER;
            return Ok(if is_idle { IDLE_POLL_EVERY } else { POLL_EVERY });
        }
        self.last_row_at = Instant::now();
        let delivery = Delivery { frontend, namespace: &holder.namespace, outbox_id };
        let delivered = delivery.deliver(rows).await;
        self.obstacle = delivered.obstacle;
        if delivered.settled.is_empty() {
            return Ok(if self.obstacle.is_some() { PAUSE_AFTER_FAILURE } else { POLL_EVERY });
        }
        outbox.settle(&delivered.settled).await?;
        Ok(Duration::ZERO)
    }
}
