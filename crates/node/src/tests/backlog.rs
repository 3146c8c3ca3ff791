//! A backlog that is mostly on disk. A node without a cache keeps only the first few tasks of each line in memory.

use std::sync::Arc;
use std::time::Duration;

use base::memory_budget::Use;
use engine::execution::Kind;
use engine::workflows::workflow::Input;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::command::v1::command::Attributes;
use proto::temporal::api::common::v1::Priority;

use super::env::{TestEnv, schedule_activity};
use crate::matching::{Part, QueueKind};

type Options = proto::temporal::api::command::v1::ScheduleActivityTaskCommandAttributes;

fn activity(id: &str, change: impl FnOnce(&mut Options)) -> Command {
    let mut command = schedule_activity(id);
    let Some(Attributes::ScheduleActivityTaskCommandAttributes(options)) = &mut command.attributes
    else {
        unreachable!()
    };
    change(options);
    command
}

impl TestEnv {
    /// Starts a workflow whose activities have its id and a number.
    async fn fan_out(&self, id: &str, count: usize, change: impl Fn(&mut Options)) {
        self.clock.advance(Duration::from_millis(1));
        self.start(id).await;
        self.work((0..count).map(|number| activity(&format!("{id}{number}"), &change)).collect())
            .await;
    }

    async fn await_backlog(&self, count: usize) {
        let backlog = || self.node.matching.describe(self.namespace.id, "q", QueueKind::Activity);
        self.until(|| async { backlog().await.stats.backlog_count == count }).await;
    }

    async fn take_activities(&self, count: usize) -> Vec<String> {
        let mut ids = Vec::new();
        while ids.len() < count {
            ids.push(self.activity_task().await.activity_id);
        }
        ids
    }

    fn waiting_workflows(&self) -> u64 {
        let part = Part::new(QueueKind::Activity, None);
        let waiting =
            self.node.matching.waiting_runs(self.namespace.id, [("q", &part)].into_iter());
        waiting.count(Kind::Workflow, [])
    }
}

fn ids(of: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{of}{number}")).collect()
}

#[tokio::test]
async fn order_priority_and_fairness_outlast_a_restart() {
    let env = TestEnv::forgetful().await;
    let with = |priority_key, key: &'static str| {
        move |options: &mut Options| {
            options.priority =
                Some(Priority { priority_key, fairness_key: key.into(), ..Priority::default() });
        }
    };
    env.fan_out("a", 30, with(3, "one")).await;
    env.fan_out("b", 30, with(3, "one")).await;
    env.fan_out("c", 60, with(3, "other")).await;
    env.fan_out("d", 20, with(1, "")).await;
    env.await_backlog(140).await;
    assert!(env.node.matching.spilled_task_count() > 100);
    env.node.drain().await;

    let env = TestEnv::forgetful_at(Arc::clone(&env.store), env.node.clock.now()).await;
    env.await_backlog(140).await;
    assert_eq!(env.waiting_workflows(), 4);
    assert_eq!(env.take_activities(20).await, ids("d", 20));
    let turns = [ids("a", 30), ids("b", 30)].concat().into_iter().zip(ids("c", 60));
    assert_eq!(env.take_activities(120).await, Vec::from_iter(turns.flat_map(<[_; 2]>::from)));
    assert_eq!((env.node.matching.waiting_task_count(), env.waiting_workflows()), (0, 0));
}

#[tokio::test]
async fn a_backlog_takes_no_more_bytes_as_it_grows() {
    const RUNS: usize = 40;
    const TASKS: usize = 500;
    let env = TestEnv::forgetful().await;
    for number in 0..RUNS {
        env.fan_out(&format!("{number}-"), TASKS, |_| ()).await;
    }
    env.await_backlog(RUNS * TASKS).await;
    // In memory, a task takes several hundred bytes.
    let bytes = env.node.memory.budget.used_by(Use::Tasks);
    assert!(bytes < RUNS * TASKS * 64, "{bytes}");
}

#[tokio::test]
async fn tasks_on_disk_leave_when_they_time_out_or_their_run_ends() {
    const TIMEOUT: Duration = Duration::from_secs(600);
    let env = TestEnv::forgetful().await;
    env.fan_out("a", 20, |_| ()).await;
    env.fan_out("b", 20, |it| {
        it.schedule_to_start_timeout = Some(engine::values::time::wire(TIMEOUT))
    })
    .await;
    env.fan_out("c", 20, |_| ()).await;
    env.fan_out("d", 20, |_| ()).await;

    // Each load could offer the tasks of a run again.
    for id in ["a", "b", "c", "d"] {
        env.until(|| async { env.node.shards.counters().cached_executions() == 0 }).await;
        env.events(id, None).await;
    }
    env.await_backlog(80).await;
    env.node
        .shards
        .step(&env.namespace, "c", None, Input::Terminate(Box::default()))
        .await
        .unwrap();
    env.await_backlog(60).await;
    env.pass(TIMEOUT);
    env.await_backlog(40).await;
    assert_eq!(env.waiting_workflows(), 2);
    assert_eq!(env.take_activities(40).await, [ids("a", 20), ids("d", 20)].concat());
}

#[tokio::test]
async fn a_shard_that_leaves_takes_its_tasks_along() {
    let env = TestEnv::forgetful().await;
    assert_ne!(env.shard_of("a"), env.shard_of("b"));
    env.fan_out("a", 20, |_| ()).await;
    env.fan_out("b", 20, |_| ()).await;
    env.until(|| async { env.node.shards.counters().cached_executions() == 0 }).await;
    env.node.shards.close_shard(env.shard_of("b")).await;
    assert_eq!(env.node.matching.waiting_task_count(), 20);
    env.node.shards.open_shards(&[env.shard_of("b")]);
    env.await_backlog(40).await;
}
