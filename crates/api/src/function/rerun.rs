//! RerunFunction. An invoked run that has failed may have been replayed by itself. The replay of its parent must not do that work again.

use std::sync::Arc;

use engine::Namespace;
use engine::events::event_bus::kept_steps::{Beginning, has_results, has_step, later_work};
use engine::events::event_bus::{Request, Rerun, Work, read};
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use proto::steadfast::api::v1::function_step::Kind as StepKind;
use proto::steadfast::api::v1::{
    FunctionRun, FunctionRunStatus as Status, FunctionStep, WorkState,
};
use tonic::Code;

use super::ask_bus;
use super::function_runs::{described, work_of};
use crate::{Call, Frontend, WireError};

/// A function may invoke itself without an end.
const DEPTH_MAX: usize = 16;
const WAIT: &str = "Wait for its end";

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<own::RerunFunctionRequest>,
) -> Result<own::RerunFunctionResponse, WireError> {
    // The run and the bus may be on different nodes, and a call can only go on to one.
    let run = described(&frontend, &namespace, &request.function_run_id).await?;
    if run.is_endpoint {
        return Err(WireError::failed_precondition(
            "Only a new request runs a durable endpoint again.",
        ));
    }
    if !frontend.node.functions.apps.have_function(namespace.id, &run.function_id).await? {
        return Err(WireError::failed_precondition("The app no longer has this function."));
    }
    let beginning = match (&*request.from_step, request.from_failed_step) {
        ("", false) => Beginning::Start,
        ("", true) => Beginning::FailedStep,
        (step, false) => Beginning::Step(step),
        _ => return Err(WireError::invalid("Set either from_step or from_failed_step.")),
    };
    let (is_replay, catalog) =
        (request.only_if_latest, frontend.node.functions.apps.catalogs.of(namespace.id));
    let run =
        if is_replay { with_results(&frontend, &namespace, run, beginning).await? } else { run };
    if is_replay
        && beginning == Beginning::FailedStep
        && let Some(obstacle) = obstacle(&frontend, &namespace, &run).await?
    {
        return Err(WireError::failed_precondition(format!(
            "{obstacle} Only a forced replay goes on from its failed step."
        )));
    }
    let mut rerun = Box::new(Rerun::new(&run, beginning, request.request_id.clone())?);
    rerun.only_if_latest = is_replay;
    if is_replay {
        rerun.keep_idempotent(&run, &catalog)?;
    }
    follow_invocations(&frontend, &namespace, failed_invocations(&run).collect(), &mut rerun)
        .await?;
    let mut response = ask_bus(&frontend, &namespace, Request::Rerun(rerun)).await?;
    if let Some(id) = response.invoked_rerun {
        return Err(refusal(&id, WAIT));
    }
    if let Some(work) = response.work {
        return Err(needless(&run, work));
    }
    let id = response.ids.pop().ok_or_else(|| {
        WireError::failed_precondition(
            "The function is a singleton, and another run has not ended.",
        )
    })?;
    Ok(own::RerunFunctionResponse { function_run_id: id })
}

fn needless(run: &FunctionRun, Work { state, run_id }: Work) -> WireError {
    let text = match state {
        WorkState::Withdrawn => {
            format!("The application has withdrawn the work of the run {run_id}.")
        }
        _ if run_id == run.id => {
            "The run has not ended, or a later run has got the same events.".to_owned()
        }
        _ => format!("The later run {run_id} has got the same events."),
    };
    WireError::new(Code::AlreadyExists, text)
}

/// Why a run must not go on from its failed step.
pub(crate) async fn obstacle(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    run: &FunctionRun,
) -> Result<Option<String>, WireError> {
    let later = later_work(run, &frontend.node.functions.apps.catalogs.of(namespace.id));
    if !later.is_empty() {
        return Ok(Some(engine::explain::may_have_undone(&later)));
    }
    let text = |id| format!("Its invoked run {id} would start over. Continue that run first.");
    Ok(comes_first(frontend, namespace, run).await?.map(text))
}

/// A failed run that this one has invoked, directly or not, and whose results a new invocation would lose. `None` if this run
/// cannot go on anyway.
pub(crate) async fn comes_first(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    run: &FunctionRun,
) -> Result<Option<String>, WireError> {
    let catalog = frontend.node.functions.apps.catalogs.of(namespace.id);
    let may_go_on = |run: &FunctionRun| later_work(run, &catalog).is_empty();
    let unfinished = |run: &FunctionRun| {
        Vec::from_iter(failed_invocations(run).filter(|it| !it.is_kept && !it.source_id.is_empty()))
    };
    let (mut steps, mut deepest) = (if may_go_on(run) { unfinished(run) } else { vec![] }, None);
    for _ in 0..DEPTH_MAX {
        for step in std::mem::take(&mut steps) {
            let latest = latest_run(frontend, namespace, &step).await?;
            if let Some(latest) = latest.filter(|it| it.status() == Status::Failed && may_go_on(it))
            {
                steps.extend(unfinished(&latest));
                deepest = has_results(&latest).then_some(latest.id).or(deepest);
            }
        }
    }
    Ok(deepest)
}

/// The run of the same work whose results a replay keeps. A later run may have got further, and an earlier one may have the step.
async fn with_results(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    run: FunctionRun,
    beginning: Beginning<'_>,
) -> Result<FunctionRun, WireError> {
    match beginning {
        Beginning::Start => Ok(run),
        Beginning::Step(step) => with_step(frontend, namespace, run, step).await,
        Beginning::FailedStep => match work_of(frontend, namespace, &run).await? {
            Work { state: WorkState::Undone, run_id } if run_id != run.id => {
                described(frontend, namespace, &run_id).await
            }
            _ => Ok(run),
        },
    }
}

/// The run, or the latest of the runs that it repeats, that has reached a step. The run itself if none has.
pub(crate) async fn with_step(
    frontend: &Arc<Frontend>,
    namespace: &Namespace,
    run: FunctionRun,
    step: &str,
) -> Result<FunctionRun, WireError> {
    let mut id = run.rerun_of.clone();
    for _ in 0..DEPTH_MAX {
        if id.is_empty() || has_step(&run, step) {
            break;
        }
        match described(frontend, namespace, &id).await {
            Ok(earlier) if has_step(&earlier, step) => return Ok(earlier),
            Ok(earlier) => id = earlier.rerun_of,
            Err(error) if error.code == Code::NotFound => break,
            Err(error) => return Err(error),
        }
    }
    Ok(run)
}

/// Those that have failed or timed out, and those that a cancel has left open.
fn failed_invocations(run: &FunctionRun) -> impl Iterator<Item = FunctionStep> {
    let invocations = run.steps.iter().filter(|step| step.kind() == StepKind::Invoke);
    invocations.filter(|step| step.has_failed || step.end_time.is_none()).cloned()
}

/// Tells a replay what has become of the failed invocations of its run: it takes over the result of a rerun, or supersedes the failure.
///
/// # Errors
/// FAILED_PRECONDITION if the replay would repeat work whose result it cannot take over.
async fn follow_invocations(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    mut steps: Vec<FunctionStep>,
    rerun: &mut Rerun,
) -> Result<(), WireError> {
    steps.retain(|step| !rerun.keeps(step));
    for depth in 0..DEPTH_MAX {
        for mut step in std::mem::take(&mut steps) {
            let outcome = outcome_of_unanswered(frontend, namespace, &step).await?;
            let has_started = outcome.kind() == OutcomeKind::Started;
            if has_started {
                step.source_id = outcome.run_id;
            } else if outcome.kind() == OutcomeKind::Held && rerun.only_if_latest {
                return Err(WireError::failed_precondition(format!(
                    "Its earlier invocation of {} is still to run: {}. {WAIT}, or force the replay.",
                    step.target, outcome.detail
                )));
            }
            let latest = latest_run(frontend, namespace, &step).await?;
            // A run outlasts its event, so the start of a missing one is on its way.
            let starting = || FunctionRun { id: step.source_id.clone(), ..FunctionRun::default() };
            let Some(latest) = latest.or_else(|| has_started.then(starting)) else { continue };
            match latest.status() {
                Status::Failed | Status::Canceled => {
                    rerun.supersede(&step, &latest);
                    steps.extend(failed_invocations(&latest));
                }
                _ if !rerun.only_if_latest => {}
                Status::Completed if latest.close_time.is_none() => {
                    return Err(refusal(&latest.id, "Its result has expired. Leave this run"));
                }
                Status::Completed if depth == 0 => rerun.keep_invocation(&step, latest)?,
                Status::Completed => {
                    return Err(refusal(&latest.id, "Replay the runs in between first"));
                }
                _ => return Err(refusal(&latest.id, WAIT)),
            }
        }
    }
    Ok(())
}

fn refusal(rerun: &str, remedy: &str) -> WireError {
    WireError::failed_precondition(format!(
        "It would invoke the work of the run {rerun} again. {remedy}, or force the replay."
    ))
}

/// An invocation goes on after its step has timed out or was canceled. Only its event knows how far it has got. Empty for other steps.
async fn outcome_of_unanswered(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    step: &FunctionStep,
) -> Result<own::EventOutcome, WireError> {
    if !step.source_id.is_empty() {
        return Ok(own::EventOutcome::default());
    }
    let pending = || own::EventOutcome {
        kind: OutcomeKind::Held.into(),
        detail: "the server has not passed its event on yet".to_owned(),
        ..own::EventOutcome::default()
    };
    let found = frontend.node.shards.read_bus(namespace, |found| {
        Ok(match read::event(&step.event_id, found)? {
            Some(event) => {
                Some(read::outcome(&event, &step.target, found)?.unwrap_or_else(pending))
            }
            None => None,
        })
    });
    Ok(found.await?.unwrap_or_default())
}

/// The run that a step has invoked, or its latest rerun.
async fn latest_run(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    step: &FunctionStep,
) -> Result<Option<FunctionRun>, WireError> {
    let (function_id, event_id) = (step.target.clone(), step.event_id.clone());
    let invoked = [FunctionRun { function_id, event_id, ..FunctionRun::default() }];
    let found = frontend.node.shards.read_bus(namespace, |found| read::lineages(&invoked, found));
    let lineage = found.await?.pop().unwrap_or_default();
    // If an earlier rerun has completed, a later one that was canceled does not count.
    let done =
        lineage.runs.iter().find(|run| run.state() == WorkState::Done).map(|run| run.id.clone());
    let status = if done.is_some() { Status::Completed } else { Status::Unspecified }.into();
    let rerun = (lineage.latest != lineage.first).then(|| done.unwrap_or(lineage.latest));
    match described(frontend, namespace, rerun.as_ref().unwrap_or(&step.source_id)).await {
        // A completed rerun expires before its failed parent. The start of any other is on its way.
        Err(error) if error.code == Code::NotFound => {
            Ok(rerun.map(|id| FunctionRun { id, status, ..FunctionRun::default() }))
        }
        run => run.map(Some),
    }
}
