//! Writes the entries that no change carries, and reads entries.

use std::sync::Arc;
use std::time::Duration;

use base::background::restarting;
use base::sync::{Mutex, lock};
use clock::Clock;
use futures_util::FutureExt;
use futures_util::future::Shared;
use store::{AuditEntry, AuditPage, AuditQuery, Store, StoreError, StoreFuture};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

use super::event::Event;
use super::pending::PendingEntry;
use super::refusals::Refusals;
use super::retention;
use super::text::Detail;

/// How often the log looks for repeats that are due, while there are any.
const CHECK_EVERY: Duration = Duration::from_secs(1);

pub struct AuditLog {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    /// What the operator has set for this server.
    retention: Duration,
    in_force: watch::Sender<Option<Duration>>,
    refusals: Mutex<Refusals>,
    /// Tells the task that writes repeats that there may be some.
    repeated: Notify,
    /// The last write of refusals. Refused callers do not wait for it, but readers do.
    last_write: Mutex<Option<Shared<StoreFuture<()>>>>,
}

impl AuditLog {
    /// Returns the log and its background tasks. It deletes no entry before [`Self::keep_for`].
    pub fn start(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        retention: Duration,
    ) -> (Arc<Self>, [JoinHandle<()>; 2]) {
        let (in_force, followed) = watch::channel(None);
        let log = Arc::new(Self {
            retention,
            in_force,
            store: Arc::clone(&store),
            clock: Arc::clone(&clock),
            refusals: Mutex::new(Refusals::new(clock.now())),
            repeated: Notify::new(),
            last_write: Mutex::default(),
        });
        let own = Arc::clone(&log);
        let tasks = [
            restarting("write repeated refusals", move || Arc::clone(&own).write_repeats()),
            restarting("delete old audit entries", move || {
                retention::run(Arc::clone(&store), Arc::clone(&clock), followed.clone())
            }),
        ];
        (log, tasks)
    }

    pub fn retention(&self) -> Duration {
        self.retention
    }

    /// Deletes entries after this time from now on, but never before the log's own retention.
    pub fn keep_for(&self, in_force: Duration) {
        let longer = Some(in_force.max(self.retention));
        self.in_force.send_if_modified(|it| std::mem::replace(it, longer) != longer);
    }

    /// The age of the oldest entry, if a server with this retention would have deleted it by now.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn overdue(&self) -> Result<Option<Duration>, StoreError> {
        let age = retention::oldest(&*self.store).await?.map(|time| self.clock.now().since(time));
        Ok(age.filter(|age| {
            age.saturating_sub(self.retention) > 2 * retention::delay(self.retention)
        }))
    }

    /// The entry of a call that may change something, for its [`crate::call_context::CallContext`]. Each of `further`
    /// continues its detail in an entry of its own.
    pub fn pending(&self, event: Event, further: Vec<Detail>) -> Arc<PendingEntry> {
        Arc::new(PendingEntry::new(event, further, Arc::clone(&self.clock)))
    }

    /// Ends a call that has succeeded. If it had its effect outside the shards and the registry, no write has taken its
    /// entry, and this writes it.
    ///
    /// # Errors
    /// The store cannot write it.
    pub async fn finish(&self, pending: &PendingEntry) -> Result<(), StoreError> {
        let entries = pending.take_undelivered();
        if entries.is_empty() { Ok(()) } else { self.store.audit_append(entries).await }
    }

    /// Records something that changes nothing in the store. The entry is durable when this returns.
    ///
    /// # Errors
    /// The store cannot write it.
    pub async fn record(&self, event: Event) -> Result<(), StoreError> {
        self.finish(&self.pending(event, Vec::new())).await
    }

    /// Records a refusal, or counts it as a repeat. Never waits. `known_as` names the source whose allowance it uses. It is
    /// `None` for a stranger: a flood of strangers cannot hide the refusals of known principals.
    pub fn refused(&self, event: Event, known_as: Option<String>) {
        let entries = lock(&self.refusals).add(event, known_as, self.clock.now());
        if entries.is_empty() {
            self.repeated.notify_one();
        }
        self.write_refusals(entries);
    }

    /// One page of entries. It has the refusals that were recorded before.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn list(&self, query: AuditQuery) -> Result<AuditPage, StoreError> {
        let last_write = lock(&self.last_write).clone();
        if let Some(write) = last_write {
            // The store logs a write that fails. The log must be readable on a full disk, too.
            let _ = write.await;
        }
        self.store.audit_list(query).await
    }

    /// Gives the store all repeats that have no entry yet. The server calls it before it closes the store.
    pub fn flush(&self) {
        let entries = lock(&self.refusals).end_period(self.clock.now());
        self.write_refusals(entries);
    }

    async fn write_repeats(self: Arc<Self>) {
        loop {
            self.repeated.notified().await;
            let mut waits = true;
            while waits {
                tokio::time::sleep(CHECK_EVERY).await;
                let entries;
                (entries, waits) = lock(&self.refusals).take_due(self.clock.now());
                self.write_refusals(entries);
            }
        }
    }

    fn write_refusals(&self, entries: Vec<AuditEntry>) {
        if !entries.is_empty() {
            let mut last_write = lock(&self.last_write);
            // The store queues the write during this call.
            *last_write = Some(self.store.audit_append(entries).shared());
        }
    }
}
