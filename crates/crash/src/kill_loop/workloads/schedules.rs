//! Schedules. Every second must have exactly one action, even if the server was down in this second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::search::search_attributes::value::parse_datetime;
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{
    IntervalSpec, Schedule, ScheduleAction, SchedulePatch, SchedulePolicies, ScheduleSpec,
};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    CreateScheduleRequest, DescribeScheduleRequest, DescribeScheduleResponse, PatchScheduleRequest,
};
use server::clock::{Clock, SystemClock};
use tokio::task::JoinSet;
use tonic::Code;

use super::decide::ECHO;
use super::{QUEUE, runs_of};
use crate::api;
use crate::error::Error;
use crate::kill_loop::context::Context;

const PREFIX: &str = "tick-";

/// Starts two schedules. The actions of the first one may overlap, those of the second one wait for each other.
pub(super) fn start(context: &Arc<Context>, clients: &mut JoinSet<()>) {
    for (name, overlap) in [("all", Overlap::AllowAll), ("buffer", Overlap::BufferAll)] {
        clients.spawn(run(Arc::clone(context), name, overlap));
    }
}

fn now() -> i64 {
    SystemClock::default().now().0 / 1_000_000_000
}

async fn run(context: Arc<Context>, name: &'static str, overlap: Overlap) {
    let id = format!("schedule-{name}");
    let prefix = format!("{PREFIX}{name}");
    if !create(&context, &id, &prefix, overlap).await {
        return;
    }
    let from = now() + 1;
    let mut stopping = context.stopping.subscribe();
    // This cannot fail: the sender belongs to `context`.
    let _ = stopping.wait_for(|stopping| *stopping).await;
    // All due actions must have begun before the client pauses the schedule.
    let to = now();
    settled(&context, &id, |info| {
        let next = info.future_action_times.first();
        next.is_none_or(|next| next.seconds > to) && info.buffer_size == 0
    })
    .await;
    let request = PatchScheduleRequest {
        namespace: api::NAMESPACE.to_owned(),
        schedule_id: id.clone(),
        patch: Some(SchedulePatch { pause: String::from("the end"), ..Default::default() }),
        request_id: api::request_id(),
        ..Default::default()
    };
    let (answer, _) = context.call_until_answered(&request).await;
    if let Err(status) = answer {
        context.ledger.finding(format!("{id}: pause: {status}"));
    }
    settled(&context, &id, |info| info.running_workflows.is_empty() && info.buffer_size == 0).await;
    // A schedule does not follow the actions that may overlap, and the workers must not stop before the last one has ended.
    let running = format!("WorkflowId STARTS_WITH '{prefix}-' AND ExecutionStatus = 'Running'");
    while !context.list(&running).await.is_ok_and(|found| found.is_empty()) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    context.ledger.facts().schedules.insert(prefix, (from, to));
}

async fn create(context: &Context, id: &str, prefix: &str, overlap: Overlap) -> bool {
    let action = NewWorkflowExecutionInfo {
        workflow_id: prefix.to_owned(),
        workflow_type: Some(WorkflowType { name: ECHO.to_owned() }),
        task_queue: Some(TaskQueue { name: QUEUE.to_owned(), ..Default::default() }),
        ..Default::default()
    };
    let schedule = Schedule {
        spec: Some(ScheduleSpec {
            interval: vec![IntervalSpec { interval: api::millis_of(1_000), phase: None }],
            ..Default::default()
        }),
        action: Some(ScheduleAction { action: Some(Action::StartWorkflow(action)) }),
        policies: Some(SchedulePolicies { overlap_policy: overlap.into(), ..Default::default() }),
        state: None,
    };
    let request = CreateScheduleRequest {
        namespace: api::NAMESPACE.to_owned(),
        schedule_id: id.to_owned(),
        schedule: Some(schedule),
        request_id: api::request_id(),
        ..Default::default()
    };
    let (answer, repeated) = context.call_until_answered(&request).await;
    match answer {
        Ok(_) => context.ledger.acknowledged("schedules"),
        Err(status) if repeated && status.code() == Code::AlreadyExists => {}
        Err(status) => {
            context.ledger.finding(format!("{id}: create: {status}"));
            return false;
        }
    }
    true
}

/// Waits until the description of a schedule fulfils a condition.
async fn settled(
    context: &Context,
    id: &str,
    is_so: impl Fn(&proto::temporal::api::schedule::v1::ScheduleInfo) -> bool,
) {
    loop {
        let request = DescribeScheduleRequest {
            namespace: api::NAMESPACE.to_owned(),
            schedule_id: id.to_owned(),
        };
        let (answer, _) = context.call_until_answered(&request).await;
        match answer {
            Ok(DescribeScheduleResponse { info, .. }) => {
                if is_so(&info.unwrap_or_default()) {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            Err(status) => return context.ledger.finding(format!("{id}: describe: {status}")),
        }
    }
}

/// Checks the workflows that the actions have started.
pub(super) async fn verify(context: &Context) -> Result<(), Error> {
    let schedules = context.ledger.facts().schedules.clone();
    for (prefix, (from, to)) in schedules {
        let mut actions: BTreeMap<i64, usize> = BTreeMap::new();
        for (id, _) in runs_of(context, &format!("{prefix}-")).await? {
            context.ledger.count("actions of schedules");
            match parse_datetime(&id[prefix.len() + 1..]) {
                Some(time) => *actions.entry(time / 1_000_000_000).or_default() += 1,
                None => context.ledger.finding(format!("{id}: its id has no time")),
            }
        }
        for problem in check(&actions, from, to) {
            context.ledger.finding(format!("{prefix}: {problem}"));
        }
    }
    Ok(())
}

/// Checks that every second from `from` to `to` has one action, and that no second has two.
fn check(actions: &BTreeMap<i64, usize>, from: i64, to: i64) -> Vec<String> {
    let missing = (from..=to)
        .filter(|second| !actions.contains_key(second))
        .map(|second| format!("second {} of {} has no action", second - from, to - from));
    let doubled = actions
        .iter()
        .filter(|(_, count)| **count > 1)
        .map(|(second, count)| format!("second {} has {count} actions", second - from));
    missing.chain(doubled).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_second_has_one_action() {
        let actions = BTreeMap::from([(9, 1), (10, 1), (11, 2), (13, 1)]);
        assert_eq!(
            check(&actions, 10, 13),
            ["second 2 of 3 has no action", "second 1 has 2 actions"]
        );
    }
}
