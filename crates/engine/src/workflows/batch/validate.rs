//! Checks requests for batch operations.

use proto::temporal::api::batch::v1 as batch;
use proto::temporal::api::enums::v1::{ExecutionType, ResetType};
use proto::temporal::api::workflowservice::v1::StartBatchOperationRequest;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;

use super::operation::is_about_activities;
use crate::search::visibility::QUERY_BYTES_MAX;
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;

const NO_ACTIVITY: &str = "Either activity type must be set, or match all should be set to true";

/// # Errors
/// INVALID_ARGUMENT if the query is too long, or the request names too many executions.
pub fn check_size(request: &StartBatchOperationRequest, limits: &Limits) -> Result<(), Rejection> {
    let limit = limits.batch_executions_max;
    if request.executions.len().max(request.target_executions.len()) > limit {
        return Err(Rejection::invalid(format!(
            "a batch operation takes at most {limit} executions; use a query for more"
        )));
    }
    if request.visibility_query.len() > QUERY_BYTES_MAX {
        return Err(Rejection::invalid(format!(
            "invalid visibility query: it may have at most {QUERY_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

/// # Errors
/// INVALID_ARGUMENT with the documented texts.
pub fn validate(request: &StartBatchOperationRequest) -> Result<(), Rejection> {
    let selectors = [
        !request.visibility_query.is_empty(),
        !request.executions.is_empty(),
        !request.target_executions.is_empty(),
    ];
    let selectors = selectors.into_iter().filter(|selector| *selector).count();
    let operation = match &request.operation {
        Some(operation) if !request.reason.is_empty() && selectors > 0 => operation,
        _ => {
            return Err(Rejection::invalid(
                "must provide required parameters: BatchType,Reason,Namespace, AND one of \
                        (Query OR Executions OR TargetExecutions)",
            ));
        }
    };
    if request.job_id.is_empty() {
        return Err(Rejection::invalid("JobId is not set on request."));
    }
    // A script has joined variables that are not set.
    if !request.visibility_query.is_empty() && request.visibility_query.trim().is_empty() {
        return Err(Rejection::invalid(
            "invalid visibility query: it is blank; give it a condition",
        ));
    }
    if selectors > 1 {
        return Err(Rejection::invalid(
            "visibility query, executions, and target executions are mutually exclusive",
        ));
    }
    if matches!(
        operation,
        Operation::CancelNexusOperationsOperation(_)
            | Operation::TerminateNexusOperationsOperation(_)
            | Operation::DeleteNexusOperationsOperation(_)
    ) {
        return Err(Rejection::invalid(format!(
            "{} is not served by this version of Steadfast",
            name(operation)
        )));
    }
    target_types(request, operation)?;
    match operation {
        Operation::SignalOperation(signal) if signal.signal.is_empty() => {
            Err(Rejection::invalid("must provide signal name"))
        }
        Operation::UpdateWorkflowOptionsOperation(update) => {
            if update.workflow_execution_options.is_none() {
                return Err(Rejection::invalid("must provide UpdateOptions"));
            }
            if update.update_mask.is_none() {
                return Err(Rejection::invalid("must provide UpdateMask"));
            }
            Ok(())
        }
        Operation::ResetOperation(reset) => reset_target(reset),
        Operation::UnpauseActivitiesOperation(unpause) => {
            use batch::batch_operation_unpause_activities::Activity;
            match &unpause.activity {
                None => Err(Rejection::invalid("activity filter must be set")),
                Some(Activity::Type(kind)) => activity(!kind.is_empty()),
                Some(Activity::MatchAll(all)) => activity(*all),
            }
        }
        Operation::ResetActivitiesOperation(reset) => {
            use batch::batch_operation_reset_activities::Activity;
            match &reset.activity {
                None => Err(Rejection::invalid("must provide ActivityType or MatchAll")),
                Some(Activity::Type(kind)) => activity(!kind.is_empty()),
                Some(Activity::MatchAll(all)) => activity(*all),
            }
        }
        Operation::UpdateActivityOptionsOperation(update) => activity_options(update),
        _ => Ok(()),
    }
}

/// Checks that the named targets are of the kind that the operation is for.
fn target_types(
    request: &StartBatchOperationRequest,
    operation: &Operation,
) -> Result<(), Rejection> {
    let expected = if is_about_activities(operation) {
        ExecutionType::Activity
    } else {
        ExecutionType::Workflow
    };
    let wrong = request
        .target_executions
        .iter()
        .enumerate()
        .find(|(_, target)| target.r#type() != expected);
    let Some((at, target)) = wrong else {
        return Ok(());
    };
    let (given, operation) = (target.r#type(), name(operation));
    Err(Rejection::invalid(format!(
        "target_executions[{at}] has type {given:?}, but operation \
         *workflowservice.StartBatchOperationRequest_{operation} requires {expected:?}"
    )))
}

fn reset_target(reset: &batch::BatchOperationReset) -> Result<(), Rejection> {
    match &reset.options {
        Some(options) if options.target.is_none() => {
            Err(Rejection::invalid("batch reset missing target"))
        }
        Some(_) => Ok(()),
        None => match ResetType::try_from(reset.reset_type) {
            Ok(ResetType::Unspecified) => {
                Err(Rejection::invalid("unknown batch reset type Unspecified"))
            }
            Ok(_) => Ok(()),
            Err(_) => {
                Err(Rejection::invalid(format!("unknown batch reset type {}", reset.reset_type)))
            }
        },
    }
}

fn activity_options(update: &batch::BatchOperationUpdateActivityOptions) -> Result<(), Rejection> {
    use batch::batch_operation_update_activity_options::Activity;
    match (update.activity_options.is_some(), update.restore_original) {
        (true, true) => {
            return Err(Rejection::invalid(
                "cannot set both activity options and restore original",
            ));
        }
        (false, false) => {
            return Err(Rejection::invalid(
                "Either activity type must be set, or restore original should be set to true",
            ));
        }
        _ => {}
    }
    match &update.activity {
        None => activity(false),
        Some(Activity::Type(kind)) => activity(!kind.is_empty()),
        Some(Activity::MatchAll(all)) => activity(*all),
    }
}

fn activity(is_named: bool) -> Result<(), Rejection> {
    if is_named { Ok(()) } else { Err(Rejection::invalid(NO_ACTIVITY)) }
}

/// The name in error texts.
fn name(operation: &Operation) -> &'static str {
    match operation {
        Operation::TerminationOperation(_) => "TerminationOperation",
        Operation::SignalOperation(_) => "SignalOperation",
        Operation::CancellationOperation(_) => "CancellationOperation",
        Operation::DeletionOperation(_) => "DeletionOperation",
        Operation::ResetOperation(_) => "ResetOperation",
        Operation::UpdateWorkflowOptionsOperation(_) => "UpdateWorkflowOptionsOperation",
        Operation::UnpauseActivitiesOperation(_) => "UnpauseActivitiesOperation",
        Operation::ResetActivitiesOperation(_) => "ResetActivitiesOperation",
        Operation::UpdateActivityOptionsOperation(_) => "UpdateActivityOptionsOperation",
        Operation::CancelActivitiesOperation(_) => "CancelActivitiesOperation",
        Operation::TerminateActivitiesOperation(_) => "TerminateActivitiesOperation",
        Operation::DeleteActivitiesOperation(_) => "DeleteActivitiesOperation",
        Operation::CancelNexusOperationsOperation(_) => "CancelNexusOperationsOperation",
        Operation::TerminateNexusOperationsOperation(_) => "TerminateNexusOperationsOperation",
        Operation::DeleteNexusOperationsOperation(_) => "DeleteNexusOperationsOperation",
    }
}
