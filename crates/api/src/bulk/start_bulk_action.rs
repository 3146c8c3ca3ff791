//! StartBulkAction. When it returns, the action will be carried out, even if this process dies.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::{Execution, Kind, StartInput};
use engine::values::rejection::Rejection;
use engine::workflows::batch::bulk::normalized;
use engine::workflows::batch::{BULK_TYPE, Bulk, Job, Progress, Snapshot};
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::BulkAction;
use tonic::Code;

use super::calls::Calls;
use super::selection::Selection;
use crate::batch::start_batch_operation::count_running;
use crate::{Call, Frontend, Metadata, WireError, api, validate};

/// This many bulk actions may run in a namespace.
const RUNNING_MAX: u64 = 100;

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<own::StartBulkActionRequest>,
) -> Result<own::StartBulkActionResponse, WireError> {
    let own::StartBulkActionRequest { job_id, action, snapshot, reason, .. } = request;
    if job_id.is_empty() {
        return Err(WireError::invalid("the action needs a job_id, such as a UUID"));
    }
    validate::counted_length("JobId", &job_id, &frontend.limits)?;
    validate::length(&reason, &frontend.limits, "The reason is too long.")?;
    let action = normalized(action, &frontend.limits)?;
    // Its targets may be gone by now, so a repeat must not be checked again.
    if is_repeat(&frontend, &namespace, &job_id, &action).await? {
        return Ok(own::StartBulkActionResponse {});
    }
    let calls = Calls::of_request(frontend.clone(), namespace.clone());
    let snapshot = checked_snapshot(calls, action.clone(), &snapshot).await?;

    let _start = frontend.batch_starts.take(namespace.id).await;
    if is_repeat(&frontend, &namespace, &job_id, &action).await? {
        return Ok(own::StartBulkActionResponse {});
    }
    if count_running(&frontend, &namespace, BULK_TYPE).await? >= RUNNING_MAX {
        let text = format!("{RUNNING_MAX} bulk actions run already; wait for one, or stop one");
        return Err(Rejection::ConcurrentLimit(text).into());
    }
    let name = namespace.name.to_string();
    let request =
        api::StartBatchOperationRequest { namespace: name, job_id, reason, ..Default::default() };
    let bulk = Bulk { action, snapshot, identity: identity(&frontend, &metadata) };
    let job = Job { request: Some(request), bulk: Some(Box::new(bulk)), ..Job::default() };
    let input = StartInput::BatchOperation(Box::new((job, Progress::default())));
    frontend.node.shards.start_execution(&namespace, input).await?;
    Ok(own::StartBulkActionResponse {})
}

/// Whether this action was started with this id before. If something else has the id, that is an error.
async fn is_repeat(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    id: &str,
    action: &BulkAction,
) -> Result<bool, WireError> {
    let extract = |state: &Execution| state.batch_operation().map(|state| state.job.clone());
    let shards = &frontend.node.shards;
    let job = match shards.read_execution(namespace, Kind::BatchOperation, id, None, extract).await
    {
        Err(error) if error.is_final() => return Ok(false),
        found => found?,
    };
    match job.as_ref().and_then(|job| job.bulk.as_ref()) {
        Some(bulk) if bulk.action == *action => Ok(true),
        _ => Err(WireError::new(Code::AlreadyExists, "another batch operation has this job_id")),
    }
}

/// The snapshot that the caller has sent, or a new one. Refuses an action that cannot apply.
async fn checked_snapshot(
    calls: Calls,
    action: BulkAction,
    given: &str,
) -> Result<Snapshot, WireError> {
    if !given.is_empty() {
        let snapshot = Snapshot::read(given, &action)?;
        let selection = Selection::new(calls, action, snapshot);
        selection.check_source().await?;
        selection.check_step().await?;
        return Ok(selection.snapshot);
    }
    let (selection, mut preview) = Selection::now(calls, action).await?;
    selection.check_step().await?;
    selection.count(&mut preview).await?;
    // Each id must fit. What a filter finds is left for the driver to count.
    while selection.is_named() && preview.snapshot.total.is_none() {
        selection.count(&mut preview).await?;
    }
    Ok(preview.snapshot)
}

fn identity(frontend: &Frontend, metadata: &Metadata) -> String {
    let name = &metadata.principal.name;
    match (frontend.access.is_on(), metadata.is_person) {
        (true, true) => format!("{name} (web UI)"),
        (true, false) => name.to_string(),
        (false, true) => "web UI".to_owned(),
        (false, false) => metadata.client_name.to_string(),
    }
}
