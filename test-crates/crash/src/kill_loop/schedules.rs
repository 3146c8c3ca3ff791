//! Schedules. Every second must have exactly one action, even if the server was down in this second.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};

use engine::search::search_attributes::value::parse_datetime;
use proto::steadfast::api::v1::{
    DescribeRecurringWorkRequest, RecurringKey, RecurringKind, RunOutcome,
};
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{
    IntervalSpec, Schedule, ScheduleAction, SchedulePatch, SchedulePolicies, ScheduleSpec,
};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    CreateScheduleRequest, DescribeScheduleRequest, PatchScheduleRequest,
};
use steadfast::clock::{Clock, SystemClock};
use tokio::sync::watch;
use tonic::Code;
use workloads::api;
use workloads::workflows::{ECHO, Histories, QUEUE};
use workloads::world::Caller;

/// The ids of the schedules, which also begin those of their workflows. The actions of the second one wait for each other.
const SCHEDULES: [(&str, Overlap); 2] =
    [("tick-all", Overlap::AllowAll), ("tick-buffer", Overlap::BufferAll)];

pub(super) struct Schedules {
    caller: Caller,
    /// The seconds since the epoch in which each must have had an action.
    seconds: OnceLock<RangeInclusive<i64>>,
}

impl Schedules {
    pub(super) fn new(caller: Caller) -> Arc<Self> {
        Arc::new(Self { caller, seconds: OnceLock::new() })
    }

    pub(super) async fn play(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        for (id, overlap) in SCHEDULES {
            // An earlier try may have created it.
            self.caller.may(id, &creation(id, overlap), Code::AlreadyExists).await;
        }
        let from = now() + 1;
        // This cannot fail: the sender outlives the clients.
        let _ = stopping.wait_for(|stopping| *stopping).await;
        let to = now();
        for (id, _) in SCHEDULES {
            self.end(id, to).await;
        }
        self.seconds.get_or_init(|| from..=to);
    }

    /// Pauses a schedule when the action of its `last` second has begun, and waits until all have ended.
    async fn end(&self, id: &str, last: i64) -> Option<()> {
        let caller = &self.caller;
        let namespace = || api::NAMESPACE.to_owned();
        let describe =
            DescribeScheduleRequest { namespace: namespace(), schedule_id: id.to_owned() };
        loop {
            let recent = caller.must(id, &describe).await?.info.unwrap_or_default().recent_actions;
            if recent
                .iter()
                .filter_map(|action| action.schedule_time)
                .any(|due| due.seconds >= last)
            {
                break;
            }
            caller.sleep(100).await;
        }
        let pause = PatchScheduleRequest {
            namespace: namespace(),
            schedule_id: id.to_owned(),
            patch: Some(SchedulePatch { pause: String::from("the end"), ..Default::default() }),
            request_id: api::request_id(),
            ..Default::default()
        };
        caller.must(id, &pause).await?;
        // Only this call also shows the actions whose start is under way.
        let key = Some(RecurringKey::new(RecurringKind::Schedule, id));
        let describe =
            DescribeRecurringWorkRequest { namespace: namespace(), key, ..Default::default() };
        loop {
            let runs = caller.must(id, &describe).await?.work.unwrap_or_default().runs;
            if runs.iter().all(|run| run.outcome() != RunOutcome::Open) {
                return Some(());
            }
            caller.sleep(100).await;
        }
    }

    /// Checks the workflows that the actions have started.
    pub(super) fn verify(&self, histories: &Histories) {
        let Some(seconds) = self.seconds.get() else { return };
        for (schedule, _) in SCHEDULES {
            let mut actions: BTreeMap<i64, usize> = BTreeMap::new();
            for (id, runs) in histories.iter().filter(|(id, _)| id.starts_with(schedule)) {
                self.caller.count("actions of schedules");
                match parse_datetime(&id[schedule.len() + 1..]) {
                    Some(time) => *actions.entry(time / 1_000_000_000).or_default() += runs.len(),
                    None => self.caller.problem(format!("{id}: its id has no time")),
                }
            }
            self.caller.report(schedule, &check(&actions, *seconds.start(), *seconds.end()));
        }
    }
}

fn now() -> i64 {
    SystemClock::default().now().0 / 1_000_000_000
}

fn creation(id: &str, overlap: Overlap) -> CreateScheduleRequest {
    let action = NewWorkflowExecutionInfo {
        workflow_id: id.to_owned(),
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
    CreateScheduleRequest {
        namespace: api::NAMESPACE.to_owned(),
        schedule_id: id.to_owned(),
        schedule: Some(schedule),
        request_id: api::request_id(),
        ..Default::default()
    }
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
