//! Kills during a first start, and a run with a damaged journal. The server must work afterwards.

use std::time::Duration;

use proto::temporal::api::workflowservice::v1::{
    DeleteWorkflowExecutionRequest, DescribeWorkflowExecutionRequest, ListWorkflowExecutionsRequest,
};
use rusqlite::Connection;
use steadfast_crash::process::Start;
use tonic::Code;
use workloads::api;

use crate::scene::{QUEUE, Scene};

#[tokio::test]
async fn a_first_start_that_is_killed_again_and_again() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("steadfast.db");
    let start = Start::on(&path).unwrap().on_free_ports();
    for millis in (0..60).step_by(3) {
        let stderr = start.kill_after(Duration::from_millis(millis)).await.unwrap();
        assert_eq!(stderr, "", "killed after {millis} ms");
    }
    let mut server = start.serve().await.unwrap();
    let client = server.client().await.unwrap();
    client.call(api::start(QUEUE, "w", None)).await.unwrap();
    server.terminate().unwrap();
    assert_eq!(server.ended().await.unwrap().0.code(), Some(0));
    let found = steadfast_crash::stored_data::check(&path).await.unwrap();
    assert_eq!((found.runs, found.problems), (1, Vec::new()));
}

/// Stops the server, changes its database with `sql`, and starts it again.
async fn change_database(scene: &mut Scene, sql: &str) {
    scene.server.terminate().unwrap();
    assert_eq!(scene.server.ended().await.unwrap().0.code(), Some(0));
    let conn = Connection::open(scene.database()).unwrap();
    assert_eq!(conn.execute(sql, ()).unwrap(), 1, "the statement changed no row");
    conn.close().unwrap();
    scene.restart().await;
}

fn delete(id: &str, run_id: &str) -> DeleteWorkflowExecutionRequest {
    DeleteWorkflowExecutionRequest {
        namespace: api::NAMESPACE.to_owned(),
        workflow_execution: api::execution(id, run_id),
    }
}

#[tokio::test]
async fn one_damaged_journal() {
    for statement in [
        "UPDATE journal SET bytes = x'ffffffffff' WHERE id = (SELECT min(id) FROM journal)",
        "UPDATE journal SET bytes = x'ffffffffff' WHERE id = (SELECT min(id) + 1 FROM journal)",
        "DELETE FROM journal WHERE id = (SELECT min(id) FROM journal)",
        "DELETE FROM journal WHERE id = (SELECT min(id) + 1 FROM journal)",
    ] {
        let mut scene = Scene::new().await;
        let task = scene.started_activity("damaged").await;
        scene.start_workflow("neighbour").await;
        change_database(&mut scene, statement).await;
        // The neighbour gets its task, and the server accepts new workflows.
        let neighbour = scene.workflow_task().await;
        assert_eq!(neighbour.workflow_execution.unwrap().workflow_id, "neighbour");
        scene.complete(neighbour.task_token, vec![api::complete(None)]).await.unwrap();
        scene.start_workflow("another").await;
        assert_eq!(scene.workflow_task().await.workflow_execution.unwrap().workflow_id, "another");
        // Each request for the damaged run gets an error, also when it is repeated.
        for _ in 0..3 {
            let describe = DescribeWorkflowExecutionRequest {
                namespace: api::NAMESPACE.to_owned(),
                execution: api::execution("damaged", ""),
            };
            for status in [
                scene.client.call(describe).await.unwrap_err(),
                scene.client.call(api::signal("damaged", "s", None)).await.unwrap_err(),
                scene.complete_activity(task.task_token.clone()).await.unwrap_err(),
                scene.client.call(api::start(QUEUE, "damaged", None)).await.unwrap_err(),
            ] {
                assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
            }
        }
        let log = scene.server.stderr();
        assert!(!log.contains("panicked"), "{log}");
        let line = log.lines().find(|line| line.contains("an execution cannot be used; delete it"));
        let line = line.expect("the log does not name the execution");
        assert!(line.contains("default") && line.contains("damaged"), "{line}");
        scene.client.call(delete("damaged", "")).await.unwrap();
        scene.start_workflow("damaged").await;
        scene.stop().await;
    }
}

#[tokio::test]
async fn one_damaged_row() {
    let mut scene = Scene::new().await;
    let run_id = scene.start_workflow("damaged").await;
    scene.start_workflow("neighbour").await;
    let damage =
        "UPDATE executions SET workflow_id = cast(x'ff' AS TEXT) WHERE workflow_id = 'damaged'";
    change_database(&mut scene, damage).await;
    // The neighbour is loaded, so its task comes.
    let neighbour = scene.workflow_task().await;
    assert_eq!(neighbour.workflow_execution.unwrap().workflow_id, "neighbour");
    let namespace = api::NAMESPACE.to_owned();
    let list = ListWorkflowExecutionsRequest { namespace, ..Default::default() };
    for _ in 0..2 {
        assert_eq!(scene.client.call(list.clone()).await.unwrap().executions.len(), 1);
    }
    let log = scene.server.stderr();
    let lines = log.lines().filter(|line| line.contains("an execution is left out"));
    let lines: Vec<_> = lines.collect();
    assert!(lines.len() == 1 && lines[0].contains("number=1"), "{log}");
    assert!(lines[0].contains(&run_id), "{log}");
    scene.client.call(delete("damaged", &run_id)).await.unwrap();
    scene.stop().await;
}
