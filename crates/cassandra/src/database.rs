//! The tables of a keyspace, as both members and tools use them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store::{Lease, StoreError};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use crate::codec::{decode, encode};
use crate::error::{Result, unavailable};
use crate::layout::keys;
use crate::log::Log;
use crate::state::{FORMAT, Registry, State};
use crate::sync::lock;
use crate::tables::{Cell, Mutation, Partition, Selection, Table, Tables};
use crate::tree::{Pages, Snapshot};
use crate::tuning::Tuning;

pub(crate) const RETRY_AFTER: Duration = Duration::from_millis(100);
/// How long a caller waits for a change of the state.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);
/// A failure is given as the cause of timeouts for this long, and is logged once in this time.
const FAILURE_COUNTS_FOR: Duration = Duration::from_secs(10);
const HEARTBEATS: Partition =
    Partition { table: Table::Heads, name: Bytes::from_static(b"heartbeats") };

/// The last sign of life of a member or a hold.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    pub count: u64,
    pub lease: Duration,
    /// The member's log is deleted before this position.
    pub trimmed: u64,
    /// It is confirmed up to this one.
    pub confirmed: u64,
}

impl Default for Heartbeat {
    fn default() -> Self {
        Self { count: 0, lease: Lease::FIRST, trimmed: 0, confirmed: 0 }
    }
}

pub(crate) struct Database {
    pub tables: Arc<dyn Tables>,
    pub pages: Arc<Pages>,
    pub tuning: Tuning,
    opened: Instant,
    failure: Mutex<Option<(Instant, StoreError)>>,
}

impl Database {
    pub(crate) fn new(tables: Arc<dyn Tables>, tuning: Tuning) -> Arc<Self> {
        let pages = Pages::new(Arc::clone(&tables), tuning);
        Arc::new(Self { tables, pages, tuning, opened: Instant::now(), failure: Mutex::default() })
    }

    /// In microseconds since the epoch.
    pub(crate) fn now(&self) -> i64 {
        self.tuning.opened_at + self.opened.elapsed().as_micros() as i64
    }

    pub(crate) fn log(&self, member: Uuid) -> Log {
        Log { tables: Arc::clone(&self.tables), member }
    }

    pub(crate) fn registry(&self, registry: &Registry) -> Snapshot {
        Snapshot::new(&self.pages, registry.root, Vec::from_iter(keys::garbage(&registry.garbage)))
    }

    pub(crate) async fn current_registry(&self) -> Result<Snapshot> {
        Ok(self.registry(&self.state().await?.registry))
    }

    pub(crate) fn note_failure(&self, error: &StoreError) {
        if self.recent_failure().is_none() {
            tracing::warn!(%error, "a statement has failed; it is repeated");
            *lock(&self.failure) = Some((Instant::now(), error.clone()));
        }
    }

    fn recent_failure(&self) -> Option<StoreError> {
        let (at, error) = lock(&self.failure).clone()?;
        (at.elapsed() < FAILURE_COUNTS_FOR).then_some(error)
    }

    /// The error for a caller that has waited too long.
    pub(crate) fn timed_out(&self) -> StoreError {
        self.recent_failure().unwrap_or_else(|| unavailable("Cassandra does not answer in time"))
    }

    pub(crate) async fn in_time<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        timeout(CHANGE_TIMEOUT, work).await.unwrap_or_else(|_| Err(self.timed_out()))
    }

    /// Repeats idempotent statements until they succeed. Only that ends the doubt about a failed one.
    pub(crate) async fn retry<T, F: Future<Output = Result<T>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> T {
        loop {
            match attempt().await {
                Ok(answer) => return answer,
                Err(error) => self.note_failure(&error),
            }
            sleep(RETRY_AFTER).await;
        }
    }

    async fn versioned_state(&self) -> Result<(u64, State)> {
        let Some((version, bytes)) = self.tables.state().await? else {
            return Ok(Default::default());
        };
        match decode::<u32>(&bytes)? {
            FORMAT => Ok((version, decode::<(u32, State)>(&bytes)?.1)),
            other => Err(unavailable(format!("a newer program has given the data format {other}"))),
        }
    }

    pub(crate) async fn state(&self) -> Result<State> {
        Ok(self.versioned_state().await?.1)
    }

    /// Changes the state, however long that takes, and returns a version that has the change. `edit` may be called on a state
    /// that has its change already, and must leave that one as it is.
    pub(crate) async fn change_state(
        &self,
        edit: impl Fn(&mut State) -> Result<()>,
    ) -> Result<State> {
        loop {
            let (version, before) = self.retry(|| self.versioned_state()).await;
            let mut state = before.clone();
            edit(&mut state)?;
            if state == before {
                return Ok(state);
            }
            match self.tables.replace_state(version, encode(&(FORMAT, &state))).await {
                Ok(true) => return Ok(state),
                Ok(false) => {}
                Err(error) => {
                    self.note_failure(&error);
                    sleep(RETRY_AFTER).await;
                }
            }
        }
    }

    pub(crate) async fn write_heartbeat(&self, id: Uuid, heartbeat: Heartbeat) -> Result<()> {
        let cell = Cell {
            key: encode(&id),
            value: encode(&heartbeat),
            timestamp: heartbeat.count.cast_signed(),
        };
        self.tables.write(HEARTBEATS, Mutation::PutExpiring(vec![cell])).await
    }

    /// One for each id.
    pub(crate) async fn heartbeats(&self, ids: Vec<Uuid>) -> Result<BTreeMap<Uuid, Heartbeat>> {
        let selection = Selection::Keys(ids.iter().map(encode).collect());
        let cells = self.tables.read(HEARTBEATS, selection).await?;
        let mut all = BTreeMap::from_iter(ids.into_iter().map(|id| (id, Heartbeat::default())));
        for cell in cells {
            all.insert(decode(&cell.key)?, decode(&cell.value)?);
        }
        Ok(all)
    }
}
