//! Changes of the wall clock, ahead and back.

use std::time::Duration;

use super::env::{RETENTION, TestEnv, complete_workflow, start_timer};

const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_secs(24 * 3600);
const YEARS: Duration = Duration::from_secs(50 * 365 * 24 * 3600);
const STEPS: [Duration; 6] = [
    Duration::from_secs(5),
    Duration::from_secs(3600),
    DAY,
    DAY.saturating_mul(8),
    DAY.saturating_mul(300),
    YEARS,
];

/// Runs a workflow that sleeps for ten seconds, during which `set` may change the clock. The timer must have fired
/// after twelve seconds.
async fn sleeps(env: &TestEnv, workflow_id: &str, set: impl Fn()) {
    let run_id = env.start(workflow_id).await;
    env.work(vec![start_timer("t", 10 * SECOND)]).await;
    set();
    env.pass(12 * SECOND);
    let task = env.workflow_task().await;
    assert_eq!(task.run_id, run_id);
    env.complete(&task, vec![complete_workflow()]).await;
}

#[tokio::test]
async fn a_timer_does_not_depend_on_changes_of_the_wall_clock() {
    for step in STEPS {
        let env = TestEnv::new().await;
        sleeps(&env, "behind", || env.clock.set_back(step)).await;
        sleeps(&env, "later", || {}).await;
        sleeps(&env, "ahead", || env.clock.set_ahead(step)).await;
        sleeps(&env, "behind-again", || env.clock.set_back(step)).await;
    }
}

/// A deletion cannot be undone, so a clock that is wrong for a while must not delete anything.
#[tokio::test]
async fn a_clock_that_is_ahead_for_a_while_deletes_nothing() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    env.work(vec![complete_workflow()]).await;
    let is_there = async || {
        // The shards do what is due before they answer.
        env.node.shards.clock_jumped();
        let read = env.node.shards.read(&env.namespace, "order-1", Some(run_id), |_| ());
        read.await.is_ok()
    };
    env.clock.set_ahead(2 * RETENTION);
    assert!(is_there().await && is_there().await);
    env.clock.advance(600 * SECOND);
    env.clock.set_back(2 * RETENTION);
    env.clock.advance(RETENTION - 700 * SECOND);
    assert!(is_there().await && is_there().await);
    env.pass(200 * SECOND);
    env.gone("order-1", run_id).await;
}

/// Neither runs from before nor those that closed meanwhile are kept until the wrong year.
#[tokio::test]
async fn after_a_leap_of_years_that_was_corrected_runs_expire_in_time() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    env.work(vec![complete_workflow()]).await;
    env.clock.set_ahead(YEARS);
    let meanwhile = env.start("meanwhile").await;
    env.work(vec![complete_workflow()]).await;
    env.clock.set_back(YEARS);
    sleeps(&env, "later", || {}).await;
    env.pass(RETENTION + 3 * 3600 * SECOND);
    env.gone("order-1", run_id).await;
    env.gone("meanwhile", meanwhile).await;
}

#[tokio::test]
async fn a_clock_that_stays_ahead_is_believed() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    env.work(vec![complete_workflow()]).await;
    env.clock.set_ahead(2 * RETENTION);
    // The server does not trust the new time for an hour.
    env.pass(3601 * SECOND);
    env.gone("order-1", run_id).await;
}

#[tokio::test]
async fn after_the_clock_was_set_back_a_shard_looks_at_its_runs_in_portions() {
    const RUNS: usize = 1000;
    const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);
    let env = TestEnv::new().await;
    for i in 0..RUNS {
        env.start(&format!("order-{i}")).await;
        env.work(vec![start_timer("t", 2 * YEAR)]).await;
    }
    // Each shard has some of these runs, and does what is due between its first answer and its second.
    let all_have_looked = async || {
        for i in (0..8).chain(0..8) {
            env.node.shards.clock_jumped();
            let id = format!("order-{i}");
            let read = env.node.shards.read(&env.namespace, id, None, |_| ());
            read.await.unwrap();
        }
    };
    env.clock.set_ahead(YEAR);
    all_have_looked().await;
    env.clock.busiest_turn();
    env.clock.set_back(YEAR);
    all_have_looked().await;
    let reads = env.clock.busiest_turn();
    assert!(reads < RUNS / 3, "{reads}");
}
