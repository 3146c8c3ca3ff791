//! A run id finds its run only together with the run's own namespace, kind and workflow id.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use engine::Namespace;
use engine::execution::Kind;
use engine::workflows::workflow::input::Input;
use proto::temporal::api::workflowservice::v1::{
    SignalWorkflowExecutionRequest, TerminateWorkflowExecutionRequest,
};
use uuid::Uuid;

use super::env::{TestEnv, complete_workflow};
use crate::shard::{CallError, HistoryCursor, HistoryRequest};

#[track_caller]
fn unknown<T: std::fmt::Debug>(result: Result<T, CallError>) {
    let text = format!("{result:?}");
    assert!(matches!(result, Err(CallError::Rejected(_))) && text.contains("NotFound"), "{text}");
}

/// Tries all calls that take a run id.
async fn try_all(env: &TestEnv, namespace: &Arc<Namespace>, kind: Kind, id: &str, run_id: Uuid) {
    let shards = &env.node.shards;
    let run = Some(run_id);
    unknown(shards.read_execution(namespace, kind, id, run, |_| ()).await);
    unknown(shards.delete(namespace, kind, id, run).await);
    if kind != Kind::Workflow {
        return;
    }
    let cursor = HistoryCursor { run_id, seq: 1, event_id: 1 };
    for from in [None, Some(cursor)] {
        let request = HistoryRequest { run_id: run, from, ..Default::default() };
        unknown(shards.history(namespace, id, request).await);
    }
    let signal = SignalWorkflowExecutionRequest { signal_name: "s".into(), ..Default::default() };
    unknown(shards.step(namespace, id, run, Input::Signal(Box::new(signal))).await);
    let terminate = TerminateWorkflowExecutionRequest::default();
    unknown(shards.step(namespace, id, run, Input::Terminate(Box::new(terminate))).await);
}

#[tokio::test]
async fn a_run_id_alone_finds_no_run() {
    // Once with the runs in memory, and once with the runs only in the store.
    for env in [TestEnv::new().await, TestEnv::forgetful().await] {
        let stranger = Arc::new(Namespace {
            id: Uuid::from_u128(0xbad),
            name: "stranger".into(),
            ..(*env.namespace).clone()
        });
        // Several names, for several shards.
        for i in 0..8 {
            let id = format!("order-{i}");
            let run_id = env.start(&id).await;
            let task = env.workflow_task().await;
            if i % 2 == 0 {
                env.complete(&task, vec![complete_workflow()]).await;
            }
            try_all(&env, &stranger, Kind::Workflow, &id, run_id).await;
            for wrong in ["other", "another", "one-more"] {
                try_all(&env, &env.namespace, Kind::Workflow, wrong, run_id).await;
            }
            for kind in [Kind::Activity, Kind::NexusOperation, Kind::Schedule] {
                try_all(&env, &env.namespace, kind, &id, run_id).await;
            }
            // The run has not changed, and its shard still works.
            env.events(&id, Some(run_id)).await;
            env.start(&format!("bystander-{i}")).await;
            env.workflow_task().await;
        }
        let failed = &env.node.shards.counters().commits_failed;
        assert_eq!(failed.load(Ordering::Relaxed), 0);
    }
}
