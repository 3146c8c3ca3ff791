//! Tells the user that a task queue has no worker.

use proto::temporal::api::enums::v1::TaskQueueType;
use proto::temporal::api::workflowservice::v1::DescribeTaskQueueRequest;

use super::context::{Context, remark};
use super::page::printable;

/// False if the server cannot say it.
pub(super) async fn are_absent(context: &Context<'_>, queue: &str, kind: TaskQueueType) -> bool {
    let request = DescribeTaskQueueRequest {
        namespace: context.namespace.clone(),
        task_queue: client::parts::queue(queue),
        task_queue_type: kind.into(),
        ..Default::default()
    };
    context.call(request).await.is_ok_and(|described| described.pollers.is_empty())
}

pub(super) async fn warn_if_absent(context: &Context<'_>, queue: &str, kind: TaskQueueType) {
    if are_absent(context, queue, kind).await {
        let queue = printable(queue);
        remark(&format!(
            "warning: no worker polls the task queue {queue}, so nothing runs until you start one\n"
        ));
    }
}
