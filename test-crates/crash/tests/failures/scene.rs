//! A server with its own database, and the calls that most tests need.

use std::path::PathBuf;

use bytes::Bytes;
use client::Client;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1::{
    PollActivityTaskQueueResponse, PollWorkflowTaskQueueResponse,
};
use steadfast_crash::process::{Server, Start};
use tempfile::TempDir;
use tonic::{Code, Status};
use workloads::api;

/// All tests can use the same task queue, because each has its own server.
pub(crate) const QUEUE: &str = "q";

pub(crate) struct Scene {
    pub(crate) folder: TempDir,
    pub(crate) start: Start,
    pub(crate) server: Server,
    pub(crate) client: Client,
}

impl Scene {
    pub(crate) async fn new() -> Self {
        Self::with(&[]).await
    }

    /// Starts a server with these additional arguments.
    pub(crate) async fn with(arguments: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let start = Start::on(&folder.path().join("steadfast.db")).unwrap().on_free_ports();
        let start = start.with(arguments.iter().copied());
        let server = start.serve().await.unwrap();
        let client = server.client().await.unwrap();
        Self { folder, start, server, client }
    }

    pub(crate) fn database(&self) -> PathBuf {
        self.folder.path().join("steadfast.db")
    }

    /// Kills the server and starts another one on the same database.
    pub(crate) async fn crash(&mut self) {
        self.server.kill().await.unwrap();
        self.restart().await;
    }

    /// Starts the server again after it has ended.
    pub(crate) async fn restart(&mut self) {
        self.server = self.start.serve().await.unwrap();
        self.client = self.server.client().await.unwrap();
    }

    /// Starts a workflow and returns its run id.
    pub(crate) async fn start_workflow(&self, id: &str) -> String {
        self.client.call(api::start(QUEUE, id, None)).await.unwrap().run_id
    }

    pub(crate) async fn workflow_task(&self) -> PollWorkflowTaskQueueResponse {
        let task = self.client.call(api::poll_workflow(api::queue(QUEUE), "w")).await;
        let task = task.unwrap();
        assert!(!task.task_token.is_empty(), "no workflow task came");
        task
    }

    pub(crate) async fn activity_task(&self) -> PollActivityTaskQueueResponse {
        let task = self.client.call(api::poll_activity(QUEUE, "w")).await.unwrap();
        assert!(!task.task_token.is_empty(), "no activity task came");
        task
    }

    pub(crate) async fn complete(
        &self,
        token: Bytes,
        commands: Vec<Command>,
    ) -> Result<(), Status> {
        self.client.call(api::completion(token, commands)).await.map(drop)
    }

    pub(crate) async fn complete_activity(&self, token: Bytes) -> Result<(), Status> {
        self.client.call(api::activity_completion(token, None)).await.map(drop)
    }

    /// Starts a workflow with one activity, and returns the activity's task.
    pub(crate) async fn started_activity(&self, id: &str) -> PollActivityTaskQueueResponse {
        self.start_workflow(id).await;
        let task = self.workflow_task().await;
        self.complete(task.task_token, vec![activity("a")]).await.unwrap();
        self.activity_task().await
    }

    /// The stored history of a workflow's current run.
    pub(crate) async fn history(&self, id: &str) -> Vec<HistoryEvent> {
        api::whole_history(&self.client, id, "").await.unwrap()
    }

    /// The event types in the stored history of a workflow's current run.
    pub(crate) async fn events(&self, id: &str) -> Vec<String> {
        self.history(id).await.iter().map(|event| format!("{:?}", event.event_type())).collect()
    }

    /// Stops the server, and checks that it ends without an error.
    pub(crate) async fn stop(mut self) {
        self.server.terminate().unwrap();
        let (status, stderr) = self.server.ended().await.unwrap();
        assert_eq!(status.code(), Some(0), "{stderr}");
        assert!(!stderr.contains("panicked"), "{stderr}");
    }
}

/// A command that schedules an activity.
pub(crate) fn activity(id: &str) -> Command {
    api::command(api::activity(id, QUEUE, None, 60_000))
}

/// Checks that the server refused a call with this error.
#[track_caller]
pub(crate) fn assert_refused<T: std::fmt::Debug>(
    answer: Result<T, Status>,
    code: Code,
    message: &str,
) {
    let status = answer.expect_err("the server accepted the call");
    assert_eq!((status.code(), status.message()), (code, message));
}
