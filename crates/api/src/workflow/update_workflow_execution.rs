//! UpdateWorkflowExecution: sends an update, and waits until it has reached the stage that the caller wants.

use engine::Namespace;
use engine::values::limits::Limits;
use engine::workflows::nexus::callback;
use engine::workflows::workflow::UpdateWorkflow;
use node::{UpdateWait, Updated};
use proto::temporal::api::common::v1::link::{Variant, Workflow};
use proto::temporal::api::common::v1::{Callback, Link, WorkflowExecution};
use proto::temporal::api::enums::v1::{EventType, UpdateWorkflowExecutionLifecycleStage as Stage};
use proto::temporal::api::update::v1::{Outcome, UpdateRef, outcome};
use tonic::Code;
use uuid::Uuid;

use super::signal_workflow_execution::request_link;
use crate::validate::Execution;
use crate::{Call, Frontend, Metadata, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::UpdateWorkflowExecutionRequest>,
) -> Result<api::UpdateWorkflowExecutionResponse, WireError> {
    frontend.authorize_callbacks(&metadata, &namespace, callbacks(&request))?;
    let Checked { execution, update, stage } = check(request, &frontend.limits)?;
    let ids = UpdateIds::of(&execution.workflow_id, &update);
    let wait = wait(&frontend, &metadata, stage);
    let updated = frontend
        .node
        .update(&namespace, &execution.workflow_id, execution.run_id, update, wait)
        .await?;
    Ok(ids.response(&namespace, updated))
}

pub(crate) fn callbacks(request: &api::UpdateWorkflowExecutionRequest) -> &[Callback] {
    request.request.as_ref().map_or(&[], |update| &update.completion_callbacks)
}

/// A valid request.
pub(crate) struct Checked {
    pub execution: Execution,
    pub update: UpdateWorkflow,
    pub(crate) stage: Stage,
}

/// Checks a request in the order of Temporal's server, and sets defaults.
pub(crate) fn check(
    request: api::UpdateWorkflowExecutionRequest,
    limits: &Limits,
) -> Result<Checked, WireError> {
    let execution = validate::execution(request.workflow_execution.as_ref())?;
    let mut update = request.request.unwrap_or_default();
    // No answer of this server has the context, so the caller could not read a result that the worker has encoded with it.
    update.propagated_nexus_serialization_context = None;
    let Some(meta) = &mut update.meta else {
        return Err(WireError::invalid("Update meta is not set on request."));
    };
    validate::length(&meta.update_id, limits, "UpdateId length exceeds limit.")?;
    if meta.update_id.is_empty() {
        meta.update_id = Uuid::new_v4().to_string();
    }
    let Some(input) = &update.input else {
        return Err(WireError::invalid("Update input is not set on request."));
    };
    if input.name.is_empty() {
        return Err(WireError::invalid("Update name is not set on request."));
    }
    let stage = match request.wait_policy.unwrap_or_default().lifecycle_stage() {
        Stage::Unspecified => Stage::Completed,
        Stage::Admitted => {
            return Err(WireError::new(
                Code::PermissionDenied,
                "UpdateWorkflowExecution issued asynchronously and waiting on update admitted is not supported.",
            )
            .with(&proto::temporal::api::errordetails::v1::PermissionDeniedFailure::default()));
        }
        stage => stage,
    };
    callback::check(&mut update.completion_callbacks, limits)?;
    // The links of a callback are shown with the callback.
    let callbacks = &update.completion_callbacks;
    update.links.retain(|link| !callbacks.iter().any(|callback| callback.links.contains(link)));
    validate::all_links(&update.links, callbacks)?;
    let of_chain = execution.run_id.is_none();
    Ok(Checked {
        execution,
        update: UpdateWorkflow {
            first_execution_run_id: request.first_execution_run_id,
            request: update,
            of_chain,
        },
        stage,
    })
}

/// How long a caller waits: until its own deadline, or until it gets the present stage of the update.
pub(crate) fn wait(frontend: &Frontend, metadata: &Metadata, stage: Stage) -> UpdateWait {
    UpdateWait::new(stage, metadata.deadline, frontend.history_wait)
}

/// The ids in a request that the answer repeats.
pub(crate) struct UpdateIds {
    workflow_id: String,
    update_id: String,
    request_id: String,
}

impl UpdateIds {
    pub(crate) fn of(workflow_id: &str, update: &UpdateWorkflow) -> Self {
        let meta = update.request.meta.as_ref();
        Self {
            workflow_id: workflow_id.to_owned(),
            update_id: meta.map_or_else(String::new, |meta| meta.update_id.clone()),
            request_id: update.request.request_id.clone(),
        }
    }

    pub(crate) fn response(
        self,
        namespace: &Namespace,
        updated: Updated,
    ) -> api::UpdateWorkflowExecutionResponse {
        let run_id = updated.run_id.to_string();
        let link = match updated.stage {
            Stage::Completed if is_failure(updated.outcome.as_ref()) => {
                Some(rejected_link(namespace, &self.workflow_id, &run_id))
            }
            Stage::Accepted | Stage::Completed => Some(request_link(
                namespace,
                &self.workflow_id,
                &run_id,
                &self.request_id,
                EventType::WorkflowExecutionUpdateAccepted,
            )),
            Stage::Unspecified | Stage::Admitted => None,
        };
        api::UpdateWorkflowExecutionResponse {
            propagated_nexus_serialization_context: None,
            update_ref: Some(reference(self.workflow_id, run_id, self.update_id)),
            outcome: updated.outcome,
            stage: updated.stage.into(),
            link,
        }
    }
}

pub(crate) fn reference(workflow_id: String, run_id: String, update_id: String) -> UpdateRef {
    UpdateRef { workflow_execution: Some(WorkflowExecution { workflow_id, run_id }), update_id }
}

fn is_failure(outcome: Option<&Outcome>) -> bool {
    let value = outcome.and_then(|outcome| outcome.value.as_ref());
    matches!(value, Some(outcome::Value::Failure(_)))
}

/// A rejected update has no event, so the link leads to the workflow.
fn rejected_link(namespace: &Namespace, workflow_id: &str, run_id: &str) -> Link {
    Link {
        variant: Some(Variant::Workflow(Workflow {
            namespace: namespace.name.to_string(),
            workflow_id: workflow_id.to_owned(),
            run_id: run_id.to_owned(),
            reason: "Update rejected".to_owned(),
        })),
    }
}
