//! A job: the request, and its progress, which is a fold of changes.

use proto::temporal::api::common::v1::Execution;
use proto::temporal::api::enums::v1::{BatchOperationState, BatchOperationType, ExecutionType};
use proto::temporal::api::workflowservice::v1::DescribeBatchOperationResponse;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;

use super::bulk::in_words;
use super::operation::{Target, is_about_activities};
pub use crate::values::formats::batch::{Bulk, Job, Listed, Page, Progress};
use crate::values::time::Timestamp;

impl Progress {
    pub fn is_closed(&self) -> bool {
        self.close_time != 0
    }

    /// Whether somebody has stopped it. A bulk action may still be open then.
    pub fn is_stopping(&self) -> bool {
        !self.close_reason.is_empty()
    }

    pub(super) fn state(&self) -> BatchOperationState {
        if self.is_closed() { self.close_state() } else { BatchOperationState::Running }
    }
}

impl Job {
    pub fn id(&self) -> &str {
        self.request.as_ref().map_or("", |request| &request.job_id)
    }

    pub fn operation(&self) -> Option<&Operation> {
        self.request.as_ref()?.operation.as_ref()
    }

    /// The targets that the request names; none if it has a query.
    pub fn targets(&self) -> Vec<Target> {
        let Some(request) = &self.request else {
            return Vec::new();
        };
        let named = request
            .target_executions
            .iter()
            .map(|target| Target { id: target.business_id.clone(), run_id: target.run_id.clone() });
        let workflows = request
            .executions
            .iter()
            .map(|target| Target { id: target.workflow_id.clone(), run_id: target.run_id.clone() });
        named.chain(workflows).collect()
    }

    /// `live` has the results for the present page.
    pub(super) fn describe(
        &self,
        progress: &Progress,
        live: &Page,
    ) -> DescribeBatchOperationResponse {
        let request = self.request.clone().unwrap_or_default();
        let kind = match &request.operation {
            Some(operation) if is_about_activities(operation) => ExecutionType::Activity,
            _ => ExecutionType::Workflow,
        };
        let executions = self.targets().into_iter().map(|target| Execution {
            r#type: kind.into(),
            business_id: target.id,
            run_id: target.run_id,
        });
        let passed_over = progress.passed_over + live.passed_over;
        let query = match &self.bulk {
            Some(bulk) => in_words(&bulk.snapshot.pinned(&bulk.action)),
            None => request.visibility_query,
        };
        DescribeBatchOperationResponse {
            operation_type: self.kind().into(),
            job_id: self.id().to_owned(),
            state: progress.state().into(),
            start_time: Some(Timestamp(self.start_time).to_proto()),
            close_time: progress.is_closed().then(|| Timestamp(progress.close_time).to_proto()),
            total_operation_count: (progress.total.unwrap_or_default() - passed_over).max(0),
            complete_operation_count: progress.completed + live.completed,
            failure_operation_count: progress.failed + live.failed,
            identity: self.identity().to_owned(),
            reason: request.reason,
            query,
            executions: executions.collect(),
        }
    }

    pub(super) fn kind(&self) -> BatchOperationType {
        use BatchOperationType as Kind;
        match self.operation() {
            None => Kind::Unspecified,
            Some(Operation::TerminationOperation(_)) => Kind::TerminateWorkflow,
            Some(Operation::SignalOperation(_)) => Kind::SignalWorkflow,
            Some(Operation::CancellationOperation(_)) => Kind::CancelWorkflow,
            Some(Operation::DeletionOperation(_)) => Kind::DeleteWorkflow,
            Some(Operation::ResetOperation(_)) => Kind::ResetWorkflow,
            Some(Operation::UpdateWorkflowOptionsOperation(_)) => {
                Kind::UpdateWorkflowExecutionOptions
            }
            Some(Operation::UnpauseActivitiesOperation(_)) => Kind::UnpauseActivity,
            Some(Operation::ResetActivitiesOperation(_)) => Kind::ResetActivity,
            Some(Operation::UpdateActivityOptionsOperation(_)) => Kind::UpdateActivityOptions,
            Some(Operation::CancelActivitiesOperation(_)) => Kind::CancelActivity,
            Some(Operation::TerminateActivitiesOperation(_)) => Kind::TerminateActivity,
            Some(Operation::DeleteActivitiesOperation(_)) => Kind::DeleteActivity,
            Some(Operation::CancelNexusOperationsOperation(_)) => Kind::CancelNexusOperation,
            Some(Operation::TerminateNexusOperationsOperation(_)) => Kind::TerminateNexusOperation,
            Some(Operation::DeleteNexusOperationsOperation(_)) => Kind::DeleteNexusOperation,
        }
    }

    /// Who started the job.
    pub fn identity(&self) -> &str {
        match self.operation() {
            None => self.bulk.as_ref().map_or("", |bulk| &bulk.identity),
            Some(
                Operation::DeleteActivitiesOperation(_)
                | Operation::DeleteNexusOperationsOperation(_),
            ) => "",
            Some(Operation::TerminationOperation(given)) => &given.identity,
            Some(Operation::SignalOperation(given)) => &given.identity,
            Some(Operation::CancellationOperation(given)) => &given.identity,
            Some(Operation::DeletionOperation(given)) => &given.identity,
            Some(Operation::ResetOperation(given)) => &given.identity,
            Some(Operation::UpdateWorkflowOptionsOperation(given)) => &given.identity,
            Some(Operation::UnpauseActivitiesOperation(given)) => &given.identity,
            Some(Operation::ResetActivitiesOperation(given)) => &given.identity,
            Some(Operation::UpdateActivityOptionsOperation(given)) => &given.identity,
            Some(Operation::CancelActivitiesOperation(given)) => &given.identity,
            Some(Operation::TerminateActivitiesOperation(given)) => &given.identity,
            Some(Operation::CancelNexusOperationsOperation(given)) => &given.identity,
            Some(Operation::TerminateNexusOperationsOperation(given)) => &given.identity,
        }
    }
}
