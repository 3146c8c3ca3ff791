//! Counts what happens in each namespace, for GetStatistics and GetTrend. The rules are in [`engine::explain::statistics`].
//!
//! Counting changes a few numbers in memory. A task writes them at most every five minutes, and only if there is
//! something new. A crash loses what was not written yet.
//!
//! Several servers may run over one store, and a server may be started again within the hour. So each process writes
//! entries of its own, and readers add them up. In a cluster, readers also ask the other nodes for what they have not written.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::hash::HashMap;
use base::sync::{Mutex, lock};
use bytes::Bytes;
use clock::Clock;
use engine::execution::Observation;
use engine::explain::statistics::trend::{Trend, overflow_of};
use engine::explain::statistics::{HOUR, Hour, KEPT, POINT, number_of};
use engine::explain::work_type::WorkType;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::GetTrendResponse;
use store::{Store, StoreError};
use tokio::sync::Notify;
use uuid::Uuid;

use peers::{Kind, PeerRequest, Peers, id_of};

pub use crate::schemas::cluster::{AskHours, Hours};

/// The prefixes of the keys for a whole namespace, and for each of its work types.
const HOURS: &str = "statistics";
const TRENDS: &str = "trends";
/// Entries are read and deleted by days.
const DAY: Duration = Duration::from_secs(24 * 3600);
/// How long the server waits before it writes again after the store has refused.
const AGAIN_AFTER: Duration = Duration::from_secs(60);

pub struct Statistics {
    /// Distinguishes the entries of this process.
    process: Uuid,
    clock: Arc<dyn Clock>,
    namespaces: Mutex<HashMap<Uuid, Recent>>,
    /// Whether there is something to write.
    changed: AtomicBool,
    has_changed: Notify,
}

/// What this process has counted in a namespace within this hour.
struct Recent {
    hour: Hour,
    /// An earlier hour that is not written yet.
    before: Option<Hour>,
    changed: bool,
    /// The day on which old entries were last deleted.
    cleaned: i64,
}

impl Recent {
    fn hours(&self) -> impl Iterator<Item = &Hour> {
        self.before.iter().chain([&self.hour])
    }
}

impl PeerRequest for AskHours {
    const KIND: Kind = Kind::Statistics;
    type Response = Hours;
}

impl Statistics {
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self {
            process: Uuid::new_v4(),
            clock,
            namespaces: Mutex::default(),
            changed: AtomicBool::new(false),
            has_changed: Notify::new(),
        })
    }

    /// Counts what a step has done. The step must be durable.
    pub fn observe(&self, namespace: Uuid, observation: &Observation) {
        match observation {
            Observation::RunStarted { continues: false, .. } => {
                let now = self.clock.now();
                self.count(namespace, now, |hour| hour.started(now));
            }
            Observation::RunClosed { workflow, status, took } => {
                let (kind, now) = (&workflow.workflow_type, self.clock.now());
                self.count(namespace, now, |hour| hour.closed(*status, kind, *took, now));
            }
            Observation::JobEnded { queue, has_failed, took } => {
                let now = self.clock.now();
                self.count(namespace, now, |hour| hour.job_ended(queue, *has_failed, *took, now));
            }
            Observation::FunctionRunEnded { function_id, has_failed, took } => {
                let now = self.clock.now();
                self.count(namespace, now, |hour| {
                    hour.function_run_ended(function_id, *has_failed, *took, now)
                });
            }
            _ => {}
        }
    }

    /// A worker has got a task that had waited for this time.
    pub(crate) fn task_left(&self, namespace: Uuid, waited: Duration, now: Timestamp) {
        self.count(namespace, now, |hour| hour.task_left(waited, now));
    }

    fn count(&self, namespace: Uuid, now: Timestamp, count: impl FnOnce(&mut Hour)) {
        let number = number_of(HOUR, now);
        let mut namespaces = lock(&self.namespaces);
        let recent = namespaces.entry(namespace).or_insert_with(|| Recent {
            hour: Hour::new(number),
            before: None,
            changed: false,
            cleaned: 0,
        });
        if recent.hour.number < number {
            let before = std::mem::replace(&mut recent.hour, Hour::new(number));
            recent.before = recent.changed.then_some(before);
        }
        recent.changed = true;
        count(&mut recent.hour);
        drop(namespaces);
        // A load is cheaper than a swap, and nearly always enough.
        if !self.changed.load(Ordering::Relaxed) && !self.changed.swap(true, Ordering::Relaxed) {
            self.has_changed.notify_one();
        }
    }

    /// Writes at the end of each five minutes in which something was counted. Never returns. `stuck` counts the workflows
    /// of a namespace that are stuck now.
    pub async fn keep<F>(self: Arc<Self>, store: Arc<dyn Store>, stuck: impl Fn(Uuid) -> F)
    where
        F: Future<Output = Option<u64>>,
    {
        loop {
            if !self.changed.load(Ordering::Relaxed) {
                self.has_changed.notified().await;
            }
            let now = self.clock.now();
            let next = POINT.as_nanos() as i64 * (number_of(POINT, now) + 1);
            tokio::time::sleep(Timestamp(next).since(now)).await;
            for namespace in self.changed_namespaces() {
                if let Some(count) = stuck(namespace).await
                    && let Some(recent) = lock(&self.namespaces).get_mut(&namespace)
                {
                    recent.hour.stuck(count);
                }
            }
            while let Err(error) = self.write(store.as_ref()).await {
                tracing::debug!(%error, "statistics are not written yet");
                tokio::time::sleep(AGAIN_AFTER).await;
            }
        }
    }

    fn changed_namespaces(&self) -> Vec<Uuid> {
        let namespaces = lock(&self.namespaces);
        let changed = namespaces.iter().filter(|(_, recent)| recent.changed);
        changed.map(|(namespace, _)| *namespace).collect()
    }

    /// Writes what is new, and deletes what is too old.
    pub async fn write(&self, store: &dyn Store) -> Result<(), StoreError> {
        // What is counted from now on is written next time.
        self.changed.store(false, Ordering::Relaxed);
        let now = self.clock.now();
        let (hour, today) = (number_of(HOUR, now), number_of(DAY, now));
        let (mut writes, mut written) = (Vec::new(), Vec::new());
        lock(&self.namespaces).retain(|namespace, recent| {
            if !std::mem::take(&mut recent.changed) {
                // Shards read the clock at slightly different times. The hour before must not begin again.
                return recent.hour.number + 1 >= hour;
            }
            for hour in recent.hours() {
                let entries = self
                    .trend_entries(*namespace, hour, None)
                    .chain([self.entry(*namespace, hour)]);
                writes.extend(entries.map(|(key, bytes)| (key, Some(bytes))));
            }
            written.push((*namespace, recent.cleaned < today));
            true
        });
        let result = self.put(store, writes, &written, now).await;
        let mut namespaces = lock(&self.namespaces);
        for (namespace, _) in written {
            if let Some(recent) = namespaces.get_mut(&namespace) {
                match result {
                    Ok(()) => (recent.before, recent.cleaned) = (None, today),
                    Err(_) => recent.changed = true,
                }
            }
        }
        result
    }

    /// Writes entries, and deletes old ones of those namespaces that need it.
    async fn put(
        &self,
        store: &dyn Store,
        mut writes: Vec<(String, Option<Bytes>)>,
        namespaces: &[(Uuid, bool)],
        now: Timestamp,
    ) -> Result<(), StoreError> {
        if writes.is_empty() {
            return Ok(());
        }
        let oldest = number_of(DAY, now.before(KEPT));
        for (namespace, _) in namespaces.iter().filter(|(_, has_old)| *has_old) {
            writes.extend(
                expired(store, *namespace, oldest).await?.into_iter().map(|key| (key, None)),
            );
        }
        store.meta_put(writes).await
    }

    /// What all servers have counted since a time, and in the last 24 hours.
    pub async fn read(
        &self,
        store: &dyn Store,
        peers: Option<&Peers>,
        namespace: Uuid,
        from: Timestamp,
    ) -> Result<Vec<Hour>, StoreError> {
        let now = self.clock.now();
        let first = number_of(DAY, from.min(now.before(DAY)).max(now.before(KEPT)));
        let mut entries = BTreeMap::new();
        for day in first..=number_of(DAY, now) {
            entries.extend(store.meta_scan(&of_day(HOURS, namespace, day)).await?);
        }
        let asked = AskHours { namespace: namespace.into(), ..AskHours::default() };
        entries.extend(self.in_memory(peers, &asked).await);
        Ok(entries.values().filter_map(|bytes| Hour::from_bytes(bytes)).collect())
    }

    /// What all servers have counted of one work type in the last `period`.
    pub async fn trend(
        &self,
        store: &dyn Store,
        peers: Option<&Peers>,
        namespace: Uuid,
        work_type: &WorkType,
        period: Duration,
    ) -> Result<GetTrendResponse, StoreError> {
        let (now, shared) = (self.clock.now(), overflow_of(work_type));
        // The first interval may begin a little earlier than the period.
        let days = number_of(DAY, now.before(period + 3 * HOUR))..=number_of(DAY, now);
        let own = self.read_trend(store, peers, namespace, work_type, days.clone()).await?;
        let mut overflow = self.read_trend(store, peers, namespace, &shared, days).await?;
        // A name that has got an entry is counted for the rest of the hour.
        overflow.retain(|hour, _| !own.contains_key(hour));
        let [own, uncounted] =
            [own, overflow].map(|all| Trend::sum(all.values().map(|it| &it[..])));
        Ok(own.shown(&uncounted, period, now))
    }

    /// The entries of a trend, by their keys without the work type.
    async fn read_trend(
        &self,
        store: &dyn Store,
        peers: Option<&Peers>,
        namespace: Uuid,
        work_type: &WorkType,
        days: RangeInclusive<i64>,
    ) -> Result<BTreeMap<String, Bytes>, StoreError> {
        let trend = work_type.key();
        let mut entries = Vec::new();
        for day in days {
            entries.extend(store.meta_scan(&(of_day(TRENDS, namespace, day) + &trend)).await?);
        }
        let asked = AskHours { namespace: namespace.into(), trend };
        entries.extend(self.in_memory(peers, &asked).await);
        entries.retain(|(key, _)| key.starts_with(TRENDS));
        Ok(entries.into_iter().map(|(key, bytes)| (key.replace(&asked.trend, ""), bytes)).collect())
    }

    /// The entries that the processes have in memory. They are newer than the stored ones with the same keys.
    async fn in_memory(&self, peers: Option<&Peers>, asked: &AskHours) -> Vec<(String, Bytes)> {
        let mut entries = Vec::from_iter(self.answer(asked).entries);
        if let Some(peers) = peers {
            entries
                .extend(peers.ask_reachable(asked).await.into_iter().flat_map(|it| it.1.entries));
        }
        entries
    }

    pub fn answer(&self, asked: &AskHours) -> Hours {
        let (id, namespaces) = (id_of(&asked.namespace), lock(&self.namespaces));
        let hours = namespaces.get(&id).into_iter().flat_map(Recent::hours);
        let entries = match asked.trend.as_str() {
            "" => hours.map(|hour| self.entry(id, hour)).collect(),
            key => hours.flat_map(|hour| self.trend_entries(id, hour, Some(key))).collect(),
        };
        Hours { entries }
    }

    pub(crate) async fn remove_namespace(
        &self,
        store: &dyn Store,
        namespace: Uuid,
    ) -> Result<(), StoreError> {
        lock(&self.namespaces).remove(&namespace);
        let mut entries = store.meta_scan(&of_namespace(HOURS, namespace)).await?;
        entries.extend(store.meta_scan(&of_namespace(TRENDS, namespace)).await?);
        if entries.is_empty() {
            return Ok(());
        }
        store.meta_put(entries.into_iter().map(|(key, _)| (key, None)).collect()).await
    }

    fn entry(&self, namespace: Uuid, hour: &Hour) -> (String, Bytes) {
        let day = of_day(HOURS, namespace, hour.number.div_euclid(24));
        (day + &self.suffix(hour), hour.to_bytes().into())
    }

    /// The entries for all trends of an hour, or for the one with this [`WorkType::key`].
    fn trend_entries(
        &self,
        namespace: Uuid,
        hour: &Hour,
        only: Option<&str>,
    ) -> impl Iterator<Item = (String, Bytes)> {
        let (day, suffix) =
            (of_day(TRENDS, namespace, hour.number.div_euclid(24)), self.suffix(hour));
        let all = hour.trends.iter().map(|(work_type, trend)| (work_type.key(), trend));
        let wanted = all.filter(move |(key, _)| only.is_none_or(|only| only == key));
        wanted.map(move |(key, trend)| (format!("{day}{key}/{suffix}"), trend.to_bytes().into()))
    }

    fn suffix(&self, hour: &Hour) -> String {
        format!("{}/{}", hour.number.rem_euclid(24), self.process.simple())
    }
}

/// The keys of the days before `oldest`. Trends can be many, so only those of such days are read.
async fn expired(
    store: &dyn Store,
    namespace: Uuid,
    oldest: i64,
) -> Result<Vec<String>, StoreError> {
    let mut entries = store.meta_scan(&of_namespace(HOURS, namespace)).await?;
    entries.retain(|(key, _)| day_of(key) < Some(oldest));
    let days = BTreeSet::from_iter(entries.iter().filter_map(|(key, _)| day_of(key)));
    for day in days {
        entries.extend(store.meta_scan(&of_day(TRENDS, namespace, day)).await?);
    }
    Ok(entries.into_iter().map(|(key, _)| key).collect())
}

fn of_namespace(prefix: &str, namespace: Uuid) -> String {
    format!("{prefix}/{namespace}/")
}

fn of_day(prefix: &str, namespace: Uuid, day: i64) -> String {
    format!("{}{day}/", of_namespace(prefix, namespace))
}

fn day_of(key: &str) -> Option<i64> {
    key.split('/').nth(2)?.parse().ok()
}
