//! The API request that a batch operation makes for each of its targets. The request id depends only on the job and the
//! target, so a call that is repeated after a crash takes effect once.

use prost::Message;
use proto::temporal::api::batch::v1 as batch;
use proto::temporal::api::common::v1::{WorkflowExecution, reset_options};
use proto::temporal::api::workflowservice::v1 as api;
use proto::temporal::api::workflowservice::v1::StartBatchOperationRequest;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;
use uuid::Uuid;

pub use crate::values::formats::batch::Target;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub method: &'static str,
    /// The encoded request.
    pub request: Vec<u8>,
}

/// The run that gets a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CalledRun {
    pub run_id: String,
    /// The id of its chain's first run, or empty. With it, a termination or cancellation goes to whichever run of the chain is current.
    pub chain: String,
}

impl CalledRun {
    pub fn exactly(run_id: &str) -> Self {
        Self { run_id: run_id.to_owned(), chain: String::new() }
    }
}

/// The result for one target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The operation succeeded. It also counts as success if the target no longer exists.
    Done,
    /// The operation was for another run of the same workflow id.
    PassedOver,
    /// The call may succeed later.
    Again,
    /// The call will not succeed.
    Failed,
}

/// The result that a gRPC status code means.
pub fn outcome(code: i32) -> Outcome {
    /// OK, NOT_FOUND.
    const DONE: [i32; 2] = [0, 5];
    /// UNKNOWN, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, ABORTED, INTERNAL, UNAVAILABLE.
    const AGAIN: [i32; 6] = [2, 4, 8, 10, 13, 14];
    if DONE.contains(&code) {
        Outcome::Done
    } else if AGAIN.contains(&code) {
        Outcome::Again
    } else {
        Outcome::Failed
    }
}

/// Whether an operation is for standalone activities. All others are for workflows.
pub fn is_about_activities(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::TerminateActivitiesOperation(_)
            | Operation::CancelActivitiesOperation(_)
            | Operation::DeleteActivitiesOperation(_)
    )
}

/// The query that finds the targets. It excludes closed executions if the operation cannot change them.
pub fn filter(request: &StartBatchOperationRequest) -> String {
    let query = &request.visibility_query;
    match &request.operation {
        Some(
            Operation::DeletionOperation(_)
            | Operation::ResetOperation(_)
            | Operation::DeleteActivitiesOperation(_),
        )
        | None => query.clone(),
        Some(_) => {
            format!("({query}) AND (ExecutionStatus = 'Running' OR ExecutionStatus = 'Paused')")
        }
    }
}

impl Call {
    fn of(method: &'static str, request: &impl Message) -> Self {
        Self { method, request: request.encode_to_vec() }
    }

    /// The call for one target. It goes to `run`, which may be a later one than the run that the query found.
    /// Its request id depends on the target alone. A reset goes back to the event `reset_to`.
    pub fn new(
        job: &StartBatchOperationRequest,
        operation: &Operation,
        target: &Target,
        run: &CalledRun,
        reset_to: i64,
    ) -> Self {
        let namespace = job.namespace.clone();
        let id = target.id.clone();
        let (run_id, first_execution_run_id) = (run.run_id.clone(), run.chain.clone());
        let execution = || {
            let run_id = run_id.clone();
            Some(WorkflowExecution { workflow_id: id.clone(), run_id })
        };
        match operation {
            Operation::TerminationOperation(given) => Self::of(
                "TerminateWorkflowExecution",
                &api::TerminateWorkflowExecutionRequest {
                    namespace,
                    workflow_execution: execution(),
                    first_execution_run_id,
                    reason: job.reason.clone(),
                    details: given.details.clone(),
                    identity: given.identity.clone(),
                    ..Default::default()
                },
            ),
            Operation::SignalOperation(given) => Self::of(
                "SignalWorkflowExecution",
                &api::SignalWorkflowExecutionRequest {
                    namespace,
                    workflow_execution: execution(),
                    signal_name: given.signal.clone(),
                    input: given.input.clone(),
                    header: given.header.clone(),
                    identity: given.identity.clone(),
                    request_id: request_id(job, "signal", target),
                    ..Default::default()
                },
            ),
            Operation::CancellationOperation(given) => Self::of(
                "RequestCancelWorkflowExecution",
                &api::RequestCancelWorkflowExecutionRequest {
                    namespace,
                    workflow_execution: execution(),
                    first_execution_run_id,
                    identity: given.identity.clone(),
                    request_id: request_id(job, "cancel", target),
                    reason: job.reason.clone(),
                    ..Default::default()
                },
            ),
            Operation::DeletionOperation(_) => Self::of(
                "DeleteWorkflowExecution",
                &api::DeleteWorkflowExecutionRequest { namespace, workflow_execution: execution() },
            ),
            Operation::ResetOperation(given) => Self::of(
                "ResetWorkflowExecution",
                &api::ResetWorkflowExecutionRequest {
                    workflow_execution: execution(),
                    request_id: request_id(job, "reset", target),
                    ..reset(job, given, reset_to)
                },
            ),
            Operation::UpdateWorkflowOptionsOperation(given) => Self::of(
                "UpdateWorkflowExecutionOptions",
                &api::UpdateWorkflowExecutionOptionsRequest {
                    namespace,
                    workflow_execution: execution(),
                    workflow_execution_options: given.workflow_execution_options.clone(),
                    update_mask: given.update_mask.clone(),
                    identity: given.identity.clone(),
                },
            ),
            Operation::UnpauseActivitiesOperation(given) => {
                use api::unpause_activity_request::Activity;
                use batch::batch_operation_unpause_activities::Activity as Given;
                let activity = given.activity.as_ref().map(|activity| match activity {
                    Given::Type(name) => Activity::Type(name.clone()),
                    Given::MatchAll(_) => Activity::UnpauseAll(true),
                });
                let request = api::UnpauseActivityRequest {
                    namespace,
                    execution: execution(),
                    identity: given.identity.clone(),
                    activity,
                    reset_attempts: given.reset_attempts,
                    reset_heartbeat: given.reset_heartbeat,
                    jitter: given.jitter,
                };
                Self::of("UnpauseActivity", &request)
            }
            Operation::ResetActivitiesOperation(given) => {
                use api::reset_activity_request::Activity;
                use batch::batch_operation_reset_activities::Activity as Given;
                let activity = given.activity.as_ref().map(|activity| match activity {
                    Given::Type(name) => Activity::Type(name.clone()),
                    Given::MatchAll(_) => Activity::MatchAll(true),
                });
                let request = api::ResetActivityRequest {
                    namespace,
                    execution: execution(),
                    identity: given.identity.clone(),
                    activity,
                    reset_heartbeat: given.reset_heartbeat,
                    keep_paused: given.keep_paused,
                    jitter: given.jitter,
                    restore_original_options: given.restore_original_options,
                };
                Self::of("ResetActivity", &request)
            }
            Operation::UpdateActivityOptionsOperation(given) => {
                use api::update_activity_options_request::Activity;
                use batch::batch_operation_update_activity_options::Activity as Given;
                let activity = given.activity.as_ref().map(|activity| match activity {
                    Given::Type(name) => Activity::Type(name.clone()),
                    Given::MatchAll(_) => Activity::MatchAll(true),
                });
                let request = api::UpdateActivityOptionsRequest {
                    namespace,
                    execution: execution(),
                    identity: given.identity.clone(),
                    activity,
                    activity_options: given.activity_options.clone(),
                    update_mask: given.update_mask.clone(),
                    restore_original: given.restore_original,
                };
                Self::of("UpdateActivityOptions", &request)
            }
            Operation::CancelActivitiesOperation(given) => Self::of(
                "RequestCancelActivityExecution",
                &api::RequestCancelActivityExecutionRequest {
                    namespace,
                    activity_id: id,
                    run_id,
                    identity: given.identity.clone(),
                    request_id: request_id(job, "cancel-activity", target),
                    reason: given.reason.clone(),
                },
            ),
            Operation::TerminateActivitiesOperation(given) => Self::of(
                "TerminateActivityExecution",
                &api::TerminateActivityExecutionRequest {
                    namespace,
                    activity_id: id,
                    run_id,
                    identity: given.identity.clone(),
                    request_id: request_id(job, "terminate-activity", target),
                    reason: given.reason.clone(),
                },
            ),
            Operation::DeleteActivitiesOperation(_) => Self::of(
                "DeleteActivityExecution",
                &api::DeleteActivityExecutionRequest { namespace, activity_id: id, run_id },
            ),
            // `validate` refuses these. No RPC has this name, so the target would count as failed.
            Operation::CancelNexusOperationsOperation(_)
            | Operation::TerminateNexusOperationsOperation(_)
            | Operation::DeleteNexusOperationsOperation(_) => Self::of("NotServed", &()),
        }
    }
}

/// The same id for each repeat of a call, and another one for any other call.
fn request_id(job: &StartBatchOperationRequest, verb: &str, target: &Target) -> String {
    const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013b;
    let mut hash: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    for part in [job.job_id.as_str(), verb, &target.id, &target.run_id] {
        for byte in part.bytes().chain([0]) {
            hash = (hash ^ u128::from(byte)).wrapping_mul(PRIME);
        }
    }
    Uuid::from_u128(hash).to_string()
}

fn reset(
    job: &StartBatchOperationRequest,
    given: &batch::BatchOperationReset,
    reset_to: i64,
) -> api::ResetWorkflowExecutionRequest {
    let options = given.options.clone().unwrap_or_default();
    let reset_reapply_type = match given.options {
        Some(_) => options.reset_reapply_type,
        None => given.reset_reapply_type,
    };
    let workflow_task_finish_event_id = match options.target {
        Some(reset_options::Target::WorkflowTaskId(id)) => id,
        _ => reset_to,
    };
    api::ResetWorkflowExecutionRequest {
        namespace: job.namespace.clone(),
        reason: job.reason.clone(),
        workflow_task_finish_event_id,
        reset_reapply_type,
        reset_reapply_exclude_types: options.reset_reapply_exclude_types,
        post_reset_operations: given.post_reset_operations.clone(),
        identity: given.identity.clone(),
        ..Default::default()
    }
}
