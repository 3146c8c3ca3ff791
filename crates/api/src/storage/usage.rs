//! What each namespace has in the database and in the buckets. Callers share the latest measurement. Without them, nothing is measured.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use engine::Namespace;
use engine::execution::Kind;
use engine::jobs::api::Counts;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::{KindUsage, NamespaceUsage, PackPurpose, PackUsage, StorageKind};
use store::StoreError;
use store::packs::{PackState, PackTotal};
use store::usage::{Content, Share};
use tokio::time::{Instant, timeout};
use uuid::Uuid;

use super::signed;
use crate::Frontend;

/// The first byte of the keys of a bus's events (`engine/events/event_bus/keys.rs`).
const EVENT_TAG: u8 = 1;
/// No measurement is fresh for longer.
const FRESH_MAX: Duration = Duration::from_secs(5 * 60);

/// How much a caller needs a new measurement.
#[derive(Clone, Copy)]
pub(super) struct Need {
    /// A measurement is fresh for this many times longer than it took.
    fresh_for: u32,
    /// After this time, the caller takes the last one.
    timeout: Duration,
}

pub(super) const NEW: Need = Need { fresh_for: 2, timeout: Duration::from_secs(5) };
/// Such callers use at most a fiftieth of a core.
pub(super) const RECENT: Need = Need { fresh_for: 50, timeout: Duration::from_secs(1) };

#[derive(Default)]
pub(super) struct Latest {
    measured: Mutex<Measured>,
    /// When the last measurement ended, and how long it took. The task that measures holds this lock.
    last: Arc<tokio::sync::Mutex<Option<(Instant, Duration)>>>,
}

#[derive(Clone, Default)]
pub(super) struct Measured {
    pub time: Option<Timestamp>,
    /// Nil stands for none, and for those that are deleted.
    pub namespaces: Arc<BTreeMap<Uuid, NamespaceUsage>>,
    /// Why the last attempt has failed.
    pub error: String,
}

pub(super) async fn latest(frontend: &Arc<Frontend>, need: Need) -> Measured {
    let latest = &frontend.storage.usage;
    let _ = timeout(need.timeout, async {
        let mut last = Arc::clone(&latest.last).lock_owned().await;
        if last.is_some_and(|(end, took)| end.elapsed() < (took * need.fresh_for).min(FRESH_MAX)) {
            return;
        }
        // It goes on if the caller leaves, so the next one gets the result.
        let frontend = Arc::clone(frontend);
        let measuring = tokio::spawn(async move {
            let began = Instant::now();
            let found = measure(&frontend).await;
            let mut measured = lock(&frontend.storage.usage.measured);
            match found {
                Ok(found) => *measured = found,
                Err(error) => measured.error = error.to_string(),
            }
            *last = Some((Instant::now(), began.elapsed()));
        });
        let _ = measuring.await;
    })
    .await;
    lock(&latest.measured).clone()
}

async fn measure(frontend: &Frontend) -> Result<Measured, StoreError> {
    let time = frontend.node.clock.now();
    let shares = frontend.node.store.usage().await?.shares;
    let packs = match &frontend.cold {
        Some(cold) => cold.totals().await?,
        None => Vec::new(),
    };
    let entries = frontend.namespaces.all().into_iter().filter(|entry| !entry.is_deleted());
    let known = BTreeMap::from_iter(entries.map(|it| (it.namespace.id, Arc::clone(&it.namespace))));
    let mut namespaces = by_namespace(&shares, &packs, |id| Some(known.get(&id)?.name.to_string()));
    let mut error = String::new();
    for (id, usage) in &mut namespaces {
        let jobs = usage.kinds.iter_mut().find(|it| it.kind() == StorageKind::Jobs);
        let Some((jobs, namespace)) = jobs.zip(known.get(id)) else { continue };
        match count_jobs(frontend, namespace, time).await {
            Ok(count) => jobs.count = signed(count),
            Err(cause) => error = format!("some jobs are not counted: {}", cause.message),
        }
    }
    Ok(Measured { time: Some(time), namespaces: Arc::new(namespaces), error })
}

async fn count_jobs(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    now: Timestamp,
) -> Result<u64, crate::WireError> {
    let queues = frontend.node.shards.all_job_queues(namespace, now).await?;
    let all =
        |Counts { waiting, prioritized, delayed, waiting_children, active, completed, failed }| {
            waiting + prioritized + delayed + waiting_children + active + completed + failed
        };
    Ok(queues.iter().filter_map(|queue| queue.counts).map(all).sum())
}

fn by_namespace(
    shares: &[Share],
    packs: &[PackTotal],
    name_of: impl Fn(Uuid) -> Option<String>,
) -> BTreeMap<Uuid, NamespaceUsage> {
    let known = |id| if name_of(id).is_some() { id } else { Uuid::nil() };
    let mut kinds = BTreeMap::<_, KindUsage>::new();
    for share in shares {
        let (kind, is_counted) = kind_of(&share.content);
        let sum = kinds.entry((known(share.namespace), kind)).or_default();
        sum.count += if is_counted { signed(share.count) } else { 0 };
        sum.bytes += signed(share.bytes);
        sum.is_estimate |= share.is_estimate;
    }
    let mut purposes = BTreeMap::<_, PackUsage>::new();
    for (total, purpose) in packs.iter().filter_map(|total| Some((total, purpose_of(total.state)?)))
    {
        let sum = purposes.entry((known(total.namespace), purpose)).or_default();
        sum.packs += signed(total.packs);
        sum.runs += signed(total.runs);
        sum.bytes += signed(total.bytes);
    }
    let mut all = BTreeMap::<_, NamespaceUsage>::new();
    for ((id, kind), sum) in kinds {
        all.entry(id).or_default().kinds.push(KindUsage { kind: kind.into(), ..sum });
    }
    for ((id, purpose), sum) in purposes {
        all.entry(id).or_default().packs.push(PackUsage { purpose: purpose.into(), ..sum });
    }
    for (id, usage) in &mut all {
        usage.namespace = name_of(*id).unwrap_or_default();
        usage.database_bytes = usage.kinds.iter().map(|kind| kind.bytes).sum();
    }
    all
}

/// Also says whether its rows are the things that people count.
fn kind_of(content: &Content) -> (StorageKind, bool) {
    let (kind, is_open, tag) = match content {
        Content::Runs { division, is_open } => {
            let mut kinds = (0..=u8::MAX).map_while(Kind::of);
            // A workflow may have a division of its user's choice.
            let kind = kinds.find(|kind| kind.division() == division.as_deref());
            (kind.or(Some(Kind::Workflow)), *is_open, None)
        }
        Content::OwnedRows { kind, tag } => (Kind::of(*kind), true, Some(*tag)),
        Content::Audit => return (StorageKind::AuditLog, true),
    };
    match kind {
        Some(Kind::Workflow) if is_open => (StorageKind::OpenWorkflows, true),
        Some(Kind::Workflow) => (StorageKind::ClosedWorkflows, true),
        Some(Kind::Activity) => (StorageKind::Activities, true),
        Some(Kind::FunctionRun) => (StorageKind::FunctionRuns, true),
        Some(Kind::Stream) => (StorageKind::Streams, true),
        Some(Kind::Schedule) => (StorageKind::Schedules, is_open),
        Some(Kind::QueueSet) => (StorageKind::Jobs, false),
        Some(Kind::EventBus) => (StorageKind::Events, tag == Some(EVENT_TAG)),
        Some(Kind::NexusOperation | Kind::BatchOperation) | None => {
            (StorageKind::Other, tag.is_none())
        }
    }
}

fn purpose_of(state: PackState) -> Option<PackPurpose> {
    match state {
        PackState::Uploading => None,
        PackState::Used => Some(PackPurpose::ColdRuns),
        PackState::Archive => Some(PackPurpose::Archive),
        PackState::Retired => Some(PackPurpose::Retired),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bus_counts_its_events_and_a_deleted_namespace_loses_its_name() {
        let [shop, deleted] = [1, 2].map(Uuid::from_u128);
        let share = |namespace, content| Share {
            namespace,
            content,
            count: 3,
            bytes: 10,
            is_estimate: false,
        };
        let runs = |kind: Kind| Content::Runs {
            division: kind.division().map(str::to_owned),
            is_open: true,
        };
        let rows = |tag| Content::OwnedRows { kind: Kind::EventBus.number(), tag };
        let shares = [
            share(shop, runs(Kind::EventBus)),
            share(shop, rows(EVENT_TAG)),
            Share { is_estimate: true, ..share(shop, rows(2)) },
            share(deleted, runs(Kind::Workflow)),
            share(Uuid::nil(), Content::Audit),
        ];
        let all = by_namespace(&shares, &[], |id| (id == shop).then(|| "shop".to_owned()));
        let events =
            KindUsage { kind: StorageKind::Events.into(), count: 3, bytes: 30, is_estimate: true };
        assert_eq!((&*all[&shop].namespace, &all[&shop].kinds[..]), ("shop", &[events][..]));
        assert_eq!(
            (all.len(), &*all[&Uuid::nil()].namespace, all[&Uuid::nil()].database_bytes),
            (2, "", 20)
        );
    }
}
