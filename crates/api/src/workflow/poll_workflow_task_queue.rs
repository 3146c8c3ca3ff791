//! PollWorkflowTaskQueue: a long poll for a workflow task or a query.

use std::time::Duration;

use node::matching::{Poll, QueueKind, RemotePoll};
use node::{PolledKind, PolledWorkflowTask, poll_hold};
use proto::temporal::api::common::v1::{WorkflowExecution, WorkflowType};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use rpc::frames::Reply;
use uuid::Uuid;

use super::task_view;
use super::task_view::{HISTORY, next_page, normal_queue};
use crate::{Call, Frontend, Metadata, WireError, api, deployment, validate};

/// Shorter polls are refused, because they would end immediately.
const CLIENT_TIME_MIN: Duration = Duration::from_secs(2);

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::PollWorkflowTaskQueueRequest>,
) -> Result<Reply<api::PollWorkflowTaskQueueResponse>, WireError> {
    let queue = request.task_queue.as_ref();
    let to = (namespace.id, QueueKind::Workflow);
    let poll = poll(&frontend, &metadata, to, queue, request.identity)?;
    let Some(mut poll) = poll else {
        return Ok(Reply::default());
    };
    poll.worker_instance_key = request.worker_instance_key;
    let (options, capabilities) = (request.deployment_options, request.worker_version_capabilities);
    deployment::join(&frontend, to, &mut poll, options, capabilities).await?;
    let polled = frontend.node.poll_workflow_task(&namespace, poll).await?;
    Ok(polled.map_or_else(Reply::default, |polled| shown(namespace.id, polled)))
}

/// A valid poll. `None` when the client is about to time out.
pub(crate) fn poll(
    frontend: &Frontend,
    metadata: &Metadata,
    (namespace, kind): (Uuid, QueueKind),
    queue: Option<&TaskQueue>,
    identity: String,
) -> Result<Option<Poll>, WireError> {
    let now = metadata.received;
    let Some(deadline) = metadata.deadline else {
        return Err(WireError::invalid("Context timeout is not set."));
    };
    let left = deadline.saturating_duration_since(now);
    // The time on the network does not count.
    if left + Duration::from_millis(50) < CLIENT_TIME_MIN && metadata.forwarded.is_none() {
        return Err(WireError::failed_precondition("Context timeout is too short."));
    }
    validate::identity(&identity, &frontend.limits)?;
    let (name, sticky) = validate::served_queue(queue, &frontend.limits)?;
    frontend.node.matching.check_room(namespace, name, kind)?;
    Ok(poll_hold(left, frontend.node.poll_hold_max).map(|hold| Poll {
        task_queue: name.into(),
        sticky,
        identity,
        worker_instance_key: String::new(),
        control_queue: String::new(),
        max_tasks_per_second: None,
        deployment_options: None,
        version_capabilities: None,
        version: None,
        build: None,
        sdk: (metadata.client_name.to_string(), metadata.client_version.to_string()),
        connection: metadata.caller.connection().cloned(),
        until: now + hold,
        remote: metadata.forwarded.map(|forwarded| RemotePoll { best_other: forwarded.best_other }),
    }))
}

fn shown(namespace: Uuid, polled: PolledWorkflowTask) -> Reply<api::PollWorkflowTaskQueueResponse> {
    let PolledWorkflowTask {
        workflow_id,
        run_id,
        task_token,
        kind,
        history,
        backlog_count_hint,
        scaling,
    } = polled;
    let run_id = run_id.to_string();
    let mut reply = match kind {
        PolledKind::WorkflowTask { task, queries } => {
            task_view::workflow_task(namespace, &workflow_id, &run_id, *task, history, queries)
        }
        PolledKind::Query { query, workflow_type, previous_started_event_id, task_queue } => {
            let message = api::PollWorkflowTaskQueueResponse {
                workflow_execution: Some(WorkflowExecution {
                    workflow_id: workflow_id.to_string(),
                    run_id,
                }),
                workflow_type: Some(WorkflowType { name: workflow_type }),
                previous_started_event_id,
                query: Some(query),
                attempt: 1,
                workflow_execution_task_queue: Some(normal_queue(&task_queue)),
                next_page_token: next_page(namespace, &workflow_id, &history),
                ..Default::default()
            };
            Reply::with(message, HISTORY, history.fragments)
        }
    };
    reply.message.task_token = task_token;
    reply.message.backlog_count_hint = backlog_count_hint;
    reply.message.poller_scaling_decision = scaling;
    reply
}
