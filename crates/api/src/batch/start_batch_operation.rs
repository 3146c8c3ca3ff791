use std::sync::Arc;

use engine::Namespace;
use engine::execution::{Kind, StartInput};
use engine::search::search_attributes::{PROBLEM, STUCK};
use engine::values::rejection::Rejection;
use engine::workflows::batch::{self, Job, Progress};
use node::visibility;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;
use store::{Column, Filter};

use crate::activity::reset_activity;
use crate::{Call, Frontend, WireError, api, validate};

/// When this returns, the operation will be carried out, even if this process dies.
pub(crate) async fn handle(
    Call { frontend, mut request, namespace, metadata }: Call<api::StartBatchOperationRequest>,
) -> Result<api::StartBatchOperationResponse, WireError> {
    if !request.job_id.is_empty() {
        validate::workflow_id(&request.job_id, &frontend.limits)?;
    }
    batch::validate(&request)?;
    // The operation must find the same executions however long it takes, also after a restart.
    visibility::fix_times(&mut request.visibility_query, &namespace, frontend.node.clock.now());
    check(&frontend, &namespace, &request)?;
    // The next start counts this operation, so it must wait until this one is in the store.
    let _start = frontend.batch_starts.take(namespace.id).await;
    check_running(&frontend, &namespace, &request.job_id).await?;
    // Whoever selects workflows by their problem does not mean the healthy activities beside it.
    let only_retries = matches!(
        &request.operation,
        Some(Operation::ResetActivitiesOperation(reset)) if !reset.restore_original_options
    ) && (reset_activity::only_retries(&metadata)
        || [PROBLEM, STUCK].iter().any(|name| request.visibility_query.contains(name)));
    let job = Job { request: Some(request), only_retries, ..Job::default() };
    let input = StartInput::BatchOperation(Box::new((job, Progress::default())));
    frontend.node.shards.start_execution(&namespace, input).await?;
    Ok(api::StartBatchOperationResponse {})
}

/// How many batch operations of a type run in a namespace.
pub(crate) async fn count_running(
    frontend: &Frontend,
    namespace: &Namespace,
    workflow_type: &str,
) -> Result<u64, WireError> {
    let of_type = visibility::text_is(Column::WorkflowType, workflow_type.to_owned());
    let running =
        Filter::And(vec![visibility::kind_is(Kind::BatchOperation), visibility::open(), of_type]);
    let groups = frontend.node.store.count(namespace.id, &running, &[]).await?;
    Ok(groups.iter().map(|(_, count)| count).sum())
}

/// Refuses an operation if its namespace has too many that run. If the operation exists already, the engine refuses it
/// with another error.
async fn check_running(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    id: &str,
) -> Result<(), WireError> {
    let kind = Kind::BatchOperation;
    let running = count_running(frontend, namespace, batch::WORKFLOW_TYPE).await?;
    if running < frontend.limits.batches_running_max as u64 {
        return Ok(());
    }
    match frontend.node.shards.read_execution(namespace, kind, id, None, |_| ()).await {
        Ok(()) => Ok(()),
        Err(_) => {
            let text = "Max concurrent batch operations is reached".to_owned();
            Err(Rejection::ConcurrentLimit(text).into())
        }
    }
}

/// Checks the query, and how many executions the request names.
fn check(
    frontend: &Frontend,
    namespace: &Namespace,
    request: &api::StartBatchOperationRequest,
) -> Result<(), WireError> {
    let about_workflows = !request.operation.as_ref().is_some_and(batch::is_about_activities);
    if !request.visibility_query.is_empty() && about_workflows {
        let checked = visibility::filter_and_order(&request.visibility_query, namespace);
        let (_, order) = checked.map_err(|error| {
            WireError::invalid(format!("invalid visibility query: {}", error.message))
        })?;
        // In the default order, the runs that a reset opens come before the current page. In another order, they could
        // come after it, and the operation might never end.
        if !order.is_empty() {
            let text =
                "invalid visibility query: a batch operation cannot have an 'ORDER BY' clause";
            return Err(WireError::invalid(text));
        }
    }
    Ok(batch::check_size(request, &frontend.limits)?)
}
