use engine::Namespace;
use engine::execution::StartInput;
use engine::values::limits::Limits;
use engine::values::retry;
use engine::values::retry::timeouts::{ActivityTimeouts, capped, normalise, to_wire};
use prost::Message;
use proto::temporal::api::common::v1::Link;
use proto::temporal::api::common::v1::link::{Activity, Variant};
use proto::temporal::api::enums::v1::{
    ActivityIdConflictPolicy, ActivityIdReusePolicy, TaskQueueKind,
};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use uuid::Uuid;

use crate::standalone::{id_policies, length, user_metadata};
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, metadata }: Call<api::StartActivityExecutionRequest>,
) -> Result<api::StartActivityExecutionResponse, WireError> {
    frontend.authorize_callbacks(&metadata, &namespace, &request.completion_callbacks)?;
    check(&mut request, &namespace, &frontend.limits)?;
    let activity_id = request.activity_id.clone();
    let shards = &frontend.node.shards;
    let input = StartInput::Activity(Box::new(request));
    let started = shards.start_execution(&namespace, input).await?;
    let run_id = started.run_id().to_string();
    Ok(api::StartActivityExecutionResponse {
        eager_activity_task: None,
        run_id: run_id.clone(),
        started: started.started(),
        link: Some(Link {
            variant: Some(Variant::Activity(Activity {
                namespace: namespace.name.to_string(),
                activity_id,
                run_id,
            })),
        }),
    })
}

/// Checks a request in the order of Temporal's server, and sets defaults.
fn check(
    request: &mut api::StartActivityExecutionRequest,
    namespace: &Namespace,
    limits: &Limits,
) -> Result<(), WireError> {
    let invalid = |text: String| Err(WireError::invalid(text));
    if request.request_id.is_empty() {
        request.request_id = Uuid::new_v4().to_string();
    }
    if let Err(error) = capped(request.start_delay.as_ref()) {
        return invalid(format!("invalid StartDelay: {error}"));
    }
    validate::no_job_queue(request.task_queue.as_ref())?;
    let (queue, _) = validate::task_queue(request.task_queue.as_ref(), limits)?;
    request.task_queue = Some(TaskQueue {
        name: queue.to_owned(),
        kind: TaskQueueKind::Normal.into(),
        normal_name: String::new(),
    });
    let activity_type = request.activity_type.as_ref().map_or("", |t| &t.name);
    if request.activity_id.is_empty() {
        return invalid("activityId is not set".to_owned());
    }
    if activity_type.is_empty() {
        return invalid("activityType is not set".to_owned());
    }
    let policy = request.retry_policy.take().unwrap_or_default();
    request.retry_policy =
        Some(retry::completed(&policy).map_err(|e| WireError::invalid(e.to_string()))?);
    length("activityId", &request.activity_id, limits)?;
    length("activityType", activity_type, limits)?;
    if let Err(error) = validate::priority(request.priority.as_ref()) {
        return invalid(format!("invalid priorities: {}", error.message));
    }
    timeouts(request)?;
    length("request ID", &request.request_id, limits)?;
    length("identity", &request.identity, limits)?;
    id_policies(
        (&mut request.id_reuse_policy, ActivityIdReusePolicy::AllowDuplicate),
        (&mut request.id_conflict_policy, ActivityIdConflictPolicy::Fail),
    )?;
    if request.input.as_ref().map_or(0, Message::encoded_len) > limits.blob_size_error {
        return invalid("input exceeds length limit".to_owned());
    }
    user_metadata(request.user_metadata.as_ref())?;
    validate::search_attributes(&mut request.search_attributes, namespace, limits)?;
    if !request.completion_callbacks.is_empty() {
        if !limits.activity_callbacks_enabled {
            return invalid("completion callbacks are not enabled for this namespace".to_owned());
        }
        engine::workflows::nexus::callback::check(&mut request.completion_callbacks, limits)?;
    }
    validate::all_links(&request.links, &request.completion_callbacks)?;
    on_conflict(request)
}

fn timeouts(request: &mut api::StartActivityExecutionRequest) -> Result<(), WireError> {
    let activity_type = request.activity_type.as_ref().map_or("", |t| &t.name);
    let requested = ActivityTimeouts::from_wire(
        request.schedule_to_close_timeout.as_ref(),
        request.schedule_to_start_timeout.as_ref(),
        request.start_to_close_timeout.as_ref(),
        request.heartbeat_timeout.as_ref(),
    );
    let normal = requested
        .and_then(|requested| {
            let run_timeout = std::time::Duration::ZERO;
            normalise(requested, run_timeout, &request.activity_id, activity_type)
        })
        .map_err(|error| WireError::invalid(error.to_string()))?;
    request.schedule_to_close_timeout = Some(to_wire(normal.schedule_to_close));
    request.schedule_to_start_timeout = Some(to_wire(normal.schedule_to_start));
    request.start_to_close_timeout = Some(to_wire(normal.start_to_close));
    request.heartbeat_timeout = Some(to_wire(normal.heartbeat));
    Ok(())
}

fn on_conflict(request: &api::StartActivityExecutionRequest) -> Result<(), WireError> {
    let Some(options) = &request.on_conflict_options else {
        return Ok(());
    };
    if options.attach_completion_callbacks && !options.attach_request_id {
        return Err(WireError::invalid(
            "on_conflict_options: attach_completion_callbacks requires attach_request_id to be set",
        ));
    }
    let nothing = request.links.is_empty() && request.completion_callbacks.is_empty();
    if options.attach_request_id && nothing {
        return Err(WireError::invalid(
            "on_conflict_options: attach_request_id requires at least one completion callback or link",
        ));
    }
    Ok(())
}
