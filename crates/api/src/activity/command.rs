//! What the operators' commands on activities share. Older commands name a workflow, and its activities by id or type.
//! Newer ones name one activity, which is standalone or belongs to a workflow
//! (docs/reference/behaviour.md#activity-operator-commands).

use std::sync::Arc;

use engine::Namespace;
use engine::values::limits::Limits;
use engine::values::retry::timeouts;
use engine::workflows::activity;
use engine::workflows::workflow::Input;
use node::shard::Stepped;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::{ChangesExecution, HasReason, NamesActivity, NamesWorkflow};
use uuid::Uuid;

use crate::standalone::{ACTIVITY, length};
use crate::{Frontend, WireError, validate};

/// The workflow of an older command.
pub(crate) fn workflow_of(
    execution: Option<&WorkflowExecution>,
    names_activity: bool,
) -> Result<validate::Execution, WireError> {
    let execution = execution.cloned().unwrap_or_default();
    if execution.workflow_id.is_empty() {
        return Err(WireError::invalid("WorkflowId is not set on request."));
    }
    if !names_activity {
        let text = "Either Activity.Id or Activity.Type should be set on request.";
        return Err(WireError::invalid(text));
    }
    Ok(validate::Execution {
        run_id: validate::run_id(&execution.run_id, "RunId is not valid UUID.")?,
        workflow_id: execution.workflow_id,
    })
}

/// Checks a newer command, and adds a request id if there is none. Returns the run that it names.
pub(crate) fn check(
    request: &mut (impl ChangesExecution + NamesActivity),
    limits: &Limits,
) -> Result<Option<Uuid>, WireError> {
    ACTIVITY.request_id(request.request_id_mut(), limits)?;
    ACTIVITY.id(request.activity_id(), limits)?;
    length("identity", request.identity(), limits)?;
    ACTIVITY.run_id(request.run_id())
}

/// As [`check`], for requests that end a standalone activity.
pub(crate) fn check_end(
    request: &mut (impl ChangesExecution + HasReason + NamesActivity),
    limits: &Limits,
) -> Result<Option<Uuid>, WireError> {
    ACTIVITY.id(request.activity_id(), limits)?;
    ACTIVITY.request_id(request.request_id_mut(), limits)?;
    length("identity", request.identity(), limits)?;
    let run_id = ACTIVITY.run_id(request.run_id())?;
    reason(request.reason(), limits)?;
    Ok(run_id)
}

pub(crate) fn reason(reason: &str, limits: &Limits) -> Result<(), WireError> {
    if reason.len() > limits.blob_size_error {
        return Err(WireError::invalid("reason exceeds length limit"));
    }
    Ok(())
}

/// Carries out a newer command: in a workflow if it names one, else on a standalone activity.
pub(crate) async fn carry_out<R: NamesWorkflow + NamesActivity>(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    run_id: Option<Uuid>,
    request: R,
    in_workflow: fn(R) -> Input,
    standalone: fn(Box<R>) -> activity::Input,
) -> Result<Stepped, WireError> {
    let shards = &frontend.node.shards;
    let stepped = if request.workflow_id().is_empty() {
        let activity_id = request.activity_id().to_owned();
        shards.step(namespace, activity_id, run_id, standalone(Box::new(request))).await?
    } else {
        let workflow_id = request.workflow_id().to_owned();
        shards.step(namespace, workflow_id, run_id, in_workflow(request)).await?
    };
    Ok(stepped)
}

pub(crate) fn check_jitter(jitter: Option<&proto::Duration>) -> Result<(), WireError> {
    timeouts::capped(jitter)
        .map(drop)
        .map_err(|cause| WireError::invalid(format!("invalid jitter: {cause}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::TerminateActivityExecutionRequest;

    #[test]
    fn checks() {
        let limits = Limits::default();
        let long = "x".repeat(1001);
        let too_long = |name: &str| format!("{name} exceeds length limit. Length=1001 Limit=1000");
        let run = "invalid run id: must be a valid UUID".to_owned();
        for (activity_id, run_id, request_id, identity, expected) in [
            ("a", "", "", "", None),
            ("", "x", "", "", Some("activity ID is required".to_owned())),
            (long.as_str(), "x", "", "", Some(too_long("activity ID"))),
            ("a", "x", "", "", Some(run)),
            ("a", "x", long.as_str(), long.as_str(), Some(too_long("request ID"))),
            ("a", "x", "r", long.as_str(), Some(too_long("identity"))),
        ] {
            let mut request = TerminateActivityExecutionRequest {
                activity_id: activity_id.to_owned(),
                run_id: run_id.to_owned(),
                request_id: request_id.to_owned(),
                identity: identity.to_owned(),
                ..Default::default()
            };
            let result = check_end(&mut request, &limits);
            assert_eq!(result.err().map(|error| error.message), expected);
            assert!(expected.is_some() || !request.request_id.is_empty());
        }
        assert!(reason("why", &limits).is_ok());
        let long = "x".repeat((2 << 20) + 1);
        assert_eq!(reason(&long, &limits).unwrap_err().message, "reason exceeds length limit");
    }
}
