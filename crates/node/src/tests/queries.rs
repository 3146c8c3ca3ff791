//! Queries: alone, and with workflow tasks.

use std::time::Duration;

use futures_util::FutureExt as _;
use proto::temporal::api::common::v1::{Payload, Payloads, WorkflowExecution};
use proto::temporal::api::enums::v1::{QueryRejectCondition, QueryResultType};
use proto::temporal::api::query::v1::{WorkflowQuery, WorkflowQueryResult};
use proto::temporal::api::workflowservice::v1::{
    QueryWorkflowRequest, QueryWorkflowResponse, RespondQueryTaskCompletedRequest,
};
use tokio::time::Instant;

use super::env::{TIMEOUT, TestEnv, complete_workflow, request, sticky};
use crate::shard::CallError;
use crate::{PolledKind, PolledWorkflowTask};

fn answer() -> Payloads {
    Payloads { payloads: vec![Payload { data: b"42".to_vec().into(), ..Default::default() }] }
}

async fn ask(env: &TestEnv, within: Duration) -> Result<QueryWorkflowResponse, CallError> {
    let request = QueryWorkflowRequest {
        execution: Some(WorkflowExecution {
            workflow_id: "order-1".to_owned(),
            ..Default::default()
        }),
        query: Some(WorkflowQuery { query_type: "state".to_owned(), ..Default::default() }),
        ..Default::default()
    };
    env.node.query(&env.namespace, None, request, Instant::now() + within).await
}

fn respond(env: &TestEnv, task: &PolledWorkflowTask, completed_type: QueryResultType) {
    let token = engine::execution::token::query_task(&task.task_token).unwrap();
    let request = RespondQueryTaskCompletedRequest {
        completed_type: completed_type.into(),
        query_result: Some(answer()),
        error_message: "no such query".to_owned(),
        ..Default::default()
    };
    env.node.respond_query(&token, request).unwrap();
}

async fn started(env: &TestEnv) {
    env.start("order-1").await;
    env.work(vec![]).await;
}

#[tokio::test]
async fn a_query_goes_alone_when_no_workflow_task_is_pending() {
    let env = TestEnv::new().await;
    started(&env).await;
    let (response, ()) = tokio::join!(ask(&env, TIMEOUT), async {
        let task = env.workflow_task().await;
        assert!(
            matches!(&task.kind, PolledKind::Query { query, .. } if query.query_type == "state")
        );
        assert_eq!(super::env::decode(&task.history.fragments).len(), 4);
        respond(&env, &task, QueryResultType::Answered);
    });
    assert_eq!(response.unwrap().query_result, Some(answer()));
}

#[tokio::test]
async fn a_query_that_waits_for_a_worker_follows_its_shard() {
    let env = TestEnv::new().await;
    started(&env).await;
    let moves = async {
        env.until(|| async { env.node.matching.waiting_task_count() == 1 }).await;
        env.node.shards.close_shard(env.shard_of("order-1")).await;
        env.workflow_task().await
    };
    tokio::select! {
        response = ask(&env, 2 * TIMEOUT) => assert!(matches!(response, Err(CallError::ShardNotHere(_)))),
        task = moves => panic!("{task:?}"),
    }
}

#[tokio::test]
async fn a_query_whose_caller_has_disconnected_leaves_its_queue() {
    let env = TestEnv::new().await;
    started(&env).await;
    let response = {
        let mut response = Box::pin(ask(&env, TIMEOUT));
        env.until(|| {
            let pending = (&mut response).now_or_never().is_none();
            let waits = pending && env.node.matching.waiting_task_count() == 1;
            async move { waits }
        })
        .await;
        response
    };
    drop(response);
    assert_eq!(env.node.matching.waiting_task_count(), 0);
}

#[tokio::test]
async fn a_failed_query_tells_why() {
    let env = TestEnv::new().await;
    started(&env).await;
    let (response, ()) = tokio::join!(ask(&env, TIMEOUT), async {
        let task = env.workflow_task().await;
        respond(&env, &task, QueryResultType::Failed);
    });
    assert_eq!(response.unwrap_err().to_string(), "no such query");
}

#[tokio::test]
async fn a_query_goes_with_the_pending_workflow_task() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let mut response = Box::pin(ask(&env, TIMEOUT));
    env.until(|| {
        (&mut response).now_or_never().map_or_else(
            || {
                env.node
                    .shards
                    .read(&env.namespace, "order-1", None, |_| ())
                    .map(|read| read.is_ok())
                    .boxed()
            },
            |answer| panic!("{answer:?}"),
        )
    })
    .await;
    let task = env.workflow_task().await;
    let PolledKind::WorkflowTask { queries, .. } = &task.kind else { panic!("a query alone") };
    let [(id, query)] = queries.as_slice() else { panic!("{queries:?}") };
    assert_eq!(query.query_type, "state");
    let result = WorkflowQueryResult {
        result_type: QueryResultType::Answered.into(),
        answer: Some(answer()),
        ..Default::default()
    };
    let mut completion = request(vec![]);
    completion.query_results.insert(id.clone(), result);
    env.complete_with(&task, completion).await;
    assert_eq!(response.await.unwrap().query_result, Some(answer()));
}

#[tokio::test]
async fn a_query_that_a_completion_leaves_unanswered_goes_alone() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let (response, ()) = tokio::join!(ask(&env, TIMEOUT), async {
        env.work(vec![]).await;
        let task = env.workflow_task().await;
        assert!(matches!(task.kind, PolledKind::Query { .. }));
        respond(&env, &task, QueryResultType::Answered);
    });
    assert_eq!(response.unwrap().query_result, Some(answer()));
}

#[tokio::test]
async fn a_query_survives_a_step_that_panics() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let (response, ()) = tokio::join!(ask(&env, TIMEOUT), async {
        // The query waits for the workflow task by now.
        assert!(env.signal("order-1", "panic").await.is_err());
        env.until(async || env.signal("order-1", "fine").await.is_ok()).await;
        env.work(vec![]).await;
        let task = env.workflow_task().await;
        respond(&env, &task, QueryResultType::Answered);
    });
    assert_eq!(response.unwrap().query_result, Some(answer()));
}

#[tokio::test]
async fn a_dead_sticky_worker_is_passed_over() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    env.complete_with(&task, sticky(vec![], "sticky-1", Duration::from_secs(10))).await;
    let (response, ()) = tokio::join!(ask(&env, TIMEOUT), async {
        let task = env.workflow_task().await;
        respond(&env, &task, QueryResultType::Answered);
    });
    assert_eq!(response.unwrap().query_result, Some(answer()));
}

#[tokio::test]
async fn a_closed_run_can_be_queried_or_not() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    env.work(vec![complete_workflow()]).await;
    let request = QueryWorkflowRequest {
        execution: Some(WorkflowExecution {
            workflow_id: "order-1".to_owned(),
            ..Default::default()
        }),
        query_reject_condition: QueryRejectCondition::NotOpen.into(),
        ..Default::default()
    };
    let rejected =
        env.node.query(&env.namespace, None, request, Instant::now() + TIMEOUT).await.unwrap();
    assert!(rejected.query_rejected.is_some());
    let (response, ()) = tokio::join!(ask(&env, TIMEOUT), async {
        let task = env.workflow_task().await;
        respond(&env, &task, QueryResultType::Answered);
    });
    assert!(response.is_ok());
}

#[tokio::test]
async fn without_a_worker_the_caller_hears_it() {
    let env = TestEnv::new().await;
    started(&env).await;
    env.clock.advance(Duration::from_secs(21));
    let refused = ask(&env, Duration::from_millis(1100)).await.unwrap_err();
    assert_eq!(refused.to_string(), "no poller seen for task queue recently, worker may be down");
}
