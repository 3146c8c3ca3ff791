//! Compares the server's data at the end of a run with what the server has acknowledged and shown before.

mod activities;

use std::collections::BTreeMap;

use client::payload;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::{EventType, WorkflowExecutionStatus as Status};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use tonic::Code;

use super::clients::successor;
use super::context::Context;
use super::ledger::{ExpectedEnd, Ledger, Workflow, digest, seen};
use super::plan::{Activity, Plan, Step};
use super::progress::Progress;
use super::{Histories, Runs};
use crate::check::history;

/// Reads and checks all histories.
pub(super) async fn histories(context: &Context) -> Option<Histories> {
    let mut histories = Histories::new();
    for info in context.list(&context.namespace, "").await? {
        let WorkflowExecution { workflow_id: id, run_id } =
            info.execution.clone().unwrap_or_default();
        let events = context.history(&context.namespace, &id, &run_id).await?;
        let mut problems = check_described(context, &id, &run_id, &info).await?;
        problems.extend(check_listed(&info, &events));
        problems.extend(check_run(&context.ledger(), &id, &run_id, &events));
        if context.is_gentle() {
            problems.extend(check_no_task_is_lost(&events));
        }
        context.report(&format!("{id} {run_id}"), &problems);
        context.count("histories compared");
        histories.entry(id).or_default().insert(run_id, events);
    }
    let ledger = context.ledger();
    for (id, workflow) in &ledger.workflows {
        context.report(id, &check_workflow(workflow, histories.get(id)));
        if workflow.expected_end == ExpectedEnd::Planned {
            check_plan(context, &workflow.plan, &histories);
        }
    }
    for (run_id, id) in &ledger.runs {
        // Children are not deleted with their parents.
        let may_be_gone =
            ledger.workflows.get(id).is_some_and(|it| it.expected_end != ExpectedEnd::Planned);
        let exists = histories.get(id).is_some_and(|runs| runs.contains_key(run_id));
        context.check(
            exists || may_be_gone,
            id,
            format_args!("run {run_id} had tasks, but does not exist"),
        );
    }
    Some(histories)
}

fn check_run(ledger: &Ledger, id: &str, run_id: &str, events: &[HistoryEvent]) -> Vec<String> {
    let mut problems = history::check(events);
    problems.extend(check_shown(ledger, run_id, events));
    problems.extend(check_workflow_tasks(ledger, run_id, events));
    problems.extend(activities::check(ledger, run_id, events));
    if ledger.expected_end(id) == ExpectedEnd::Planned {
        problems.extend(Progress::of(events).problems);
    }
    // These are the times that the code of a workflow reads.
    let tasks = events.iter().filter(|event| event.event_type() == EventType::WorkflowTaskStarted);
    if !tasks.map(|event| event.event_time.map(|time| (time.seconds, time.nanos))).is_sorted() {
        problems.push(String::from("its time runs backwards"));
    }
    problems
}

/// The workers answer each task in time, so a task that times out after its start has not reached one.
fn check_no_task_is_lost(events: &[HistoryEvent]) -> Vec<String> {
    let planned_failures = |scheduled: i64| match &events.get(scheduled as usize - 1)?.attributes {
        Some(A::ActivityTaskScheduledEventAttributes(a)) => {
            payload::to_json::<Activity>(a.input.as_ref()).map(|it| it.failures)
        }
        _ => None,
    };
    let lost = events.iter().filter(|event| match &event.attributes {
        Some(A::WorkflowTaskTimedOutEventAttributes(a)) => a.started_event_id != 0,
        Some(A::ActivityTaskStartedEventAttributes(a)) => {
            a.attempt > 1 + planned_failures(a.scheduled_event_id).unwrap_or(0)
        }
        Some(A::ActivityTaskTimedOutEventAttributes(_)) => true,
        _ => false,
    });
    lost.map(|event| format!("event {} shows a lost task", event.event_id)).collect()
}

/// A plan must have exactly its runs. A child must have got each of its parent's signals once, in order.
fn check_plan(context: &Context, plan: &Plan, histories: &Histories) {
    let runs_of = |plan: &Plan| histories.get(&plan.id).into_iter().flat_map(Runs::values);
    let mut statuses =
        Vec::from_iter(runs_of(plan).filter_map(|events| events.last().map(status_after)));
    statuses.sort();
    let mut planned = vec![Status::Completed];
    planned.extend(plan.fails_first.then_some(Status::Failed));
    let continued = plan.steps.iter().filter(|step| **step == Step::ContinueAsNew);
    planned.extend(continued.map(|_| Status::ContinuedAsNew));
    context.check(
        statuses == planned,
        &plan.id,
        format_args!("it has the runs {statuses:?}, but {plan:?}"),
    );
    for child in plan.children() {
        context.count("children");
        let sent = child.signals_from_parent();
        let received =
            Vec::from_iter(runs_of(child).flat_map(|events| Progress::of(events).messages));
        let is_exact = received == Vec::from_iter((0..sent).map(|number| number.to_string()));
        context.check(
            is_exact,
            &child.id,
            format_args!("it was sent {sent} signals, and has {received:?}"),
        );
        check_plan(context, child, histories);
    }
}

/// Waits until the workflows are gone whose deletion the server has acknowledged.
pub(super) async fn await_deletions(context: &Context) -> Option<()> {
    let deleted: Vec<String> = {
        let ledger = context.ledger();
        let deleted = ledger
            .workflows
            .values()
            .filter(|workflow| workflow.expected_end == ExpectedEnd::Deleted);
        deleted.map(|workflow| workflow.plan.id.clone()).collect()
    };
    for id in deleted {
        let mut backoff = context.backoff();
        while context.may(&id, &context.describe(&id, ""), Code::NotFound).await? {
            backoff.wait().await;
        }
    }
    Some(())
}

/// Checks that the entry in the list agrees with the history.
fn check_listed(info: &WorkflowExecutionInfo, events: &[HistoryEvent]) -> Vec<String> {
    let mut problems = Vec::new();
    let status = events.last().map_or(Status::Unspecified, status_after);
    if info.status() != status {
        problems.push(format!("it is listed as {:?}, but is {status:?}", info.status()));
    }
    if status == Status::Running {
        problems.push(String::from("it does not end"));
    } else if info.history_length != events.len() as i64 {
        problems.push(format!("it is listed with {} events", info.history_length));
    }
    problems
}

async fn check_described(
    context: &Context,
    id: &str,
    run_id: &str,
    listed: &WorkflowExecutionInfo,
) -> Option<Vec<String>> {
    let described = context.must(id, &context.describe(id, run_id)).await?;
    let mut problems = Vec::new();
    let info = described.workflow_execution_info.unwrap_or_default();
    if (info.status, info.history_length) != (listed.status, listed.history_length) {
        problems.push(format!("it is described as {:?}", info.status()));
    }
    if info.status() == Status::Terminated {
        return Some(problems);
    }
    let pending = described.pending_activities.len()
        + described.pending_children.len()
        + usize::from(described.pending_workflow_task.is_some());
    if pending != 0 {
        problems.push(format!(
            "it is closed, but has {pending} pending activities, children or workflow tasks"
        ));
    }
    Some(problems)
}

fn status_after(last: &HistoryEvent) -> Status {
    match last.event_type() {
        EventType::WorkflowExecutionCompleted => Status::Completed,
        EventType::WorkflowExecutionFailed => Status::Failed,
        EventType::WorkflowExecutionCanceled => Status::Canceled,
        EventType::WorkflowExecutionTerminated => Status::Terminated,
        EventType::WorkflowExecutionTimedOut => Status::TimedOut,
        EventType::WorkflowExecutionContinuedAsNew => Status::ContinuedAsNew,
        _ => Status::Running,
    }
}

/// Checks that the events which the server has shown before have not changed.
fn check_shown(ledger: &Ledger, run_id: &str, events: &[HistoryEvent]) -> Vec<String> {
    let Some(shown) = ledger.events.get(run_id) else {
        return Vec::new();
    };
    let now: BTreeMap<i64, u64> =
        events.iter().map(|event| (event.event_id, digest(event))).collect();
    let changed = shown.iter().filter(|(id, digest)| now.get(id) != Some(digest));
    changed.map(|(id, _)| format!("event {id} has changed since the server showed it")).collect()
}

/// Checks that the history has each acknowledged completion of a workflow task once, after the very events that its worker saw.
fn check_workflow_tasks(ledger: &Ledger, run_id: &str, events: &[HistoryEvent]) -> Vec<String> {
    let mut problems = Vec::new();
    for completion in ledger.workflow_tasks.get(run_id).into_iter().flatten() {
        let identity = &completion.identity;
        let tasks = Vec::from_iter(events.iter().filter_map(|event| match &event.attributes {
            Some(A::WorkflowTaskCompletedEventAttributes(a)) if a.identity == *identity => {
                Some(a.started_event_id)
            }
            _ => None,
        }));
        if tasks != [completion.started_event_id] {
            problems.push(format!(
                "{completion:?} was acknowledged, and has ended the tasks {tasks:?}"
            ));
        }
        for then in
            completion.seen.iter().filter(|then| !events.iter().any(|event| seen(event) == **then))
        {
            problems.push(format!("{identity} saw {then:?}, which the history does not have"));
        }
    }
    problems
}

/// Checks all runs of a workflow against what the server has acknowledged to its client.
fn check_workflow(workflow: &Workflow, runs: Option<&Runs>) -> Vec<String> {
    let Some(runs) = runs else {
        let acknowledged =
            workflow.run_id.is_some() || workflow.signals.values().any(|s| s.acknowledged);
        let may_be_gone =
            matches!(workflow.expected_end, ExpectedEnd::Deleted | ExpectedEnd::Unknown);
        let lost = acknowledged && !may_be_gone;
        return if lost {
            vec![String::from("it was acknowledged, but does not exist")]
        } else {
            Vec::new()
        };
    };
    let mut problems = Vec::new();
    let first = runs.iter().find(|(run_id, events)| {
        matches!(events.first().and_then(|event| event.attributes.as_ref()),
            Some(A::WorkflowExecutionStartedEventAttributes(a)) if a.first_execution_run_id == **run_id)
    });
    let Some((first, _)) = first else {
        return vec![String::from("it has no first run")];
    };
    let chain = chain(first, runs);
    if chain.len() != runs.len() {
        problems.push(format!("{} runs, but {} in the chain", runs.len(), chain.len()));
    }
    if workflow.run_id.as_ref().is_some_and(|run_id| !chain.contains(&run_id.as_str())) {
        problems.push(format!(
            "run {:?} was acknowledged, but the first run is {first}",
            workflow.run_id
        ));
    }
    let last = chain.last().and_then(|run_id| runs.get(*run_id)?.last()).map(status_after);
    let ended_well = match workflow.expected_end {
        ExpectedEnd::Planned => last == Some(Status::Completed),
        ExpectedEnd::Unknown => matches!(last, Some(Status::Completed | Status::Terminated)),
        ExpectedEnd::Terminated => last == Some(Status::Terminated),
        ExpectedEnd::Deleted => false,
    };
    if !ended_well {
        problems.push(format!("it is {last:?}, expected {:?}", workflow.expected_end));
    }
    problems.extend(check_signals(workflow, runs));
    problems
}

fn check_signals(workflow: &Workflow, runs: &Runs) -> Vec<String> {
    let mut problems = Vec::new();
    let mut taken: BTreeMap<&str, usize> = BTreeMap::new();
    for event in runs.values().flatten() {
        if let Some(A::WorkflowExecutionSignaledEventAttributes(a)) = &event.attributes {
            *taken.entry(&a.request_id).or_default() += 1;
        }
    }
    for (request_id, signal) in &workflow.signals {
        let times = taken.remove(request_id.as_str()).unwrap_or_default();
        // A run recognises repeated signals, but the runs that follow it do not.
        let often = times > if workflow.plan.has_one_run() { 1 } else { runs.len() };
        if often || (signal.acknowledged && times == 0) {
            let said = if signal.acknowledged { "acknowledged" } else { "unanswered" };
            problems.push(format!("{said} signal {request_id} is in the history {times} times"));
        }
    }
    let others: usize = taken.values().sum();
    let planned: usize =
        workflow.plan.children().map(|child| child.signals_to_parent().len()).sum();
    if others > planned {
        problems
            .push(format!("it has {others} signals of no client, and its children send {planned}"));
    }
    problems
}

/// A run and the runs that follow it.
fn chain<'a>(first: &'a str, runs: &'a Runs) -> Vec<&'a str> {
    let mut chain = vec![first];
    while let Some(next) = chain
        .last()
        .and_then(|run_id| runs.get(*run_id)?.last())
        .and_then(successor)
        .and_then(|next| runs.get_key_value(&next))
        .filter(|(next, _)| !chain.contains(&next.as_str()))
    {
        chain.push(next.0);
    }
    chain
}
