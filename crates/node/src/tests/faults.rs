//! A store that fails: no acknowledged write is lost, and no other write is visible.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::sync::lock;
use engine::Namespace;
use engine::execution::Kind;
use engine::values::rejection::Rejection;
use engine::workflows::workflow::StartInput;
use proto::temporal::api::enums::v1::{EventType, ParentClosePolicy};
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;
use store::Store;
use test_stores::{FaultyStore, disk_full};
use tokio::time::timeout;
use uuid::Uuid;

use super::env::{
    RETENTION, TIMEOUT, TestEnv, complete_workflow, queue, schedule_activity, start_child,
    start_timer,
};
use crate::Fault;
use crate::shard::{CallError, ShardFault};

async fn faulty() -> (Arc<FaultyStore>, TestEnv) {
    let store = Arc::new(FaultyStore::default());
    (store.clone(), TestEnv::over(store).await)
}

fn unavailable<T: std::fmt::Debug>(result: Result<T, CallError>) {
    assert!(matches!(result, Err(CallError::Unavailable(_))), "{result:?}");
}

#[tokio::test]
async fn a_failed_commit_leaves_no_trace() {
    let (store, env) = faulty().await;
    env.start("order-1").await;
    store.fail_next(1);
    unavailable(env.signal("order-1", "lost").await);
    let events = env.events("order-1", None).await;
    assert!(!events.contains(&EventType::WorkflowExecutionSignaled), "{events:?}");
    env.signal("order-1", "kept").await.unwrap();

    store.fail_next(1);
    unavailable(env.try_start("order-2").await);
    let missing = env.signal("order-2", "hello").await;
    assert!(matches!(missing, Err(CallError::Rejected(_))), "{missing:?}");
}

#[tokio::test]
async fn work_goes_on_after_a_failed_commit() {
    let (store, env) = faulty().await;
    let run_id = env.start("order-1").await;
    let lost = env.workflow_task().await;
    env.clock.advance(Duration::from_millis(1));
    store.fail_next(1);
    unavailable(env.signal("order-1", "lost").await);
    // The start of the workflow task was only in memory, so the task is offered again.
    let task = env.workflow_task().await;
    assert_ne!(task.task_token, lost.task_token);
    env.complete(&task, vec![schedule_activity("a")]).await;
    let activity = env.activity_task().await;
    env.complete_activity(&activity).await;
    env.work(vec![complete_workflow()]).await;
    assert_eq!(env.closed("order-1", run_id).await, Some(EventType::WorkflowExecutionCompleted));
}

#[tokio::test(start_paused = true)]
async fn workflow_tasks_back_off_while_commits_keep_failing() {
    let (store, env) = faulty().await;
    env.start("order-1").await;
    let poll = async || env.node.poll_workflow_task(&env.namespace, env.poll("q")).await;
    let fail_a_commit = async || {
        store.fail_next(1);
        unavailable(env.signal("order-1", "lost").await);
        // Any call loads the run and offers its task again, as a worker's retry of its completion does.
        env.events("order-1", None).await;
    };
    for _ in 0..3 {
        env.workflow_task().await;
        fail_a_commit().await;
    }
    unavailable(poll().await);

    // After the pause, a worker gets one further try.
    tokio::time::advance(Duration::from_secs(4)).await;
    env.workflow_task().await;
    fail_a_commit().await;
    unavailable(poll().await);

    // A durable commit ends the pause at once.
    env.signal("order-1", "kept").await.unwrap();
    env.workflow_task().await;
}

#[tokio::test]
async fn an_ambiguous_commit_is_found_when_it_landed() {
    let (store, env) = faulty().await;
    env.start("other").await;
    store.ambiguous.store(true, Ordering::SeqCst);
    store.fail_next(1);
    unavailable(env.try_start("order-1").await);
    // The same request now finds its run, and the task that had never been offered is offered.
    let again = env.try_start("order-1").await.unwrap().reply;
    assert!(again.started);
    let mut offered =
        [env.workflow_task().await.workflow_id, env.workflow_task().await.workflow_id];
    offered.sort();
    assert_eq!(offered.map(|id| id.to_string()), ["order-1", "other"]);
}

#[tokio::test]
async fn an_activity_that_was_not_recorded_is_not_handed_out() {
    let (store, env) = faulty().await;
    env.start("order-1").await;
    env.work(vec![schedule_activity("a")]).await;
    store.fail_next(1);
    let polled = env.node.poll_activity_task(&env.namespace, env.poll("q")).await;
    unavailable(polled);
    let activity = env.activity_task().await;
    assert_eq!(activity.attempt, 1);
    env.complete_activity(&activity).await;
}

#[tokio::test]
async fn a_step_that_panics_harms_no_other_run() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    env.work(vec![schedule_activity("a")]).await;
    let broken = env.signal("order-1", "panic").await;
    assert!(matches!(broken, Err(CallError::Rejected(Rejection::Internal(_)))), "{broken:?}");
    // The run goes on from its last good state, and the others are not affected.
    env.until(|| async { env.signal("order-1", "fine").await.is_ok() }).await;
    for i in 0..8 {
        env.start(&format!("neighbour-{i}")).await;
    }
    let activity = env.activity_task().await;
    env.complete_activity(&activity).await;
    assert!(
        env.events("order-1", Some(run_id)).await.contains(&EventType::WorkflowExecutionSignaled)
    );
}

#[tokio::test]
async fn bad_requests_among_good_ones_do_not_quarantine_a_run() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    for i in 0..6 {
        drop(env.signal("order-1", "panic").await);
        let good = format!("fine-{i}");
        env.until(|| async { env.signal("order-1", &good).await.is_ok() }).await;
    }
}

#[tokio::test]
async fn a_run_whose_steps_keep_panicking_is_quarantined() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    env.until(|| async {
        let broken = env.signal("order-1", "panic").await;
        matches!(broken, Err(CallError::Rejected(Rejection::Quarantined)))
    })
    .await;
    let refused = env.signal("order-1", "fine").await;
    assert!(matches!(refused, Err(CallError::Rejected(Rejection::Quarantined))));
    env.start("order-2").await;
    env.signal("order-2", "fine").await.unwrap();
    // The run can still be deleted, and then its workflow id is free again.
    let shards = &env.node.shards;
    shards.delete(&env.namespace, Kind::Workflow, "order-1", None).await.unwrap();
    env.start("order-1").await;
    env.signal("order-1", "fine").await.unwrap();
}

#[tokio::test]
async fn a_run_whose_writes_are_refused_disturbs_its_shard_only_for_a_while() {
    let (store, env) = faulty().await;
    let run_id = env.start("order-1").await;
    *lock(&store.contradicted) = Some(run_id);
    for _ in 0..3 {
        env.until(|| async { env.node.ready().await.is_ok() }).await;
        unavailable(env.signal("order-1", "refused").await);
    }
    env.until(|| async {
        let refused = env.signal("order-1", "refused").await;
        matches!(refused, Err(CallError::Rejected(Rejection::Quarantined)))
    })
    .await;
    let shards = &env.node.shards;
    shards.delete(&env.namespace, Kind::Workflow, "order-1", None).await.unwrap();
    env.start("order-1").await;
}

#[tokio::test]
async fn shards_wait_for_a_store_that_is_unavailable() {
    let (store, env) = faulty().await;
    let run_id = env.start("order-1").await;
    env.work(vec![start_timer("t", Duration::from_secs(30))]).await;
    store.closed.store(3, Ordering::SeqCst);
    store.fail_next(1);
    unavailable(env.signal("order-1", "lost").await);
    unavailable(env.signal("order-1", "refused").await);
    env.clock.advance(Duration::from_secs(31));
    // The timer fires when the store is back. No call is needed for that.
    let task = env.workflow_task().await;
    assert_eq!(task.run_id, run_id);
    assert!(env.events("order-1", None).await.contains(&EventType::TimerFired));
}

#[tokio::test]
async fn executions_can_be_read_while_the_store_takes_no_writes() {
    let (store, env) = faulty().await;
    env.start("order-1").await;
    let before = env.events("order-1", None).await;
    store.closed.store(u32::MAX, Ordering::SeqCst);
    store.fail_next(1);
    unavailable(env.signal("order-1", "lost").await);
    // The shard has dropped the run, because its last step is lost. So this reads it from the store.
    assert_eq!(env.events("order-1", None).await, before);
    unavailable(env.signal("order-1", "refused").await);
    store.closed.store(0, Ordering::SeqCst);
    env.until(|| async { env.signal("order-1", "taken").await.is_ok() }).await;
    assert_eq!(env.events("order-1", None).await.len(), before.len() + 1);
}

#[tokio::test]
async fn a_run_that_was_read_before_a_failed_commit_landed_is_read_again() {
    let (store, env) = faulty().await;
    env.start("order-1").await;
    store.closed.store(u32::MAX, Ordering::SeqCst);
    store.fail_next(1);
    unavailable(env.signal("order-1", "late").await);
    let is_signaled = || async {
        env.events("order-1", None).await.contains(&EventType::WorkflowExecutionSignaled)
    };
    assert!(!is_signaled().await);
    let late = lock(&store.failed).take().unwrap();
    store.inner.commit(late).await.unwrap();
    store.closed.store(0, Ordering::SeqCst);
    env.until(is_signaled).await;
    env.signal("order-1", "next").await.unwrap();
}

#[tokio::test]
async fn shards_wait_for_a_store_that_opens_late() {
    let store = Arc::new(FaultyStore::default());
    store.closed.store(2, Ordering::SeqCst);
    let env = TestEnv::over(store.clone()).await;
    env.until(|| async { env.try_start("order-1").await.is_ok() }).await;
    env.node.stop().await;
}

#[tokio::test]
async fn a_caller_waits_for_only_one_attempt_to_open_the_first_epoch() {
    let store = Arc::new(FaultyStore::default());
    store.closed.store(u32::MAX, Ordering::SeqCst);
    store.refusals_wait.send_replace(true);
    let env = TestEnv::over(store.clone()).await;
    let refuse = async {
        // This passes through the inbox of each shard, after the call.
        env.node.ready().await.unwrap();
        store.refusals_wait.send_replace(false);
    };
    let (started, ()) = tokio::join!(biased; timeout(TIMEOUT, env.try_start("order-1")), refuse);
    unavailable(started.unwrap());
}

#[tokio::test]
async fn runs_that_expire_together_take_a_small_share_of_each_commit() {
    const RUNS: u64 = 1000;
    let (store, env) = faulty().await;
    for i in 0..RUNS {
        env.start(&format!("order-{i}")).await;
        env.work(vec![complete_workflow()]).await;
    }
    env.clock.advance(RETENTION + Duration::from_secs(1));
    env.until(async || env.store.check().await.unwrap().executions == 0).await;
    let deletions_max = store.deletions_max.load(Ordering::SeqCst);
    assert!((1..=16).contains(&deletions_max), "{deletions_max}");
}

/// More runs expire before the timer fires than one page of the index holds, and none of them is in memory.
#[tokio::test]
async fn a_timer_does_not_wait_behind_deletions() {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::forgetful_over(store.clone()).await;
    for count in 0..200 {
        env.start(&format!("closed-{count}")).await;
        env.work(vec![complete_workflow()]).await;
    }
    let run_id = env.start("sleeper").await;
    let task = env.workflow_task().await;
    let rest = RETENTION + Duration::from_secs(60);
    env.complete(&task, vec![start_timer("t", rest)]).await;
    store.deletions_wait.send_replace(true);
    env.pass(rest + Duration::from_secs(1));
    // The first deletions end only after the timer's write.
    let mut wait = store.deletions_wait.subscribe();
    timeout(TIMEOUT, wait.wait_for(|wait| !wait)).await.unwrap().unwrap();
    assert_eq!(env.workflow_task().await.run_id, run_id);
}

#[tokio::test]
async fn a_node_is_ready_when_its_store_accepts_writes() {
    let (store, env) = faulty().await;
    assert_eq!(env.node.ready().await, Ok(()));
    store.closed.store(u32::MAX, Ordering::SeqCst);
    store.fail_next(1);
    unavailable(env.try_start("order-1").await);
    let refused = ShardFault::Store(disk_full());
    assert_eq!(env.node.ready().await, Err(Fault::Shard(refused)));
    // A restart of the process would not make room on the disk.
    assert_eq!(env.node.alive(), Ok(()));
    store.closed.store(0, Ordering::SeqCst);
    env.until(|| async { env.node.ready().await.is_ok() }).await;
}

#[tokio::test]
async fn a_message_that_waits_in_a_shard_is_sent_again_when_the_shard_closes() {
    let (store, env) = faulty().await;
    env.start("parent").await;
    store.closed.store(u32::MAX, Ordering::SeqCst);
    store.fail_next(1);
    unavailable(env.try_start("child").await);
    // The child's shard keeps the message until it can write again.
    env.work(vec![start_child("child", ParentClosePolicy::Terminate)]).await;
    env.node.shards.close_shard(env.shard_of("child")).await;
    store.closed.store(0, Ordering::SeqCst);
    env.node.shards.open_shards(&[env.shard_of("child")]);
    env.until(|| async {
        env.clock.advance(Duration::from_secs(1));
        env.node.shards.read(&env.namespace, "child", None, |_| ()).await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn an_idle_node_sees_that_the_disk_is_full() {
    let (store, env) = faulty().await;
    let before = store.probes.load(Ordering::SeqCst);
    for _ in 0..10 {
        assert_eq!(env.node.ready().await, Ok(()));
    }
    assert_eq!(store.probes.load(Ordering::SeqCst), before + 1);
    store.full.store(true, Ordering::SeqCst);
    env.clock.advance(Duration::from_secs(5));
    let full = Err(Fault::Store(disk_full()));
    assert_eq!(env.node.ready().await, full);
    assert_eq!(env.node.ready().await, full);
    // The disk has room again.
    store.full.store(false, Ordering::SeqCst);
    assert_eq!(env.node.ready().await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_slow_write_fails_a_probe_but_is_no_diagnosis_unless_it_lasts() {
    let (store, env) = faulty().await;
    *lock(&store.probe_time) = Some(Duration::from_secs(2));
    for (lasted, diagnosis) in [(0, Ok(())), (10, Err(Fault::StoreSilent))] {
        env.clock.advance(Duration::from_secs(5));
        assert_eq!(env.node.ready().await, Err(Fault::StoreSilent));
        env.clock.advance(Duration::from_secs(lasted));
        assert_eq!(env.node.ready_soon().await, diagnosis);
    }
}

#[tokio::test]
async fn the_end_of_a_shard_is_reported() {
    let (store, env) = faulty().await;
    store.panics.store(true, Ordering::SeqCst);
    unavailable(env.try_start("order-1").await);
    let dead = env.node.vital.wait().await;
    assert!(dead.starts_with("shard "), "{dead}");
    let fault = Err(Fault::Ended(dead));
    assert_eq!(env.node.ready().await, fault);
    assert_eq!(env.node.alive(), fault);
}

#[tokio::test]
async fn shards_end_with_their_store() {
    let (store, env) = faulty().await;
    store.ended.store(true, Ordering::SeqCst);
    unavailable(env.try_start("order-1").await);
    let dead = env.node.vital.wait().await;
    assert!(dead.starts_with("shard "), "{dead}");
}

#[tokio::test]
async fn a_namespace_with_many_requests_delays_only_itself() {
    const MANY: usize = 10_000;
    let store = Arc::new(FaultyStore::default());
    let env = Arc::new(TestEnv::over(store.clone()).await);
    let other = Arc::new(Namespace { id: Uuid::from_u128(2), ..Namespace::clone(&env.namespace) });
    let started = Arc::<AtomicUsize>::default();
    let start = |namespace: &Arc<Namespace>, number: usize| {
        let (env, namespace, started) = (env.clone(), namespace.clone(), started.clone());
        tokio::spawn(async move {
            let id = format!("w{number}");
            env.start_in(&namespace, &id).await.unwrap();
            started.fetch_add(1, Ordering::SeqCst)
        })
    };
    store.stalled.send_replace(true);
    let all: Vec<_> = (0..MANY).map(|number| start(&env.namespace, number)).collect();
    // Let all of them send their requests.
    tokio::task::yield_now().await;
    let neighbour = start(&other, 0);
    tokio::task::yield_now().await;
    store.stalled.send_replace(false);
    let before = neighbour.await.unwrap();
    assert!(before < MANY / 2, "{before} came first");
    for start in all {
        start.await.unwrap();
    }
}

#[tokio::test]
async fn deadlines_wait_for_the_disk() {
    const MANY: usize = 1600;
    let store = Arc::new(FaultyStore::default());
    let env = Arc::new(TestEnv::over(store.clone()).await);
    for number in 0..MANY {
        let request = StartWorkflowExecutionRequest {
            workflow_id: format!("w{number}"),
            task_queue: Some(queue("q")),
            workflow_start_delay: Some(proto::Duration { seconds: 60, nanos: 0 }),
            ..Default::default()
        };
        let start = StartInput::Start(Box::new(request));
        let started = env.node.shards.start(&env.namespace, start);
        started.await.unwrap();
    }
    // Requests that fill up all of their room do not delay deadlines.
    store.stalled.send_replace(true);
    let requests: Vec<_> = (0..3 * MANY)
        .map(|number| {
            let env = env.clone();
            tokio::spawn(async move { env.start(&format!("more{number}")).await })
        })
        .collect();
    let stalled = || store.writes_stalled.load(Ordering::SeqCst);
    env.until(async || stalled() > MANY).await;
    let settled = async || {
        for _ in 0..1000 {
            tokio::task::yield_now().await;
        }
        stalled()
    };
    let before = settled().await;
    assert!(before < 2 * MANY, "{before} writes of requests wait");
    env.clock.advance(Duration::from_secs(60));
    // Any message wakes the shards up.
    env.node.shards.clock_jumped();
    env.until(async || stalled() > before).await;
    let due = settled().await - before;
    assert!(due < MANY / 2, "{due} writes of deadlines wait");
    store.stalled.send_replace(false);
    for request in requests {
        request.await.unwrap();
    }
}

#[tokio::test]
async fn a_store_that_answers_later_can_say_that_a_run_is_missing() {
    let env = TestEnv::over(Arc::new(FaultyStore::default())).await;
    for run_id in [None, Some(Uuid::max())] {
        let read = env.node.shards.read(&env.namespace, "order-1", run_id, |_| ()).await;
        assert!(matches!(read, Err(CallError::Rejected(_))));
    }
    let (first, second) = tokio::join!(env.start("order-1"), env.start("order-1"));
    assert_eq!(first, second, "the repeated start finds the run of the first one");
}

/// If the old run were loaded again before that, the store would say that it is the current one.
#[tokio::test]
async fn a_run_stays_in_memory_until_the_next_run_of_its_id_is_durable() {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::forgetful_over(store.clone()).await;
    let cached = || env.node.shards.counters().cached_executions();
    env.start("order-1").await;
    env.work(vec![complete_workflow()]).await;
    env.until(async || cached() == 0).await;
    store.stalled.send_replace(true);
    let request = StartWorkflowExecutionRequest {
        workflow_id: "order-1".to_owned(),
        task_queue: Some(queue("q")),
        ..Default::default()
    };
    let start = env.node.shards.start(&env.namespace, StartInput::Start(Box::new(request)));
    let (started, ()) = tokio::join!(start, async {
        env.until(async || store.writes_stalled.load(Ordering::SeqCst) > 0).await;
        assert_eq!(cached(), 2);
        store.stalled.send_replace(false);
    });
    started.unwrap();
    env.until(async || cached() == 0).await;
}
