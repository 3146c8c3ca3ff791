//! Schedules after restarts and changes of the clock.

use std::collections::BTreeSet;
use std::time::Duration;

use engine::execution::{Execution, Kind, StartInput};
use engine::values::time::wire;
use engine::workflows::schedule::spec::Spec;
use engine::workflows::schedule::workflow_id;
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{
    IntervalSpec, Schedule, ScheduleAction, SchedulePolicies, ScheduleSpec,
};
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::CreateScheduleRequest;
use test_stores::Folder;

use super::env::{TestEnv, complete_workflow, queue};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);

/// Creates a schedule.
pub(super) async fn create(env: &TestEnv, interval: Duration, overlap: Overlap) {
    let spec = ScheduleSpec {
        interval: vec![IntervalSpec { interval: Some(wire(interval)), phase: None }],
        ..Default::default()
    };
    let action = NewWorkflowExecutionInfo {
        workflow_id: "tick".to_owned(),
        workflow_type: Some(WorkflowType { name: "tick".to_owned() }),
        task_queue: Some(queue("q")),
        ..Default::default()
    };
    let schedule = Schedule {
        spec: Some(Spec::compile(&spec).unwrap().canonical().clone()),
        action: Some(ScheduleAction { action: Some(Action::StartWorkflow(action)) }),
        policies: Some(SchedulePolicies { overlap_policy: overlap.into(), ..Default::default() }),
        state: None,
    };
    let request = CreateScheduleRequest {
        schedule_id: "s".to_owned(),
        schedule: Some(schedule),
        request_id: "create".to_owned(),
        ..Default::default()
    };
    let input = StartInput::Schedule(Box::new(request));
    env.node.shards.start_execution(&env.namespace, input).await.unwrap();
}

#[tokio::test]
async fn actions_that_came_due_while_the_node_was_down_happen_once() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    create(&env, MINUTE, Overlap::AllowAll).await;
    // The clock starts 20 s after a full minute.
    env.pass(Duration::from_secs(61));
    let task = env.workflow_task().await;
    env.complete(&task, vec![complete_workflow()]).await;
    let mut ids = BTreeSet::from([task.workflow_id]);
    env.node.stop().await;
    // Three full minutes.
    env.clock.advance(Duration::from_secs(180));

    let env = env.again(folder.store()).await;
    for _ in 0..3 {
        let task = env.workflow_task().await;
        env.complete(&task, vec![complete_workflow()]).await;
        assert!(ids.insert(task.workflow_id), "{ids:?}");
    }
    env.node.stop().await;
    // No action is repeated after another restart.
    let env = env.again(folder.store()).await;
    env.pass(Duration::from_secs(60));
    let task = env.workflow_task().await;
    assert!(ids.insert(task.workflow_id), "{ids:?}");
    let check = env.store.check().await.unwrap();
    assert_eq!((check.executions, check.orphans), (6, 0));
}

/// The server's time goes on from 04:03, but the clock shows 22:13 again.
#[tokio::test]
async fn after_a_correction_the_next_action_comes_at_its_time_of_day() {
    let env = TestEnv::new().await;
    create(&env, HOUR, Overlap::Skip).await;
    env.clock.set_ahead(6 * HOUR - 10 * MINUTE);
    env.pass(Duration::ZERO);
    env.work(vec![complete_workflow()]).await;
    env.clock.set_back(6 * HOUR - 10 * MINUTE);
    // The schedule's shard does what is due between its first answer and its second.
    for _ in 0..2 {
        env.node.shards.clock_jumped();
        let id = "temporal-sys-scheduler:s";
        assert!(env.node.shards.read(&env.namespace, id, None, |_| ()).await.is_err());
    }
    env.pass(50 * MINUTE);
    let task = env.workflow_task().await;
    assert_eq!(&*task.workflow_id, "tick-2023-11-14T23:00:00Z");
}

#[tokio::test]
async fn a_schedule_follows_a_correction_that_came_while_its_shard_was_closed() {
    let env = TestEnv::new().await;
    let (shards, wrong_by) = (&env.node.shards, 5 * 24 * HOUR + 3 * HOUR);
    env.clock.set_ahead(wrong_by);
    create(&env, 24 * HOUR, Overlap::Skip).await;
    let all = Vec::from_iter(shards.serving().into_iter().map(|(shard, _)| shard));
    for shard in &all {
        shards.close_shard(*shard).await;
    }
    env.clock.set_back(wrong_by);
    shards.open_shards(&all);

    let soon = env.node.clock.now().after(2 * HOUR);
    env.until(|| async {
        let (id, look) = (workflow_id("s"), |state: &Execution| state.next_deadline());
        let read = shards.read_execution(&env.namespace, Kind::Schedule, id, None, look).await;
        matches!(read, Ok(Some(deadline)) if deadline < soon)
    })
    .await;
    env.pass(2 * HOUR);
    let task = env.workflow_task().await;
    assert_eq!(&*task.workflow_id, "tick-2023-11-15T00:00:00Z");
}

/// The clock is years ahead for a while. Actions cannot be undone, so the schedule goes on as if nothing had happened.
#[tokio::test]
async fn a_leap_of_years_brings_no_actions_until_it_is_believed() {
    const YEARS: Duration = Duration::from_secs(50 * 365 * 24 * 3600);
    let env = TestEnv::new().await;
    create(&env, MINUTE, Overlap::AllowAll).await;
    let mut ids = BTreeSet::new();
    for minute in 0..6 {
        match minute {
            2 => env.clock.set_ahead(YEARS),
            4 => env.clock.set_back(YEARS),
            _ => {}
        }
        // While the schedule waits for the wall clock, it looks at it every minute.
        env.pass(MINUTE);
        let task = env.workflow_task().await;
        env.complete(&task, vec![complete_workflow()]).await;
        assert!(ids.insert(task.workflow_id), "{ids:?}");
    }
    let check = env.store.check().await.unwrap();
    assert_eq!(check.executions, 7);
}

#[tokio::test]
async fn the_journal_of_a_schedule_stays_short_and_loses_nothing() {
    const ACTIONS: u64 = 200;
    let folder = Folder::create();
    let mut env = TestEnv::over(folder.store()).await;
    create(&env, MINUTE, Overlap::AllowAll).await;
    let mut ids = BTreeSet::new();
    for action in 1..=ACTIONS {
        env.pass(MINUTE);
        let task = env.workflow_task().await;
        env.complete(&task, vec![complete_workflow()]).await;
        assert!(ids.insert(task.workflow_id), "action {action} is a repeat");
        if action % 50 == 0 {
            env.node.stop().await;
            env = env.again(folder.store()).await;
        }
    }
    let (id, look) = (workflow_id("s"), |state: &Execution| state.seq());
    let records = env.node.shards.read_execution(&env.namespace, Kind::Schedule, id, None, look);
    assert!(records.await.unwrap() <= 257);
    let check = env.store.check().await.unwrap();
    assert_eq!((check.orphans, check.gaps), (0, 0));
}
