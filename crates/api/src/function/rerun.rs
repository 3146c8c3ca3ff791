//! RerunFunction. An invoked run that has failed may have been replayed by itself. The replay of its parent must not do that work again.

use std::sync::Arc;

use engine::Namespace;
use engine::events::event_bus::{Request, Rerun, read};
use node::peers::BULK_LEVEL;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::function_step::Kind as StepKind;
use proto::steadfast::api::v1::{FunctionRun, FunctionRunStatus as Status, FunctionStep};
use tonic::Code;

use super::ask_bus;
use super::function_runs::described;
use crate::{Call, Frontend, WireError};

/// A function may invoke itself without an end.
const DEPTH_MAX: usize = 16;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<own::RerunFunctionRequest>,
) -> Result<own::RerunFunctionResponse, WireError> {
    if !request.from_step.is_empty() {
        frontend.node.check_level(BULK_LEVEL, "runs that begin at a step")?;
    }
    // The run and the bus may be on different nodes, and a call can only go on to one.
    let run = described(&frontend, &namespace, &request.function_run_id).await?;
    if run.is_endpoint {
        return Err(WireError::failed_precondition(
            "Only a new request runs a durable endpoint again.",
        ));
    }
    if frontend.node.functions.apps.catalogs.of(namespace.id).function(&run.function_id).is_none() {
        return Err(WireError::failed_precondition("The app no longer has this function."));
    }
    let made_up = match request.only_if_latest {
        true => made_up(&frontend, &namespace, &run).await?,
        false => Vec::new(),
    };
    let mut rerun = Box::new(Rerun::new(run, &request.from_step, request.request_id)?);
    rerun.only_if_latest = request.only_if_latest;
    for (step, completed) in made_up {
        rerun.keep_invocation(&step, completed)?;
    }
    let mut response = ask_bus(&frontend, &namespace, Request::Rerun(rerun)).await?;
    if let Some(later) = response.later_run {
        let text = format!("The later run {later} has got the same events.");
        return Err(WireError::new(Code::AlreadyExists, text));
    }
    let id = response.ids.pop().ok_or_else(|| {
        WireError::failed_precondition(
            "The function is a singleton, and another run has not ended.",
        )
    })?;
    Ok(own::RerunFunctionResponse { function_run_id: id })
}

fn failed_invocations(run: &FunctionRun) -> impl Iterator<Item = FunctionStep> {
    run.steps.iter().filter(|step| step.kind() == StepKind::Invoke && step.has_failed).cloned()
}

/// The failed invocations of a run, each with the rerun that has completed since.
///
/// # Errors
/// FAILED_PRECONDITION if a replay of the run would repeat a rerun whose result it cannot take over.
async fn made_up(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    run: &FunctionRun,
) -> Result<Vec<(FunctionStep, FunctionRun)>, WireError> {
    let (mut steps, mut made_up) = (Vec::from_iter(failed_invocations(run)), Vec::new());
    for depth in 0..DEPTH_MAX {
        for step in std::mem::take(&mut steps) {
            let Some(latest) = latest_run(frontend, namespace, &step).await? else { continue };
            match latest.status() {
                Status::Failed | Status::Canceled => steps.extend(failed_invocations(&latest)),
                Status::Completed if depth == 0 => made_up.push((step, latest)),
                Status::Completed => {
                    return Err(refusal(&latest, "Replay the runs in between first"));
                }
                _ => return Err(refusal(&latest, "Wait for its end")),
            }
        }
    }
    Ok(made_up)
}

fn refusal(rerun: &FunctionRun, remedy: &str) -> WireError {
    WireError::failed_precondition(format!(
        "It would invoke the work of the run {} again. {remedy}, or force the replay.",
        rerun.id
    ))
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
    let rerun = found.await?.pop().flatten().map(|lineage| lineage.latest);
    match described(frontend, namespace, rerun.as_ref().unwrap_or(&step.source_id)).await {
        // A rerun is newer than the parent, so it has not expired. Its start is on its way.
        Err(error) if error.code == Code::NotFound => {
            Ok(rerun.map(|id| FunctionRun { id, ..FunctionRun::default() }))
        }
        run => run.map(Some),
    }
}
