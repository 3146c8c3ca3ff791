use engine::Namespace;
use engine::values::limits::Limits;
use engine::values::time::Timestamp;
use engine::workflows::nexus::callback;
use engine::workflows::workflow::{StartInput, StartReply};
use prost::Message;
use proto::steadfast::api::v1::limit_rule::Subject;
use proto::temporal::api::common::v1::Link;
use proto::temporal::api::common::v1::link::workflow_event::{EventReference, Reference};
use proto::temporal::api::common::v1::link::{Variant, WorkflowEvent};
use proto::temporal::api::enums::v1::EventType;
use rpc::frames::{self, Reply};
use uuid::Uuid;

use super::signal_workflow_execution::request_link;
use super::{task_view, time_skipping};
use crate::{Call, WireError, api, deployment, validate};

/// The number of the response's field for an eager workflow task.
const EAGER_WORKFLOW_TASK: u32 = 2;

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, metadata }: Call<api::StartWorkflowExecutionRequest>,
) -> Result<Reply<api::StartWorkflowExecutionResponse>, WireError> {
    check(&mut request, &namespace, &frontend.limits, frontend.node.clock.now())?;
    // An eager task would not wait for a limit rule.
    if request.request_eager_execution
        && let (Some(queue), Some(kind)) = (&request.task_queue, &request.workflow_type)
    {
        let catalog = frontend.node.functions.apps.catalogs.of(namespace.id);
        let has_rule =
            catalog.limits_for(Subject::Workflows, &queue.name, &kind.name).next().is_some();
        request.request_eager_execution = !has_rule;
    }
    frontend.authorize_callbacks(&metadata, &namespace, &request.completion_callbacks)?;
    let workflow_id = request.workflow_id.clone();
    let attaches = request.on_conflict_options.is_some_and(|options| options.attach_request_id);
    let attached = attaches.then(|| request.request_id.clone());
    let version_override = request.versioning_override.clone();
    let started =
        frontend.node.shards.start(&namespace, StartInput::Start(Box::new(request))).await?;
    deployment::reactivate(&frontend, namespace.id, version_override.as_ref()).await;
    let response = response(&namespace, &workflow_id, &started.reply, attached);
    let run_id = response.run_id.clone();
    let (Some(task), Some(history)) = (started.reply.eager_workflow_task, started.history) else {
        return Ok(response.into());
    };
    let eager =
        task_view::workflow_task(namespace.id, &workflow_id, &run_id, task, history, Vec::new());
    Ok(Reply::with(response, EAGER_WORKFLOW_TASK, vec![frames::encode(&eager)]))
}

/// The answer, without an eager task. A request that attached itself to a run gets its own link.
pub(crate) fn response(
    namespace: &Namespace,
    workflow_id: &str,
    reply: &StartReply,
    attached: Option<String>,
) -> api::StartWorkflowExecutionResponse {
    let run_id = reply.run_id.to_string();
    let link = match attached {
        Some(request_id) if !reply.started => {
            let updated = EventType::WorkflowExecutionOptionsUpdated;
            request_link(namespace, workflow_id, &run_id, &request_id, updated)
        }
        _ => first_event(namespace, workflow_id, &run_id),
    };
    api::StartWorkflowExecutionResponse {
        first_execution_run_id: reply.first_execution_run_id.clone(),
        started: reply.started,
        status: reply.status.into(),
        link: Some(link),
        eager_workflow_task: None,
        run_id,
    }
}

/// Checks a request in the order of Temporal's server, and sets defaults.
pub(crate) fn check(
    request: &mut api::StartWorkflowExecutionRequest,
    namespace: &Namespace,
    limits: &Limits,
    now: Timestamp,
) -> Result<(), WireError> {
    validate::workflow_id(&request.workflow_id, limits)?;
    validate::retry_policy(&mut request.retry_policy)?;
    let delay = request.workflow_start_delay.as_ref();
    validate::first_task_delay(&request.cron_schedule, delay, now.0)?;
    validate::workflow_type(request.workflow_type.as_ref(), limits)?;
    validate::task_queue(request.task_queue.as_ref(), limits)?;
    validate::no_job_queue(request.task_queue.as_ref())?;
    timeouts(
        request.workflow_execution_timeout.as_ref(),
        request.workflow_run_timeout.as_ref(),
        request.workflow_task_timeout.as_ref(),
    )?;
    validate::request_id(&request.request_id, limits)?;
    validate::id_policies(request.workflow_id_reuse_policy, request.workflow_id_conflict_policy)?;
    if let Some(options) = &request.on_conflict_options
        && options.attach_completion_callbacks
        && !options.attach_request_id
    {
        return Err(WireError::invalid(
            "attaching request ID is required for attaching completion callbacks",
        ));
    }
    validate::search_attributes(&mut request.search_attributes, namespace, limits)?;
    validate::priority(request.priority.as_ref())?;
    callback::check(&mut request.completion_callbacks, limits)?;
    // The links of a callback are shown with the callback.
    request.links.retain(|link| {
        let callbacks = &request.completion_callbacks;
        !callbacks.iter().any(|callback| callback.links.contains(link))
    });
    validate::all_links(&request.links, &request.completion_callbacks)?;
    time_skipping::check(request.time_skipping_config.as_mut(), limits)?;
    validate::blob_size(request.input.as_ref().map_or(0, Message::encoded_len), limits)?;
    validate::memo(request.memo.as_ref(), limits)?;
    if request.request_id.is_empty() {
        request.request_id = Uuid::new_v4().to_string();
    }
    Ok(())
}

pub(crate) fn timeouts(
    execution: Option<&proto::Duration>,
    run: Option<&proto::Duration>,
    task: Option<&proto::Duration>,
) -> Result<(), WireError> {
    validate::timeout(execution, "WorkflowExecutionTimeoutSeconds")?;
    validate::timeout(run, "WorkflowRunTimeoutSeconds")?;
    validate::timeout(task, "WorkflowTaskTimeoutSeconds")
}

fn first_event(namespace: &Namespace, workflow_id: &str, run_id: &str) -> Link {
    let reference =
        EventReference { event_id: 1, event_type: EventType::WorkflowExecutionStarted.into() };
    Link {
        variant: Some(Variant::WorkflowEvent(WorkflowEvent {
            namespace: (*namespace.name).to_owned(),
            workflow_id: workflow_id.to_owned(),
            run_id: run_id.to_owned(),
            reference: Some(Reference::EventRef(reference)),
        })),
    }
}
