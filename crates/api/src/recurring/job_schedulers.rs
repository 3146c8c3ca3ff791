//! Job schedulers as recurring work. A list has them by set, queue and id, and its page token is the last key.

use std::sync::Arc;

use engine::Namespace;
use engine::jobs::api::outcome;
use engine::jobs::read::{describe_scheduler, list_schedulers};
use engine::jobs::request::scheduler_change;
use engine::jobs::set_of;
use futures_util::future::try_join_all;
use prost::Message as _;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, ListRecurringWorkRequest, ListRecurringWorkResponse,
    RecurringHealth, RecurringKey, RecurringKind, RecurringRun, RecurringState, RecurringWork,
    RunOutcome,
};
use rpc::error::{CallError, WireError};

use crate::Frontend;

const SETS_AT_A_TIME: usize = 8;
/// The id of the entry that stands in for the schedulers of a damaged set. It is the last of its set.
const UNREADABLE: &str = "(unreadable)";

pub(super) async fn list(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    request: &ListRecurringWorkRequest,
) -> Result<ListRecurringWorkResponse, WireError> {
    let after = RecurringKey::decode(request.next_page_token.clone())
        .map_err(|_| WireError::invalid_page_token())?;
    let first = if after.job_queue.is_empty() { "" } else { set_of(&after.job_queue) };
    let mut sets = frontend.node.shards.queue_sets(namespace.id).await?;
    sets.retain(|set| **set > *first || (**set == *first && !is_stand_in(&after)));
    sets.sort();
    sets.dedup();
    let mut page = ListRecurringWorkResponse::default();
    for some in sets.chunks(SETS_AT_A_TIME) {
        let mut reads = Vec::new();
        for set in some {
            let after = if **set == *first { after.clone() } else { RecurringKey::default() };
            reads.push(of_set(frontend, namespace, request, set, after));
        }
        let found = try_join_all(reads).await?;
        page.work.extend(found.into_iter().flatten());
        if page.work.len() > page_size(request) {
            page.work.truncate(page_size(request));
            let last = page.work.last().and_then(|work| work.key.clone());
            page.next_page_token = last.unwrap_or_default().encode_to_vec().into();
            break;
        }
    }
    Ok(page)
}

fn page_size(request: &ListRecurringWorkRequest) -> usize {
    request.page_size.unsigned_abs() as usize
}

/// The schedulers of a set that come after a key: all of them, or more than a page.
async fn of_set(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    request: &ListRecurringWorkRequest,
    set: &str,
    mut after: RecurringKey,
) -> Result<Vec<RecurringWork>, CallError> {
    let (shards, now, mut work) = (&frontend.node.shards, frontend.node.clock.now(), Vec::new());
    while work.len() <= page_size(request) {
        let read = shards
            .read_set(namespace, set, |found| list_schedulers(request, &after, found, now))
            .await?;
        // One damaged set must not hide the problems of all other work.
        let Ok(page) = read else {
            tracing::warn!(namespace = %namespace.name, %set, "job schedulers are not listed, because a row is damaged");
            if UNREADABLE.contains(request.search.as_str()) {
                work.push(stand_in(set));
            }
            break;
        };
        work.extend(page.work);
        let Some(next) = page.next else { break };
        after = next;
    }
    Ok(work)
}

/// It is failing, so lists, metrics and alerts all show the damage.
fn stand_in(set: &str) -> RecurringWork {
    let key = RecurringKey::new(RecurringKind::JobScheduler, UNREADABLE);
    let failure = RecurringRun {
        outcome: RunOutcome::Failed.into(),
        error: "the schedulers of this queue set cannot be listed, because a row is damaged"
            .to_owned(),
        ..RecurringRun::default()
    };
    RecurringWork {
        key: Some(RecurringKey { job_queue: set.to_owned(), ..key }),
        state: RecurringState::Failing.into(),
        health: Some(RecurringHealth { failure: Some(failure), ..RecurringHealth::default() }),
        ..RecurringWork::default()
    }
}

/// Whether a list has this entry in the place of schedulers that it lacks.
pub(crate) fn is_stand_in(key: &RecurringKey) -> bool {
    key.kind() == RecurringKind::JobScheduler && key.id == UNREADABLE
}

pub(super) async fn describe(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
) -> Result<RecurringWork, WireError> {
    if is_stand_in(key) {
        let all = ListRecurringWorkRequest { page_size: i32::MAX, ..Default::default() };
        let set = set_of(&key.job_queue);
        let mut listed = of_set(frontend, namespace, &all, set, RecurringKey::default()).await?;
        if let Some(work) = listed.pop_if(|work| *work == stand_in(set)) {
            return Ok(work);
        }
    }
    let (shards, now) = (&frontend.node.shards, frontend.node.clock.now());
    let read = shards
        .read_set(namespace, set_of(&key.job_queue), |found| describe_scheduler(key, found, now))
        .await?;
    read.map_err(CallError::Rejected)?.ok_or_else(|| {
        WireError::not_found(format!("the job queue {} has no scheduler {}", key.job_queue, key.id))
    })
}

pub(super) async fn change(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
    request: &ChangeRecurringWorkRequest,
) -> Result<(), WireError> {
    // A batch would create the set of a queue that does not exist.
    describe(frontend, namespace, key).await?;
    let (set, batch) = (set_of(&key.job_queue), scheduler_change(key, request));
    let mut outcomes = frontend.node.shards.submit_jobs(namespace, set, batch).await?;
    match outcomes.pop().and_then(|outcome| outcome.kind) {
        Some(outcome::Kind::Refusal(refusal)) => {
            Err(WireError::failed_precondition(refusal.message))
        }
        _ => Ok(()),
    }
}
