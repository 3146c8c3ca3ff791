//! Keeps the history of recurring work that a call is about to remove (docs/internals/recurring-work.md#removed-work).
//!
//! The entry is written first, and readers ignore it while the work exists. So a crash between the two steps loses nothing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::Namespace;
use engine::events::functions::Function;
use engine::execution::Kind;
use engine::jobs::api::{Batch, JobState, operation};
use engine::jobs::read::list_schedulers;
use engine::jobs::set_of;
use engine::values::recurring::RUNS_MAX;
use engine::values::removed_work;
use engine::workflows::schedule::{self, WORKFLOW_ID_PREFIX};
use engine::workflows::workflow::State;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use node::visibility::{kind_is, open};
use proto::steadfast::api::v1::{
    ListRecurringWorkRequest, RecurringKey, RecurringKind, RecurringRun, RecurringWork, RunOutcome,
};
use store::{Column, Filter, Value};

use super::describe_recurring_work::as_stored;
use super::pages::Pages;
use super::{judge, late};
use crate::{Frontend, WireError};

const AT_A_TIME: usize = 8;
/// How many ids one query of the store has.
const IDS_MAX: usize = 200;

/// Work that does not exist, or cannot be read, gets no entry: its removal must still succeed.
pub(crate) fn keep<'a>(
    frontend: &'a Arc<Frontend>,
    namespace: &'a Arc<Namespace>,
    mut keys: Vec<RecurringKey>,
) -> BoxFuture<'a, Result<(), WireError>> {
    // Boxed, so that each handler does not carry the futures of all four kinds.
    Box::pin(async move {
        let (all, now) = (&frontend.node.removed_work, frontend.node.clock.now());
        let Some(first) = keys.first() else { return Ok(()) };
        let mut room = 0..all.room(namespace.id, first.kind(), &first.job_queue, now);
        keys.retain(|key| all.get(namespace.id, key, now).is_some() || room.next().is_some());
        let entries = Vec::from_iter(keys.iter().map(|key| entry(frontend, namespace, key)));
        let entries: Vec<_> = stream::iter(entries).buffered(AT_A_TIME).collect().await;
        let entries = Vec::from_iter(entries.into_iter().flatten());
        if !entries.is_empty() {
            all.put(namespace.id, &entries, now).await?;
        }
        Ok(())
    })
}

async fn entry(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
) -> Option<RecurringWork> {
    let mut work = [as_stored(frontend, namespace, key).await.ok()?];
    judge::add_places(frontend, namespace, &mut work);
    let [mut work] = work;
    judge::inherit(frontend, namespace, &mut work, RUNS_MAX);
    // A scheduler takes its delayed job along, also if that is due and no worker has asked for it yet.
    let is_open = |run: &&RecurringRun| run.outcome() == RunOutcome::Open;
    let next = work.runs.iter().find(is_open).filter(|_| key.kind() == RecurringKind::JobScheduler);
    let job = match next {
        Some(run) => late::job_of(frontend, namespace, run).await.ok().flatten(),
        None => None,
    };
    let lost = job.filter(|job| job.state() == JobState::Delayed && job.attempts_started == 0);
    let goes_with_it = |run: &RecurringRun| lost.as_ref().is_some_and(|job| job.id == run.id);
    Some(removed_work::entry(work, goes_with_it, frontend.node.clock.now()))
}

/// For a workflow that is terminated or canceled. Most have no cron, and cost only a look at their state.
pub(crate) async fn keep_cron_workflow(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    id: &str,
) -> Result<(), WireError> {
    let (shards, has_cron) = (&frontend.node.shards, |state: &State| state.has_cron());
    // A cold run has ended, so the call must not wait for its bucket.
    match shards.read_within(namespace, id, None, Duration::ZERO, has_cron).await {
        Ok(Some(true)) => {
            keep(frontend, namespace, vec![RecurringKey::new(RecurringKind::CronWorkflow, id)])
                .await
        }
        _ => Ok(()),
    }
}

/// For the cron functions of an app, except those that it still has.
pub(crate) async fn keep_cron_functions(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    app: &str,
    staying: &[Arc<Function>],
) -> Result<(), WireError> {
    let Some(before) = frontend.node.functions.apps.get(namespace.id, app) else { return Ok(()) };
    let stays = |id: &str| staying.iter().any(|it| it.id == id && it.has_crons());
    let gone = before.functions.iter().filter(|it| it.has_crons() && !stays(&it.id));
    keep(
        frontend,
        namespace,
        gone.map(|it| RecurringKey::new(RecurringKind::CronFunction, &it.id)).collect(),
    )
    .await
}

/// For the schedulers that a batch of job operations removes.
pub(crate) async fn keep_schedulers(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    batch: &Batch,
) -> Result<(), WireError> {
    let mut keys = Vec::new();
    // A test with a fake clock has other due times than the readers.
    for operation in batch.operations.iter().filter(|_| batch.now.is_none()) {
        let key = |id: &str| RecurringKey {
            job_queue: operation.queue.clone(),
            ..RecurringKey::new(RecurringKind::JobScheduler, id)
        };
        match &operation.kind {
            Some(operation::Kind::RemoveScheduler(scheduler)) => keys.push(key(&scheduler.id)),
            Some(operation::Kind::Obliterate(it)) if it.cursor.is_none() => {
                keys.extend(Box::pin(first_schedulers(frontend, namespace, key(""))).await?);
            }
            _ => {}
        }
    }
    for of_queue in keys.chunk_by(|one, next| one.job_queue == next.job_queue) {
        keep(frontend, namespace, of_queue.to_vec()).await?;
    }
    Ok(())
}

/// One page of the schedulers of a queue, which is more than a day has room for.
async fn first_schedulers(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    queue: RecurringKey,
) -> Result<Vec<RecurringKey>, WireError> {
    let (node, request) =
        (&frontend.node, ListRecurringWorkRequest { only_problems: true, ..Default::default() });
    let now = node.clock.now();
    let read = node.shards.read_set(namespace, set_of(&queue.job_queue), |found| {
        list_schedulers(&request, &queue, found, now)
    });
    let all = read.await?.map(|page| page.work).unwrap_or_default();
    Ok(all
        .into_iter()
        .filter_map(|work| work.key)
        .filter(|key| key.job_queue == queue.job_queue)
        .collect())
}

/// Those of the entries whose work has not come back.
pub(crate) async fn still_removed(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    mut entries: Vec<Arc<RecurringWork>>,
) -> Result<Vec<Arc<RecurringWork>>, WireError> {
    for kind in RecurringKind::ALL {
        let of_kind =
            entries.iter().filter_map(|it| it.key.as_ref()).filter(|key| key.kind() == kind);
        let existing = match Vec::from_iter(of_kind.map(|key| key.id.clone())) {
            ids if ids.is_empty() => continue,
            ids if kind == RecurringKind::Schedule => {
                existing_schedules(frontend, namespace, &ids).await?
            }
            _ => existing_of(frontend, namespace, kind).await?,
        };
        let is_back = |key: &RecurringKey| {
            key.kind() == kind && existing.contains(&(key.job_queue.clone(), key.id.clone()))
        };
        entries.retain(|it| !it.key.as_ref().is_some_and(is_back));
    }
    Ok(entries)
}

/// Each with its queue and its id.
type Existing = BTreeSet<(String, String)>;

async fn existing_schedules(
    frontend: &Frontend,
    namespace: &Namespace,
    ids: &[String],
) -> Result<Existing, WireError> {
    let mut existing = Existing::new();
    for some in ids.chunks(IDS_MAX) {
        let values = some.iter().map(|id| Value::Text(schedule::workflow_id(id))).collect();
        let filter = Filter::And(vec![
            kind_is(Kind::Schedule),
            open(),
            Filter::In { column: Column::WorkflowId, values },
        ]);
        let rows = frontend.node.store.list(namespace.id, &filter, &[], None, IDS_MAX).await?.rows;
        let found = rows.iter().filter_map(|(key, _)| key.id.strip_prefix(WORKFLOW_ID_PREFIX));
        existing.extend(found.map(|id| (String::new(), id.to_owned())));
    }
    Ok(existing)
}

/// For the kinds whose search for problems reads all work.
async fn existing_of(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    kind: RecurringKind,
) -> Result<Existing, WireError> {
    let (mut pages, mut existing) = (Pages::with_problems(kind), Existing::new());
    while let Some(page) = pages.read(frontend, namespace).await? {
        existing.extend(
            page.into_iter().filter_map(|work| work.key).map(|key| (key.job_queue, key.id)),
        );
    }
    Ok(existing)
}
