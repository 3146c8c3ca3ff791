//! Finds a run that no worker has begun. A schedule only hears of the end of a run, so the reader asks the run itself.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use engine::Namespace;
use engine::jobs::api::{Get, Job, Operation, operation, outcome};
use engine::jobs::set_of;
use engine::values::recurring::{LATE_AFTER, LISTED_RUNS_MAX, may_be_late};
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::{
    DescribeFunctionRunRequest, RecurringKind, RecurringRun, RecurringState, RecurringWork,
    RunOutcome,
};
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::EventType;
use proto::{COMMAND_WAITS, CRONTAB_QUEUE_PREFIX};
use uuid::Uuid;

use super::time_of;
use crate::api::GetWorkflowExecutionHistoryRequest;
use crate::own_call::call;
use crate::{Frontend, WireError};

/// A runner marks a job whose command must wait this soon after it has taken it.
const WAIT_MARKED_WITHIN: Duration = Duration::from_secs(30);
const BEGUN_MAX: usize = 50_000;
/// A workflow with more events, such as signals, counts as begun.
const EVENTS_READ: i32 = 20;

/// The long runs that are known to have begun, by namespace, id and due time. So each is asked only once.
#[derive(Default)]
pub(crate) struct BegunRuns(Mutex<BTreeSet<(Uuid, String, i64)>>);

fn kind_of(work: &RecurringWork) -> RecurringKind {
    work.key.as_ref().map(|key| key.kind()).unwrap_or_default()
}

pub(super) fn may_have_late_run(frontend: &Frontend, work: &RecurringWork) -> bool {
    let is_due = |health| may_be_late(health, time_of(frontend, kind_of(work)));
    // The skips behind a run that has not begun have that as their cause.
    let is_undecided = work.state() == RecurringState::Ok || work.unwanted_skip_count > 0;
    is_undecided && work.health.as_ref().is_some_and(is_due)
}

pub(super) async fn note_late_run(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    work: &mut RecurringWork,
) {
    let (kind, begun) = (kind_of(work), &frontend.begun_runs.0);
    let due_by = time_of(frontend, kind).before(LATE_AFTER);
    let open = work
        .runs
        .iter()
        .rev()
        .filter(|run| run.outcome() == RunOutcome::Open && !run.id.is_empty());
    for run in Vec::from_iter(open.take(LISTED_RUNS_MAX).cloned()) {
        let due = run.due_time.as_ref().map_or(due_by, Timestamp::from_proto);
        let known = (namespace.id, format!("{} {}", run.job_queue, run.id), due.0);
        if due > due_by || lock(begun).contains(&known) {
            continue;
        }
        match has_begun(frontend, namespace, kind, &run).await {
            Ok(Some(false)) => {
                (work.state, work.late_run) = (RecurringState::Overdue.into(), Some(run));
                return;
            }
            Ok(Some(true)) if lock(begun).len() >= BEGUN_MAX => lock(begun).clear(),
            Ok(Some(true)) => drop(lock(begun).insert(known)),
            // The grace period still covers a run that cannot be read.
            Ok(None) | Err(_) => {}
        }
    }
}

/// `None` for a job that is gone, or that has a delay of its own.
async fn has_begun(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    kind: RecurringKind,
    run: &RecurringRun,
) -> Result<Option<bool>, WireError> {
    let name = namespace.name.to_string();
    if run.is_job() {
        let job = job_of(frontend, namespace, run).await?;
        return Ok(
            job.and_then(|job| has_job_begun(&job, &run.job_queue, frontend.node.clock.now()))
        );
    }
    if kind == RecurringKind::CronFunction {
        let request = DescribeFunctionRunRequest {
            namespace: name,
            function_run_id: run.id.clone(),
            ..Default::default()
        };
        let found = call(frontend, request).await?.run.unwrap_or_default();
        // A call of the app may still turn out not to reach it, so only a step proves the beginning.
        let is_waiting = found.start_time.is_none() || found.blocked_time.is_some();
        return Ok(if found.steps.is_empty() { is_waiting.then_some(false) } else { Some(true) });
    }
    let execution =
        Some(WorkflowExecution { workflow_id: run.id.clone(), run_id: run.run_id.clone() });
    let request = GetWorkflowExecutionHistoryRequest {
        namespace: name,
        execution,
        maximum_page_size: EVENTS_READ,
        ..Default::default()
    };
    let page = call(frontend, request).await?;
    let mut events = page.history.iter().flat_map(|history| &history.events);
    Ok(Some(
        !page.next_page_token.is_empty()
            || events.any(|it| it.event_type() == EventType::WorkflowTaskStarted),
    ))
}

fn has_job_begun(job: &Job, queue: &str, now: Timestamp) -> Option<bool> {
    if job.attempts_started == 0 && job.finished_at.is_none() {
        return job.due_at.is_none_or(|at| at <= now.before(LATE_AFTER).millis()).then_some(false);
    }
    if !queue.starts_with(CRONTAB_QUEUE_PREFIX) {
        return Some(true);
    }
    let waits = job.progress.as_ref().is_some_and(|it| it.text == COMMAND_WAITS);
    let may_yet_wait = job.started_at > Some(now.before(WAIT_MARKED_WITHIN).millis());
    if waits { Some(false) } else { (!may_yet_wait).then_some(true) }
}

pub(super) async fn job_of(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    run: &RecurringRun,
) -> Result<Option<Job>, WireError> {
    let get = Get { ids: vec![run.id.clone()], ..Get::default() };
    let operation = Operation {
        queue: run.job_queue.clone(),
        kind: Some(operation::Kind::Get(get)),
        ..Default::default()
    };
    let (node, set) = (&frontend.node, set_of(&run.job_queue));
    match node.shards.read_jobs(namespace, set, &operation, node.clock.now()).await?.kind {
        Some(outcome::Kind::Jobs(mut found)) => Ok(found.jobs.pop()),
        _ => Ok(None),
    }
}
