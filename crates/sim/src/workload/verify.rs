//! Compares the final histories with the ledger (docs/internals/simulation.md#checks).

use std::collections::BTreeMap;

use crash::check::{history, linearizable};
use proto::temporal::api::enums::v1::{EventType, WorkflowExecutionStatus as Status};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::ListWorkflowExecutionsRequest;

use super::ledger::{Completion, Ledger, seen};
use super::plan::{Progress, Step};
use super::sdk::Sdk;
use crate::trace;

/// By run id.
pub(super) type Runs = BTreeMap<String, Run>;

pub(super) struct Run {
    workflow_id: String,
    /// As the list shows it.
    status: Status,
    events: Vec<HistoryEvent>,
}

/// Adds all runs of a namespace.
pub(super) async fn read_runs(sdk: &Sdk, runs: &mut Runs) -> Option<()> {
    let mut request =
        ListWorkflowExecutionsRequest { namespace: sdk.namespace.clone(), ..Default::default() };
    loop {
        let page = sdk.must(&sdk.namespace, &request).await?;
        for info in page.executions {
            let (status, execution) = (info.status(), info.execution?);
            let events = sdk.history(&execution.workflow_id, &execution.run_id).await?;
            runs.insert(
                execution.run_id,
                Run { workflow_id: execution.workflow_id, status, events },
            );
        }
        if page.next_page_token.is_empty() {
            return Some(());
        }
        request.next_page_token = page.next_page_token;
    }
}

pub(super) fn check(ledger: &Ledger, runs: &Runs) {
    for (run_id, run) in runs {
        trace::count("runs");
        for problem in check_run(run) {
            trace::problem(format_args!("{} {run_id}: {problem}", run.workflow_id));
        }
    }
    for completion in &ledger.completions {
        if let Err(problem) = check_completion(completion, runs) {
            trace::problem(format_args!("{} of {}: {problem}", completion.mark, completion.run_id));
        }
    }
    for (id, plan) in &ledger.plans {
        check_plan(id, plan, 0, runs);
    }
    for (id, calls) in &ledger.calls {
        let changes =
            linearizable::changes(runs_of(id, runs).map(|(run_id, run)| (&**run_id, &*run.events)));
        trace::detail(format_args!("the changes of {id}: {changes:?}"));
        if let Err(violation) = linearizable::check(&changes, calls) {
            trace::problem(format_args!("{id} is not linearizable: {violation}"));
        }
    }
}

/// The workers answer each task in time, so a task that times out after its start has not reached one.
pub(super) fn check_no_task_is_lost(runs: &Runs) {
    let is_lost = |event: &&HistoryEvent| match &event.attributes {
        Some(A::WorkflowTaskTimedOutEventAttributes(a)) => a.started_event_id != 0,
        Some(A::ActivityTaskStartedEventAttributes(a)) => a.attempt > 1,
        Some(A::ActivityTaskTimedOutEventAttributes(_)) => true,
        _ => false,
    };
    for (run_id, Run { workflow_id, events, .. }) in runs {
        for HistoryEvent { event_id, .. } in events.iter().filter(is_lost) {
            trace::problem(format_args!(
                "{workflow_id} {run_id}: event {event_id} shows a lost task"
            ));
        }
    }
}

fn runs_of<'a>(id: &str, runs: &'a Runs) -> impl Iterator<Item = (&'a String, &'a Run)> {
    runs.iter().filter(move |(_, run)| run.workflow_id == id)
}

fn check_run(run: &Run) -> Vec<String> {
    let mut problems = history::check(&run.events);
    problems.extend(Progress::of(&run.events).failures);
    if run.status == Status::Running {
        problems.push("it is open".to_owned());
    }
    // These are the times that the code of a workflow reads.
    let tasks =
        run.events.iter().filter(|event| event.event_type() == EventType::WorkflowTaskStarted);
    if !tasks.map(|event| event.event_time.map(|time| (time.seconds, time.nanos))).is_sorted() {
        problems.push("its time runs backwards".to_owned());
    }
    problems
}

fn check_completion(completion: &Completion, runs: &Runs) -> Result<(), String> {
    let events = &runs.get(&completion.run_id).ok_or("its run is lost")?.events;
    let is_it = |event: &HistoryEvent| match &event.attributes {
        Some(A::WorkflowTaskCompletedEventAttributes(a)) => a.identity == completion.mark,
        Some(A::ActivityTaskCompletedEventAttributes(a)) => a.identity == completion.mark,
        _ => false,
    };
    match events.iter().filter(|event| is_it(event)).count() {
        1 => {}
        count => return Err(format!("it was acknowledged, and the history has it {count} times")),
    }
    match events.iter().zip(&completion.seen).find(|(event, then)| seen(event) != **then) {
        Some((event, then)) => Err(format!("the worker saw {then:?} in place of {event:?}")),
        None => Ok(()),
    }
}

/// A workflow must have run once, and must have got each of its parent's signals once, in order.
fn check_plan(id: &str, plan: &[Step], signals: usize, runs: &Runs) {
    let mut statuses = Vec::from_iter(runs_of(id, runs).map(|(_, run)| run.status));
    statuses.sort();
    let continued = plan
        .iter()
        .filter(|step| matches!(step, Step::ContinueAsNew))
        .map(|_| Status::ContinuedAsNew);
    if !statuses.iter().copied().eq([Status::Completed].into_iter().chain(continued)) {
        trace::problem(format_args!("{id} has the runs {statuses:?}, but the plan {plan:?}"));
    }
    let received =
        Vec::from_iter(runs_of(id, runs).flat_map(|(_, run)| Progress::of(&run.events).received));
    if received != Vec::from_iter((0..signals).map(|number| number.to_string())) {
        trace::problem(format_args!(
            "{id} was sent {signals} signals, and has received {received:?}"
        ));
    }
    for step in plan {
        if let Step::Child { id, plan, signals } = step {
            trace::count("children");
            check_plan(id, plan, *signals, runs);
        }
    }
}
