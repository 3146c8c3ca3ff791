//! Which results a rerun takes over from the run that it repeats (docs/guides/functions.md#rerun-a-function).

use std::collections::BTreeSet;

use proto::steadfast::api::v1::function_step::Kind;
use proto::steadfast::api::v1::{FunctionRun, FunctionRunStatus, FunctionStep};
use serde_json::{Value, json};

use crate::events::functions::Catalog;
use crate::events::functions::event::{CANCELLED, FAILED, FINISHED};
use crate::values::formats::functions::KeptStep;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// The limit for the results that a new run keeps, in bytes. One message takes them there.
const KEPT_MAX: usize = 8 << 20;

/// Where a rerun begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Beginning<'s> {
    Start,
    /// The first step with this id or name.
    Step(&'s str),
    FailedStep,
}

fn began(step: &FunctionStep) -> i64 {
    step.begin_time.as_ref().map_or(0, |time| Timestamp::from_proto(time).0)
}

pub(super) fn ended(step: &FunctionStep) -> i64 {
    step.end_time.as_ref().map_or(i64::MAX, |time| Timestamp::from_proto(time).0)
}

/// Whether a new start would repeat a step that has succeeded.
pub fn has_results(run: &FunctionRun) -> bool {
    run.steps.iter().any(|step| step.end_time.is_some() && !step.has_failed)
}

/// A step that was still being retried is only among the attempts.
pub fn has_step(run: &FunctionRun, wanted: &str) -> bool {
    run.steps.iter().any(|step| step.id == wanted || step.name == wanted)
        || run.attempts.iter().any(|it| it.step_id == wanted || it.step_name == wanted)
}

/// The index of the step that has failed last. `None` if no step has, or if the last failure is only among the attempts.
fn last_failed(run: &FunctionRun) -> Option<usize> {
    // The run that a kept failure comes from has gone on after it.
    let failed = run.steps.iter().enumerate().filter(|(_, step)| step.has_failed && !step.is_kept);
    let (index, step) = failed.max_by_key(|(_, step)| ended(step))?;
    let of_steps = run.attempts.iter().filter(|attempt| !attempt.step_id.is_empty());
    let mut ends = of_steps.filter_map(|attempt| attempt.end_time.as_ref());
    (!ends.any(|end| Timestamp::from_proto(end).0 > ended(step))).then_some(index)
}

/// The names of the work that began after a run's failure, and may have undone its earlier steps.
pub fn later_work(run: &FunctionRun, catalog: &Catalog) -> Vec<String> {
    let last = last_failed(run).map(|index| &run.steps[index]);
    let is_parallel = |step: &&FunctionStep| last.is_some_and(|last| ended(step) > began(last));
    let failures = run.steps.iter().filter(|step| step.has_failed).filter(is_parallel);
    let failed_at = failures.chain(last).map(ended).min().unwrap_or(i64::MAX);
    let has_effects =
        |step: &&FunctionStep| matches!(step.kind(), Kind::Run | Kind::Invoke | Kind::Fetch);
    let steps = run.steps.iter().filter(has_effects);
    let later = steps.filter(|step| !step.has_failed && !step.is_kept && began(step) >= failed_at);
    later.map(|step| step.name.clone()).chain(handlers(run, catalog)).collect()
}

/// The functions that the end of a run triggers, such as `onFailure`.
fn handlers(run: &FunctionRun, catalog: &Catalog) -> Vec<String> {
    let (name, status) = match run.status() {
        FunctionRunStatus::Failed => (FAILED, "Failed"),
        FunctionRunStatus::Canceled => (CANCELLED, "Cancelled"),
        _ => return Vec::new(),
    };
    let parse = |json: &str| serde_json::from_str::<Value>(json).unwrap_or_default();
    let (events, error) = (parse(&run.events_json), parse(&run.output_json));
    let data = json!({
        "function_id": run.function_id, "run_id": run.id, "_inngest": { "status": status },
        "error": error, "event": events[0], "events": events,
    });
    let now = run.close_time.as_ref().map_or(Timestamp(0), Timestamp::from_proto);
    let ends = [name, FINISHED].map(|name| json!({ "name": name, "data": data }));
    let ids = BTreeSet::from_iter(ends.iter().flat_map(|end| catalog.started_by(end, now)));
    // The SDKs register `onFailure` under this id.
    let own = format!("{}-failure", run.function_id);
    ids.into_iter().map(|id| if id == own { "onFailure" } else { id }.to_owned()).collect()
}

/// The steps whose results a rerun keeps, in the order of their ends: those that had ended when the chosen one began, and those
/// that began before its end and have succeeded. None of them can depend on its result.
pub(super) fn kept_steps<'r>(
    run: &'r FunctionRun,
    beginning: Beginning<'_>,
) -> Result<Vec<&'r FunctionStep>, Rejection> {
    let chosen = match beginning {
        Beginning::Start => return Ok(Vec::new()),
        Beginning::FailedStep => last_failed(run),
        Beginning::Step(wanted) if !has_step(run, wanted) => return Err(no_such_step(run, wanted)),
        Beginning::Step(wanted) => {
            let by_id = run.steps.iter().position(|step| step.id == wanted);
            by_id.or_else(|| run.steps.iter().position(|step| step.name == wanted))
        }
    };
    let is_kept = |index: usize, step: &FunctionStep| {
        let Some((at, chosen)) = chosen.map(|at| (at, &run.steps[at])) else { return true };
        let is_earlier = index < at && ended(step) <= began(chosen);
        let is_parallel = index != at && began(step) < ended(chosen);
        is_earlier || is_parallel && has_succeeded(step)
    };
    let with_results = run.steps.iter().enumerate().filter(|(_, step)| step.end_time.is_some());
    let kept = with_results.filter(|(index, step)| is_kept(*index, step));
    let mut kept = Vec::from_iter(kept.map(|(_, step)| step));
    kept.sort_by_key(|step| ended(step));
    Ok(kept)
}

/// A sleep or a wait that has timed out may be the deadline of the step that runs again.
fn has_succeeded(step: &FunctionStep) -> bool {
    !step.has_failed && step.kind() != Kind::Sleep && step.result_json != "null"
}

pub(super) fn keep(step: &FunctionStep) -> KeptStep {
    KeptStep {
        id: step.id.clone(),
        name: step.name.clone(),
        kind: step.kind,
        target: step.target.clone(),
        result: step.result_json.clone().into(),
        has_failed: step.has_failed,
        source_id: step.source_id.clone(),
    }
}

pub(super) fn check_size(kept: &[KeptStep]) -> Result<(), Rejection> {
    if kept.iter().map(|step| step.result.len()).sum::<usize>() > KEPT_MAX {
        return Err(Rejection::FailedPrecondition(format!(
            "The results before this step have more than {KEPT_MAX} bytes. Choose an earlier step."
        )));
    }
    Ok(())
}

fn no_such_step(run: &FunctionRun, from: &str) -> Rejection {
    const NAMED_MAX: usize = 10;
    let failing =
        run.attempts.last().map(|attempt| &attempt.step_name).filter(|name| !name.is_empty());
    let names = run.steps.iter().map(|step| &step.name).chain(failing).take(NAMED_MAX);
    let names = Vec::from_iter(names.map(|name| format!("{:?}", text::cut(name, 60))));
    let known = if names.is_empty() {
        "It has no steps".to_owned()
    } else {
        format!("Its first steps are {}", names.join(", "))
    };
    Rejection::InvalidArgument(format!(
        "from_step: the run has no step {:?}. {known}.",
        text::cut(from, 60)
    ))
}
