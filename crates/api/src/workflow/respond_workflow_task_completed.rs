//! RespondWorkflowTaskCompleted. The engine handles the commands. Only the namespaces that they name are resolved here,
//! and an unknown one leaves the task started.

use std::collections::BTreeMap;

use engine::Namespace;
use engine::execution::token::WorkflowTaskToken;
use engine::execution::{Kind, Reply as EngineReply, token};
use engine::workflows::workflow::Input;
use engine::workflows::workflow::input::WorkflowTaskCompleted;
use prost::Message;
use proto::steadfast::api::v1::limit_rule::Subject;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::command::v1::command::Attributes;
use proto::temporal::api::enums::v1::QueryResultType;
use rpc::frames::{self, Reply};

use super::task_view;
use crate::{About, Call, Frontend, Metadata, WireError, api, validate};

/// The number of the response's field for an inline workflow task.
const WORKFLOW_TASK: u32 = 1;

pub(crate) async fn handle(
    Call { frontend, mut request, metadata, namespace }: Call<
        api::RespondWorkflowTaskCompletedRequest,
    >,
    token: WorkflowTaskToken,
) -> Result<Reply<api::RespondWorkflowTaskCompletedResponse>, WireError> {
    for result in request.query_results.values_mut() {
        let size = result.answer.as_ref().map_or(0, Message::encoded_len);
        if let Err(refusal) = validate::blob_size(size, &frontend.limits) {
            // An answer that is too large is dropped. The caller gets the reason, and sees that it does not come from a
            // worker.
            result.set_result_type(QueryResultType::Unspecified);
            result.answer = None;
            result.error_message = refusal.message;
        }
    }
    validate::identity(&request.identity, &frontend.limits)?;
    for (name, workflow_id) in request.commands.iter().filter_map(elsewhere) {
        if *name != *namespace.name {
            let about = About::Execution(Kind::Workflow, workflow_id);
            frontend.admit_elsewhere(&metadata, name, &about)?;
        }
    }
    for command in &mut request.commands {
        // An eager activity does not pass through its task queue, and so not through the queue's rate limit or a limit rule.
        if let Some(Attributes::ScheduleActivityTaskCommandAttributes(a)) = &mut command.attributes
            && let (true, Some(queue)) = (a.request_eager_execution, &a.task_queue)
        {
            let (catalog, kind) =
                (frontend.node.functions.apps.catalogs.of(namespace.id), a.activity_type.as_ref());
            let kind = kind.map_or("", |kind| &kind.name);
            let has_rule =
                catalog.limits_for(Subject::Activities, &queue.name, kind).next().is_some();
            a.request_eager_execution = frontend.limits.eager_activities_enabled
                && !has_rule
                && !frontend.node.matching.limits_activities(namespace.id, &queue.name);
        }
    }
    let (workflow_id, run_id) = (token.workflow_id.clone(), token::id(&token.run_id));
    let nexus_endpoints = nexus_endpoints(&frontend, &metadata, &namespace, &request.commands);
    // It matters only after a loss of commits, and all workers share its lock.
    let lost_at = frontend.node.lost_commits.at();
    let worker_started =
        lost_at.and_then(|_| frontend.workers.started(namespace.id, &request.worker_instance_key));
    let completed = WorkflowTaskCompleted { token, request, nexus_endpoints, worker_started };
    let input = Input::WorkflowTaskCompleted(Box::new(completed));
    let stepped =
        frontend.node.shards.step(&namespace, workflow_id.as_str(), Some(run_id), input).await?;
    let EngineReply::WorkflowTaskCompleted(reply) = stepped.reply else {
        return Ok(Reply::default());
    };
    let response = api::RespondWorkflowTaskCompletedResponse {
        activity_tasks: reply.activity_tasks,
        reset_history_event_id: reply.reset_history_event_id,
        ..Default::default()
    };
    let Some(task) = reply.workflow_task else {
        return Ok(response.into());
    };
    let history = stepped.history.unwrap_or_default();
    let run_id = stepped.run_id.to_string();
    let inline = task_view::workflow_task(
        namespace.id,
        &workflow_id,
        &run_id,
        task,
        history,
        stepped.queries,
    );
    Ok(Reply::with(response, WORKFLOW_TASK, vec![frames::encode(&inline)]))
}

/// The existing endpoints that the commands name.
fn nexus_endpoints(
    frontend: &Frontend,
    metadata: &Metadata,
    namespace: &Namespace,
    commands: &[Command],
) -> BTreeMap<String, String> {
    let found = commands.iter().filter_map(|command| match &command.attributes {
        Some(Attributes::ScheduleNexusOperationCommandAttributes(a)) => {
            let id = frontend.endpoint_id(metadata, namespace, &a.endpoint, &a.service)?;
            Some((a.endpoint.clone(), id))
        }
        _ => None,
    });
    found.collect()
}

/// The other namespace that a command names, if any, and the workflow there.
fn elsewhere(command: &Command) -> Option<(&str, &str)> {
    let (name, workflow_id) = match command.attributes.as_ref()? {
        Attributes::StartChildWorkflowExecutionCommandAttributes(a) => {
            (&a.namespace, &a.workflow_id)
        }
        Attributes::SignalExternalWorkflowExecutionCommandAttributes(a) => {
            (&a.namespace, &a.execution.as_ref()?.workflow_id)
        }
        Attributes::RequestCancelExternalWorkflowExecutionCommandAttributes(a) => {
            (&a.namespace, &a.workflow_id)
        }
        _ => return None,
    };
    (!name.is_empty()).then_some((name, workflow_id))
}
