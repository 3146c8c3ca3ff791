//! Compares the runs that the server has at the end with what clients and the app have seen.

use std::collections::{BTreeMap, BTreeSet};

use proto::steadfast::api::v1::{FunctionRun, FunctionRunStatus};
use serde_json::Value;

use super::app::{Event, Ledger, StepRecord};
use super::events::Fate;
use super::plan::{BATCH_MAX, CONCURRENCY, LIMITED, Plan, function_id};
use crate::scenarios::permits::{Held, excesses};
use crate::world::Caller;

/// `fates` has all events, by mark.
pub(super) fn check(
    caller: &Caller,
    fates: &BTreeMap<String, Fate>,
    ledger: &Ledger,
    runs: &[FunctionRun],
) {
    let mut found = BTreeMap::<String, Vec<Fate>>::new();
    let mut held = Vec::new();
    let mut done = BTreeSet::new();
    for run in runs {
        let is_doubled = run.status() == FunctionRunStatus::Completed
            && !done.insert((&run.function_id, &run.event_id));
        caller.check(!is_doubled, &run.id, "the work of its event was done twice");
        if !run.rerun_of.is_empty() {
            continue;
        }
        let events: Vec<Event> = serde_json::from_str(&run.events_json).unwrap_or_default();
        let plans = Vec::from_iter(events.into_iter().map(|event| event.data));
        for plan in &plans {
            found.entry(plan.mark.clone()).or_default().push(Fate::Run(run.status()));
        }
        let plan = plans.first().cloned().unwrap_or_default();
        let is_batch =
            (1..=BATCH_MAX).contains(&plans.len()) && plans.iter().all(|it| it.key == plan.key);
        caller.check(is_batch, &run.id, format_args!("it has the events {}", run.events_json));
        check_run(caller, ledger, run, &plan);
        if run.function_id == function_id(LIMITED) {
            held.extend(permits_of(caller, ledger, run, &plan));
        }
    }
    for (mark, fate) in fates {
        let found = found.remove(mark).unwrap_or_else(|| vec![Fate::Dropped]);
        caller.check(
            found == [*fate],
            mark,
            format_args!("it should have {fate:?}, and has {found:?}"),
        );
    }
    found
        .keys()
        .for_each(|mark| caller.problem(format!("{mark}: it has a run, but nobody has sent it")));
    excesses(held, CONCURRENCY).into_iter().for_each(|excess| caller.problem(excess));
}

fn records<'l>(
    ledger: &'l Ledger,
    run: &'l FunctionRun,
) -> impl Iterator<Item = (&'l String, &'l StepRecord)> {
    let from_first = ledger.steps.range((run.id.clone(), String::new())..);
    from_first
        .take_while(|((run_id, _), _)| *run_id == run.id)
        .map(|((_, id), record)| (id, record))
}

fn stored_result(run: &FunctionRun, id: &str) -> Option<Value> {
    serde_json::from_str(&run.steps.iter().find(|step| step.id == id)?.result_json).ok()
}

fn check_run(caller: &Caller, ledger: &Ledger, run: &FunctionRun, plan: &Plan) {
    let mark = &plan.mark;
    caller.count("runs of functions");
    for (id, record) in records(ledger, run) {
        let stored = stored_result(run, id);
        let is_kept = record.result.is_none() || record.result == stored;
        caller.check(
            is_kept,
            mark,
            format_args!("{id} had {:?}, and has {stored:?}", record.result),
        );
        // The answer of the same call has the result, too. If that counts, the call was not over.
        let is_refusal_true = stored.as_ref().is_none_or(|it| !record.refused.contains(it));
        caller.check(
            is_refusal_true,
            mark,
            format_args!("the checkpoint of {id} was refused in a live call"),
        );
        if record.executions.len() > 1 {
            caller.count("steps that have run again after a fault");
            caller.check(
                !caller.is_gentle(),
                mark,
                format_args!("a planned restart has run {id} twice: {record:?}"),
            );
        }
    }
    if run.status() == FunctionRunStatus::Completed {
        let planned =
            Vec::from_iter(plan.steps.iter().enumerate().flat_map(|(place, step)| step.ids(place)));
        let has_steps = planned.iter().all(|id| stored_result(run, id).is_some());
        let is_whole = has_steps && run.output_json == format!("{mark:?}");
        caller.check(is_whole, mark, format_args!("it has completed as {run:?}"));
    }
}

/// Without faults, each execution of a step has a permit. Otherwise that is only certain for the one whose result the run has.
fn permits_of(caller: &Caller, ledger: &Ledger, run: &FunctionRun, plan: &Plan) -> Vec<Held> {
    let mut held = Vec::new();
    for (id, record) in records(ledger, run) {
        let stored = stored_result(run, id);
        for (result, time) in &record.executions {
            if caller.is_gentle() || stored.as_ref() == Some(result) {
                held.push(Held {
                    key: plan.key.clone(),
                    holder: format!("{} {id}", plan.mark),
                    time: time.clone(),
                });
            }
        }
    }
    held
}
