use std::sync::Arc;

use engine::Namespace;
use engine::execution::{Kind, StartInput};
use engine::search::search_attributes::{
    PROBLEM, PROBLEM_ACTIVITY, PROBLEM_ERROR, PROBLEM_QUEUE, STUCK,
};
use engine::values::rejection::Rejection;
use engine::workflows::batch::{self, Job, Progress};
use node::visibility;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;
use store::{Column, Filter};

use crate::activity::reset_activity;
use crate::{Call, Frontend, WireError, api, validate};

// The store and the engine do not know each other.
const _: () = assert!(Kind::BatchOperation.number() == store::REMOVING_KIND);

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
    let filter = workflow_filter(&namespace, &request)?;
    batch::check_size(&request, &frontend.limits)?;
    // The next start counts this operation, so it must wait until this one is in the store.
    let _start = frontend.batch_starts.take(namespace.id).await;
    check_running(&frontend, &namespace, &request.job_id).await?;
    // Whoever selects workflows by their problem does not mean the healthy activities beside it.
    let only_retries = match &request.operation {
        Some(Operation::ResetActivitiesOperation(reset)) if !reset.restore_original_options => {
            reset_activity::only_retries(&metadata, &reset.identity) || names_problem(&filter)
        }
        _ => false,
    };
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

/// The checked query of an operation on workflows. Any other request has no condition.
fn workflow_filter(
    namespace: &Namespace,
    request: &api::StartBatchOperationRequest,
) -> Result<Filter, WireError> {
    let about_activities = request.operation.as_ref().is_some_and(batch::is_about_activities);
    if request.visibility_query.is_empty() || about_activities {
        return Ok(Filter::True);
    }
    let checked = visibility::filter_and_order(&request.visibility_query, namespace);
    let (filter, order) = checked.map_err(|error| {
        WireError::invalid(format!("invalid visibility query: {}", error.message))
    })?;
    // In the default order, the runs that a reset opens come before the current page. In another order, they could
    // come after it, and the operation might never end.
    if !order.is_empty() {
        let text = "invalid visibility query: a batch operation cannot have an 'ORDER BY' clause";
        return Err(WireError::invalid(text));
    }
    Ok(filter)
}

fn names_problem(filter: &Filter) -> bool {
    const NAMES: [&str; 5] = [PROBLEM, PROBLEM_ACTIVITY, PROBLEM_ERROR, PROBLEM_QUEUE, STUCK];
    match filter {
        Filter::And(parts) | Filter::Or(parts) => parts.iter().any(names_problem),
        Filter::Not(part) => names_problem(part),
        part => {
            matches!(part.column(), Some(Column::Attribute(name, _)) if NAMES.contains(&&**name))
        }
    }
}
