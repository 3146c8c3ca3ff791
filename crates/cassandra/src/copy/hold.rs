//! Keeps the nodes from deleting pages. A hold has a lease, so that of a killed tool ends by itself.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use uuid::Uuid;

use crate::database::{Database, Heartbeat};
use crate::error::{Result, unavailable};
use crate::state::{Hold, State};

/// Long, because an export renews nothing while its pipe is full.
const LEASE: Duration = Duration::from_secs(600);
const RENEW_EVERY: Duration = Duration::from_secs(10);

pub(super) struct Holder {
    pub database: Arc<Database>,
    id: Uuid,
    renewal: JoinHandle<()>,
}

async fn renew(database: &Database, id: Uuid, count: u64) -> Result<()> {
    database.write_heartbeat(id, Heartbeat { count, lease: LEASE, ..Heartbeat::default() }).await
}

impl Holder {
    pub(super) async fn begin(database: &Arc<Database>) -> Result<Self> {
        let (id, own) = (database.tables.new_id(), Arc::clone(database));
        renew(database, id, 1).await?;
        let renewal = tokio::spawn(async move {
            for count in 2..u64::MAX {
                sleep(RENEW_EVERY).await;
                own.retry(|| renew(&own, id, count)).await;
            }
        });
        let holder = Self { database: Arc::clone(database), id, renewal };
        holder.change(|state| _ = state.holds.insert(id, Hold::default())).await?;
        Ok(holder)
    }

    async fn change(&self, edit: impl Fn(&mut State)) -> Result<()> {
        let change = self.database.change_state(|state| {
            edit(state);
            Ok(())
        });
        self.database.in_time(change).await.map(drop)
    }

    pub(super) async fn set_paused(&self, is_paused: bool) -> Result<()> {
        let pause = is_paused.then(|| self.database.tables.new_id());
        self.change(|state| _ = state.holds.entry(self.id).and_modify(|hold| hold.pause = pause))
            .await
    }

    /// # Errors
    /// Also if the hold has not lasted until now.
    pub(super) async fn end(self) -> Result<()> {
        let state = self.database.retry(|| self.database.state()).map(Ok);
        if !self.database.in_time(state).await?.holds.contains_key(&self.id) {
            return Err(unavailable(format!(
                "this command was silent for {LEASE:?}, so nodes have deleted pages that it needs"
            )));
        }
        self.change(|state| _ = state.holds.remove(&self.id)).await
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}
