//! Started workflow tasks as the API shows them: in the answer to a poll, to a start with an eager task, and to a
//! completion with an inline one.

use std::collections::BTreeMap;

use bytes::Bytes;
use engine::execution::WorkflowTask;
use node::shard::TaskHistory;
use prost::Message;
use proto::temporal::api::common::v1::{WorkflowExecution, WorkflowType};
use proto::temporal::api::enums::v1::TaskQueueKind;
use proto::temporal::api::query::v1::WorkflowQuery;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use rpc::frames::Reply;
use uuid::Uuid;

use super::history_page::{Kind, token, tokens};
use crate::api;

/// The number of the response's field for the history.
pub(crate) const HISTORY: u32 = 8;

pub(crate) fn workflow_task(
    namespace: Uuid,
    workflow_id: &str,
    run_id: &str,
    task: WorkflowTask,
    history: TaskHistory,
    queries: Vec<(String, WorkflowQuery)>,
) -> Reply<api::PollWorkflowTaskQueueResponse> {
    let message = api::PollWorkflowTaskQueueResponse {
        task_token: task.token.encode_to_vec().into(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: workflow_id.to_owned(),
            run_id: run_id.to_owned(),
        }),
        workflow_type: Some(WorkflowType { name: task.workflow_type }),
        previous_started_event_id: task.previous_started_event_id,
        started_event_id: task.started_event_id,
        attempt: task.attempt,
        workflow_execution_task_queue: Some(normal_queue(&task.task_queue)),
        scheduled_time: Some(task.scheduled_time.to_proto()),
        started_time: Some(task.started_time.to_proto()),
        queries: queries.into_iter().collect::<BTreeMap<_, _>>(),
        next_page_token: next_page(namespace, workflow_id, &history),
        messages: task.messages,
        ..Default::default()
    };
    Reply::with(message, HISTORY, history.fragments)
}

/// The token for the rest of a task's history, if there is more.
pub(crate) fn next_page(namespace: Uuid, workflow_id: &str, history: &TaskHistory) -> Bytes {
    let tokens = || tokens(namespace, workflow_id);
    history
        .next
        .map_or_else(Bytes::new, |next| token(&tokens(), &next, Kind::Forward, history.lean))
}

pub(crate) fn normal_queue(name: &str) -> TaskQueue {
    TaskQueue {
        name: name.to_owned(),
        kind: TaskQueueKind::Normal.into(),
        normal_name: String::new(),
    }
}
