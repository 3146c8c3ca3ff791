//! Calls from a node to other servers: Nexus handlers and completion callbacks.

use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use engine::workflows::workflow::{StartInput, describe};
use proto::temporal::api::common::v1::callback::{Nexus, Variant};
use proto::temporal::api::common::v1::{Callback, WorkflowType};
use proto::temporal::api::enums::v1::CallbackState;
use proto::temporal::api::workflow::v1::{CallbackInfo, PendingNexusOperationInfo};
use proto::temporal::api::workflowservice::v1::{
    DescribeWorkflowExecutionResponse, StartWorkflowExecutionRequest,
};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::env::{TIMEOUT, TestEnv, complete_workflow, queue, schedule_nexus_operation};

/// Where to report the headers of requests, and the status to answer.
type Elsewhere = (mpsc::UnboundedSender<HeaderMap>, StatusCode);

/// Starts another server, which always answers with this status. Returns its URL, and the headers of all requests to
/// it.
async fn elsewhere(status: StatusCode) -> (String, mpsc::UnboundedReceiver<HeaderMap>) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let take = |State((sender, status)): State<Elsewhere>, headers: HeaderMap| async move {
        let _ = sender.send(headers);
        status
    };
    let router = Router::new().route("/done", post(take)).with_state((sender, status));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await });
    (format!("http://{address}/done"), receiver)
}

async fn start(env: &TestEnv, url: String) {
    let callback = Callback {
        variant: Some(Variant::Nexus(Nexus {
            url,
            header: [("k".to_owned(), "v".to_owned())].into(),
        })),
        links: Vec::new(),
    };
    let request = StartWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_id: "w".to_owned(),
        workflow_type: Some(WorkflowType { name: "order".to_owned() }),
        task_queue: Some(queue("q")),
        request_id: "r".to_owned(),
        completion_callbacks: vec![callback],
        ..Default::default()
    };
    let input = StartInput::Start(Box::new(request));
    let started = env.node.shards.start(&env.namespace, input).await;
    started.unwrap();
    let task = env.workflow_task().await;
    env.complete(&task, vec![complete_workflow()]).await;
}

/// Describes the workflow again and again, until `look` finds something.
async fn described<T>(
    env: &TestEnv,
    look: impl Fn(DescribeWorkflowExecutionResponse) -> Option<T>,
) -> T {
    let now = engine::values::time::Timestamp(i64::MAX);
    let shards = &env.node.shards;
    let read = || shards.read(&env.namespace, "w", None, move |state| describe(state, now));
    let found = tokio::time::timeout(TIMEOUT, async {
        loop {
            if let Some(found) = look(read().await.unwrap()) {
                return found;
            }
            tokio::task::yield_now().await;
        }
    });
    found.await.unwrap()
}

/// The only callback, after this number of attempts.
async fn callback(env: &TestEnv, attempts: i32) -> CallbackInfo {
    let last = |mut described: DescribeWorkflowExecutionResponse| described.callbacks.pop();
    described(env, |all| last(all).filter(|info| info.attempt == attempts)).await
}

/// The only Nexus operation, after this number of attempts to start it.
async fn operation(env: &TestEnv, attempts: i32) -> PendingNexusOperationInfo {
    let last = |mut all: DescribeWorkflowExecutionResponse| all.pending_nexus_operations.pop();
    described(env, |all| last(all).filter(|info| info.attempt == attempts)).await
}

#[tokio::test]
async fn a_callback_is_delivered() {
    let (url, mut came) = elsewhere(StatusCode::OK).await;
    let env = TestEnv::new().await;
    start(&env, url).await;
    let headers = came.recv().await.unwrap();
    assert_eq!(headers["k"], "v");
    assert_eq!(headers["nexus-operation-state"], "succeeded");
    assert!(headers.contains_key("nexus-operation-close-time"));
    let info = callback(&env, 1).await;
    assert_eq!(info.state, CallbackState::Succeeded as i32);
}

#[tokio::test]
async fn a_callback_is_not_retried_after_a_permanent_error() {
    let (url, _came) = elsewhere(StatusCode::BAD_REQUEST).await;
    let env = TestEnv::new().await;
    start(&env, url).await;
    let info = callback(&env, 1).await;
    assert_eq!(info.state, CallbackState::Failed as i32);
}

#[tokio::test]
async fn a_callback_is_retried_after_a_temporary_error() {
    let (url, mut came) = elsewhere(StatusCode::SERVICE_UNAVAILABLE).await;
    let env = TestEnv::new().await;
    start(&env, url).await;
    came.recv().await.unwrap();
    let info = callback(&env, 1).await;
    assert!(info.last_attempt_failure.is_some());
    env.clock.advance(Duration::from_secs(10));
    callback(&env, 2).await;
    came.recv().await.unwrap();
}

#[tokio::test]
async fn a_callback_whose_call_panics_is_retried_after_a_pause() {
    let env = TestEnv::new().await;
    start(&env, "panic".to_owned()).await;
    for attempts in 1..4 {
        let info = callback(&env, attempts).await;
        assert!(info.last_attempt_failure.is_some());
        env.clock.advance(Duration::from_secs(10));
    }
}

#[tokio::test]
async fn a_nexus_operation_whose_call_panics_is_retried_after_a_pause() {
    let env = TestEnv::new().await;
    env.start("w").await;
    env.work(vec![schedule_nexus_operation("panic")]).await;
    for attempts in 1..4 {
        let info = operation(&env, attempts).await;
        assert!(info.last_attempt_failure.is_some());
        env.clock.advance(Duration::from_secs(10));
    }
}
