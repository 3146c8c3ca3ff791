//! Workflows that always fail. They must not delay other workflows.

use std::sync::Arc;

use client::Client;
use proto::temporal::api::command::v1::CancelTimerCommandAttributes;
use proto::temporal::api::enums::v1::{EventType, WorkflowTaskFailedCause};
use proto::temporal::api::workflowservice::v1::{
    PollWorkflowTaskQueueResponse, RespondWorkflowTaskFailedRequest,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::Code;
use workloads::api;

use crate::scene::{QUEUE, Scene, assert_refused};

/// What the workers of a test have seen.
#[derive(Default)]
struct Seen {
    /// The number of failed tasks of the poisoned workflow.
    poisoned: watch::Sender<u32>,
    /// The number of other workflows that have completed.
    neighbours: watch::Sender<u32>,
}

/// Answers one task. The poisoned workflow fails, alternately with an invalid command and with a reported failure.
/// Other workflows complete.
async fn answer(client: &Client, task: PollWorkflowTaskQueueResponse, seen: &Seen) {
    let execution = task.workflow_execution.unwrap_or_default();
    if execution.workflow_id != "poisoned" {
        let completion = api::completion(task.task_token, vec![api::complete(None)]);
        client.call(completion).await.unwrap();
        seen.neighbours.send_modify(|count| *count += 1);
    } else if task.attempt % 2 == 1 {
        let nonsense = CancelTimerCommandAttributes { timer_id: "none".to_owned() };
        let nonsense = api::command(nonsense);
        let completion = api::completion(task.task_token, vec![nonsense]);
        client.call(completion).await.unwrap_err();
        seen.poisoned.send_modify(|count| *count += 1);
    } else {
        let failed = RespondWorkflowTaskFailedRequest {
            namespace: api::NAMESPACE.to_owned(),
            task_token: task.task_token,
            cause: WorkflowTaskFailedCause::NonDeterministicError.into(),
            ..Default::default()
        };
        client.call(failed).await.unwrap();
        seen.poisoned.send_modify(|count| *count += 1);
    }
}

fn workers(client: &Client, seen: &Arc<Seen>) -> JoinSet<()> {
    let mut workers = JoinSet::new();
    for _ in 0..4 {
        let (client, seen) = (client.clone(), Arc::clone(seen));
        workers.spawn(async move {
            loop {
                let poll = api::poll_workflow(api::queue(QUEUE), "w");
                let task = client.call(poll).await.unwrap();
                if !task.task_token.is_empty() {
                    answer(&client, task, &seen).await;
                }
            }
        });
    }
    workers
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_workflow_task_that_always_fails() {
    let mut scene = Scene::new().await;
    let mut start = api::start(QUEUE, "poisoned", None);
    start.workflow_task_timeout = api::millis_of(1_000);
    scene.client.call(start).await.unwrap();
    let seen = Arc::new(Seen::default());
    let crew = workers(&scene.client, &seen);
    seen.poisoned.subscribe().wait_for(|count| *count >= 2).await.unwrap();
    for number in 0..100 {
        scene.start_workflow(&format!("neighbour-{number}")).await;
    }
    seen.neighbours.subscribe().wait_for(|count| *count >= 100).await.unwrap();
    // The server still retries the task. All failures together leave one event.
    let failures = *seen.poisoned.borrow();
    seen.poisoned.subscribe().wait_for(|count| *count > failures).await.unwrap();
    let failed = |events: &[String]| events.iter().filter(|e| *e == "WorkflowTaskFailed").count();
    assert_eq!(failed(&scene.events("poisoned").await), 1);
    drop(crew);
    // After a restart, the server also serves the other workflows.
    scene.crash().await;
    let seen = Arc::new(Seen::default());
    let _crew = workers(&scene.client, &seen);
    for number in 100..120 {
        scene.start_workflow(&format!("neighbour-{number}")).await;
    }
    seen.neighbours.subscribe().wait_for(|count| *count >= 20).await.unwrap();
    assert_eq!(failed(&scene.events("poisoned").await), 1);
    drop(_crew);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_history_at_its_limit() {
    let limit = "limit.historyCount.error=30";
    let scene = Scene::with(&["--dynamic-config-value", limit]).await;
    scene.start_workflow("endless").await;
    scene.start_workflow("neighbour").await;
    let mut neighbour_is_over = false;
    let mut taken = 0;
    let refused = loop {
        match scene.client.call(api::signal("endless", "more", None)).await {
            Ok(_) => taken += 1,
            Err(status) => break status,
        }
        assert!(taken < 100, "there is no limit");
        if taken == 10 {
            // Each of the two workflows gets one task between the signals.
            for _ in 0..2 {
                let task = scene.workflow_task().await;
                let id = task.workflow_execution.unwrap_or_default().workflow_id;
                neighbour_is_over |= id == "neighbour";
                let commands =
                    if id == "neighbour" { vec![api::complete(None)] } else { Vec::new() };
                scene.complete(task.task_token, commands).await.unwrap();
            }
        }
    };
    assert!(neighbour_is_over);
    // The first signal above the limit gets the reason, and later ones see a closed workflow.
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert_eq!(refused.message(), "Workflow history count exceeds limit.");
    assert_refused(
        scene.client.call(api::signal("endless", "more", None)).await,
        Code::NotFound,
        "workflow execution already completed",
    );
    let history = scene.history("endless").await;
    let last = history.last().unwrap();
    assert_eq!(last.event_type(), EventType::WorkflowExecutionTerminated);
    assert!(history.len() <= 31, "{} events", history.len());
    let reason = match last.attributes.as_ref().unwrap() {
        proto::temporal::api::history::v1::history_event::Attributes::WorkflowExecutionTerminatedEventAttributes(a) => a.reason.clone(),
        other => panic!("{other:?}"),
    };
    assert_eq!(reason, "Workflow history count exceeds limit.");
    let fine = scene.start_workflow("fine").await;
    assert_eq!(scene.workflow_task().await.workflow_execution.unwrap().run_id, fine);
    scene.stop().await;
}
