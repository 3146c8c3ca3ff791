//! Actions on executions, as addresses and buttons name them.

use crate::kit::api::Failure;
use crate::kit::view::View;
use axum::http::Uri;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::workflowservice::v1::{
    DeleteActivityExecutionRequest, DeleteWorkflowExecutionRequest, PauseActivityExecutionRequest,
    PauseWorkflowExecutionRequest, RequestCancelActivityExecutionRequest,
    RequestCancelWorkflowExecutionRequest, ResetActivityExecutionRequest,
    TerminateActivityExecutionRequest, TerminateWorkflowExecutionRequest,
    UnpauseActivityExecutionRequest, UnpauseWorkflowExecutionRequest,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Retry,
    StartAgain,
    Signal,
    Pause,
    Unpause,
    Cancel,
    Reset,
    Terminate,
    Delete,
}

impl Action {
    pub(crate) const ALL: [Self; 9] = [
        Self::Retry,
        Self::StartAgain,
        Self::Signal,
        Self::Pause,
        Self::Unpause,
        Self::Cancel,
        Self::Reset,
        Self::Terminate,
        Self::Delete,
    ];

    pub(crate) fn read(name: &str) -> Result<Self, Failure> {
        let found = Self::ALL.into_iter().find(|action| action.name() == name);
        found.ok_or_else(Self::unknown)
    }

    /// The last part of an address names the action.
    pub(crate) fn of(address: &Uri) -> Result<Self, Failure> {
        Self::read(address.path().rsplit('/').next().unwrap_or_default())
    }

    pub(crate) fn unknown() -> Failure {
        Failure::new(Failure::INVALID_ARGUMENT, "This page needs the name of an action.")
    }

    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Retry => ("retry", "Retry now"),
            Self::StartAgain => ("start-again", "Start again"),
            Self::Signal => ("signal", "Signal"),
            Self::Pause => ("pause", "Pause"),
            Self::Unpause => ("unpause", "Resume"),
            Self::Cancel => ("cancel", "Cancel"),
            Self::Reset => ("reset", "Reset"),
            Self::Terminate => ("terminate", "Terminate"),
            Self::Delete => ("delete", "Delete"),
        }
    }

    /// In addresses.
    pub(crate) fn name(self) -> &'static str {
        self.words().0
    }

    /// On buttons.
    pub(crate) fn verb(self) -> &'static str {
        self.words().1
    }

    /// It cannot be undone.
    pub(crate) fn is_final(self) -> bool {
        matches!(self, Self::Terminate | Self::Delete)
    }

    /// The class of its button.
    pub(crate) fn class(self) -> &'static str {
        if self.is_final() { "kill" } else { "" }
    }

    /// Does it with a workflow.
    pub(crate) async fn on_workflow(
        self,
        view: &View,
        execution: WorkflowExecution,
        reason: &str,
        request_id: String,
    ) -> Result<(), Failure> {
        let (namespace, identity) = (view.namespace.clone(), view.identity());
        let (reason, workflow_execution) = (reason.to_owned(), Some(execution.clone()));
        let WorkflowExecution { workflow_id, run_id } = execution;
        match self {
            Self::Terminate => {
                let request = TerminateWorkflowExecutionRequest {
                    namespace,
                    workflow_execution,
                    reason,
                    identity,
                    ..Default::default()
                };
                view.call(request).await.map(drop)
            }
            Self::Pause => {
                let request = PauseWorkflowExecutionRequest {
                    namespace,
                    workflow_id,
                    run_id,
                    identity,
                    reason,
                    request_id,
                };
                view.call(request).await.map(drop)
            }
            Self::Unpause => {
                let request = UnpauseWorkflowExecutionRequest {
                    namespace,
                    workflow_id,
                    run_id,
                    identity,
                    reason,
                    request_id,
                };
                view.call(request).await.map(drop)
            }
            Self::Delete => {
                let request = DeleteWorkflowExecutionRequest { namespace, workflow_execution };
                view.call(request).await.map(drop)
            }
            Self::Cancel => {
                let request = RequestCancelWorkflowExecutionRequest {
                    namespace,
                    workflow_execution,
                    identity,
                    request_id,
                    reason,
                    ..Default::default()
                };
                view.call(request).await.map(drop)
            }
            _ => Err(Self::unknown()),
        }
    }

    /// Does it with an activity. One without a workflow has only the run id of `execution`.
    pub(crate) async fn on_activity(
        self,
        view: &View,
        execution: WorkflowExecution,
        activity_id: &str,
        reason: &str,
        request_id: String,
    ) -> Result<(), Failure> {
        let (namespace, identity) = (view.namespace.clone(), view.identity());
        let (reason, activity_id) = (reason.to_owned(), activity_id.to_owned());
        let WorkflowExecution { workflow_id, run_id } = execution;
        match self {
            Self::Retry => {
                let request = ResetActivityExecutionRequest {
                    namespace,
                    workflow_id,
                    activity_id,
                    run_id,
                    identity,
                    request_id,
                    keep_paused: true,
                    ..Default::default()
                };
                view.call(request).await.map(drop)
            }
            Self::Pause => {
                let request = PauseActivityExecutionRequest {
                    namespace,
                    workflow_id,
                    activity_id,
                    run_id,
                    identity,
                    reason,
                    request_id,
                    ..Default::default()
                };
                view.call(request).await.map(drop)
            }
            Self::Unpause => {
                let request = UnpauseActivityExecutionRequest {
                    namespace,
                    workflow_id,
                    activity_id,
                    run_id,
                    identity,
                    reason,
                    request_id,
                    ..Default::default()
                };
                view.call(request).await.map(drop)
            }
            Self::Cancel => {
                let request = RequestCancelActivityExecutionRequest {
                    namespace,
                    activity_id,
                    run_id,
                    identity,
                    request_id,
                    reason,
                };
                view.call(request).await.map(drop)
            }
            Self::Terminate => {
                let request = TerminateActivityExecutionRequest {
                    namespace,
                    activity_id,
                    run_id,
                    identity,
                    request_id,
                    reason,
                };
                view.call(request).await.map(drop)
            }
            Self::Delete => {
                let request = DeleteActivityExecutionRequest { namespace, activity_id, run_id };
                view.call(request).await.map(drop)
            }
            Self::StartAgain | Self::Signal | Self::Reset => Err(Self::unknown()),
        }
    }
}
