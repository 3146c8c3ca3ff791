//! Workflows that wait for a worker, as lists and counts find them.

use std::time::Duration;

use engine::execution::{ActivityTaskOffer, Kind};
use futures_util::FutureExt as _;
use rpc::connections::ClientConnection;
use rpc::error::WireError;
use store::{Column, ExecutionKey, Filter, Value};
use tonic::Code;
use uuid::Uuid;

use super::env::{TestEnv, schedule_activity};
use crate::LISTED_MAX;
use crate::diagnosis::unserved::Resolved;
use crate::matching::Poll;
use crate::visibility::filter_and_order;

const WAITS_IN_Q: &str = "SteadfastProblemQueue = 'q'";

impl TestEnv {
    /// Has an activity wait for a worker.
    fn offer(&self, kind: Kind, run: usize, activity: usize, queue: &str) {
        let key = ExecutionKey {
            slot: 0,
            namespace: self.namespace.id,
            kind: kind as u8,
            id: "id".into(),
            run_id: Uuid::from_u128(run as u128),
        };
        let offer = ActivityTaskOffer {
            task_queue: queue.into(),
            scheduled_event_id: activity as i64,
            attempt: 1,
            stamp: 0,
            scheduled_time: self.node.clock.now(),
            priority: Default::default(),
            directive: Default::default(),
        };
        self.node.matching.offer_activity_task(&key, offer, None);
    }

    fn resolve(&self, query: &str) -> Result<Resolved, WireError> {
        let (filter, _) = filter_and_order(query, &self.namespace).unwrap();
        self.node.unserved(self.namespace.id).resolve(filter).now_or_never().unwrap()
    }
}

/// A server that has run for some time, so that it does not expect workers to come back.
async fn env() -> TestEnv {
    let env = TestEnv::new().await;
    env.clock.advance(Duration::from_secs(3600));
    env
}

#[tokio::test]
async fn a_workflow_is_found_behind_many_other_tasks() {
    let env = env().await;
    for number in 0..=LISTED_MAX {
        env.offer(Kind::Activity, 10 + number, 1, "q");
        env.offer(Kind::Workflow, 1, number, "q");
    }
    env.offer(Kind::Workflow, 2, 1, "q");
    let Filter::In { column: Column::RunId, mut values } =
        env.resolve(WAITS_IN_Q).unwrap().for_count().unwrap()
    else {
        panic!("not a list of run ids");
    };
    values.sort_by_key(|value| format!("{value:?}"));
    assert_eq!(values, [1, 2].map(|run| Value::Uuid(Uuid::from_u128(run))));
}

#[tokio::test]
async fn a_count_that_would_be_too_small_is_refused() {
    let env = env().await;
    for run in 0..LISTED_MAX {
        env.offer(Kind::Workflow, run, 1, "q");
    }
    env.resolve(WAITS_IN_Q).unwrap().for_count().unwrap();
    env.offer(Kind::Workflow, LISTED_MAX, 1, "q");
    assert!(env.resolve(WAITS_IN_Q).unwrap().for_count().is_err());
}

#[tokio::test]
async fn a_count_over_too_many_task_queues_is_refused() {
    let env = env().await;
    for run in 0..1000 {
        env.offer(Kind::Workflow, run, 1, &format!("q{run}"));
    }
    env.resolve("SteadfastStuck = true").unwrap().for_count().unwrap();
    env.offer(Kind::Workflow, 1000, 1, "q1000");
    assert!(env.resolve("SteadfastStuck = true").unwrap().for_count().is_err());
}

#[tokio::test]
async fn a_filter_with_too_many_waiting_workflows_is_refused() {
    let env = env().await;
    for run in 0..LISTED_MAX {
        env.offer(Kind::Workflow, run, 1, "q");
    }
    let resolve = |conditions: usize| env.resolve(&[WAITS_IN_Q].repeat(conditions).join(" AND "));
    assert!(resolve(2).is_ok());
    for conditions in [3, 400] {
        let refusal = resolve(conditions).err().unwrap();
        assert_eq!(refusal.code, Code::InvalidArgument);
        assert!(refusal.message.contains("too many conditions"), "{}", refusal.message);
    }
}

#[tokio::test]
async fn a_lost_attempt_is_found_outside_the_cache_and_after_a_restart() {
    let env = TestEnv::forgetful().await;
    env.start("order-1").await;
    env.work((0..6).map(|id| schedule_activity(&id.to_string())).collect()).await;
    for _ in 0..5 {
        env.activity_task().await;
    }
    let connection = ClientConnection::default();
    let killed =
        Poll { identity: "killed".into(), connection: Some(connection.clone()), ..env.poll("q") };
    let task = env.node.poll_activity_task(&env.namespace, killed).await.unwrap().unwrap();
    env.until(|| async { env.node.shards.counters().cached_executions() == 0 }).await;
    let is_lost = |env: &TestEnv| {
        let unserved = env.node.unserved(env.namespace.id);
        let lost = unserved.count(&env.node.survey()).now_or_never().unwrap().lost;
        lost.get("q").is_some_and(|lost| lost.workers.contains("killed"))
    };
    assert!(!is_lost(&env));
    connection.end().set(env.node.clock.now().0);
    assert!(is_lost(&env));
    let env = env.again(env.store.clone()).await;
    env.clock.advance(Duration::from_secs(31));
    env.until(|| async { is_lost(&env) }).await;
    env.complete_activity(&task).await;
    assert!(!is_lost(&env));
}
