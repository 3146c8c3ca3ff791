//! What the eight RPCs that report on an activity have in common: they find the activity, and handle values that are
//! too large (docs/reference/behaviour.md#large-activity-reports).

use std::sync::Arc;

use engine::execution::token::ActivityTaskToken;
use engine::execution::{ActivityFailed, ActivityTarget, Kind, token};
use engine::values::limits::Limits;
use engine::workflows::activity;
use engine::workflows::workflow::Input;
use engine::{Namespace, execution};
use node::shard::Stepped;
use prost::Message;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{Failure, ServerFailureInfo};
use uuid::Uuid;

use crate::{Frontend, WireError, validate};

/// An activity of a run, by token or by id.
pub(crate) struct Activity {
    namespace: Arc<Namespace>,
    standalone: bool,
    /// For a standalone activity, the activity's own id.
    workflow_id: String,
    run_id: Option<Uuid>,
    target: ActivityTarget,
}

impl Activity {
    /// The attempt for which a token was created.
    pub(crate) fn by_token(namespace: Arc<Namespace>, token: ActivityTaskToken) -> Self {
        Self {
            namespace,
            standalone: token.kind == u32::from(Kind::Activity.number()),
            workflow_id: token.id.clone(),
            run_id: Some(token::id(&token.run_id)),
            target: ActivityTarget::Token(token),
        }
    }

    /// The activity with this id, whatever its attempt.
    pub(crate) fn by_id(
        namespace: Arc<Namespace>,
        workflow_id: String,
        run_id: &str,
        activity_id: String,
    ) -> Result<Self, WireError> {
        if activity_id.is_empty() {
            return Err(WireError::invalid("ActivityId is not set on request."));
        }
        let run_id = validate::run_id(run_id, "RunId is not valid UUID.")?;
        // Without a workflow, it is a standalone activity, and the run id is the activity's.
        let standalone = workflow_id.is_empty();
        Ok(Self {
            namespace,
            standalone,
            workflow_id: if standalone { activity_id.clone() } else { workflow_id },
            run_id,
            target: ActivityTarget::Id(activity_id),
        })
    }

    /// Passes an input about this activity to its run.
    pub(crate) async fn step(
        self,
        frontend: &Frontend,
        input: impl FnOnce(ActivityTarget) -> Input,
    ) -> Result<Stepped, WireError> {
        let report = input(self.target);
        let input = if self.standalone { standalone(report)? } else { report.into() };
        Ok(frontend.node.shards.step(&self.namespace, self.workflow_id, self.run_id, input).await?)
    }

    /// Fails the activity without a retry, because of something that it reported.
    pub(crate) async fn fail(
        self,
        frontend: &Frontend,
        message: &str,
        identity: String,
    ) -> Result<Stepped, WireError> {
        let failed = ActivityFailed {
            failure: Some(server_failure(message, None)),
            last_heartbeat_details: None,
            identity,
            worker_version: None,
        };
        self.step(frontend, |target| Input::ActivityTaskFailed(target, Box::new(failed))).await
    }
}

/// Turns a report on a workflow's activity into one on a standalone activity.
fn standalone(report: Input) -> Result<execution::Input, WireError> {
    use activity::Input as Standalone;
    let input = match report {
        Input::ActivityTaskHeartbeat(target, details, identity) => {
            Standalone::Heartbeat(target, details, identity)
        }
        Input::ActivityTaskCompleted(target, completed) => {
            Standalone::Completed(target, completed.result, completed.identity)
        }
        Input::ActivityTaskFailed(target, failed) => Standalone::Failed(target, failed),
        Input::ActivityTaskCanceled(target, details, identity) => {
            Standalone::Canceled(target, details, identity)
        }
        _ => return Err(WireError::internal("no report on an activity")),
    };
    Ok(input.into())
}

pub(crate) fn is_too_large<M: Message>(value: Option<&M>, limits: &Limits) -> bool {
    value.map_or(0, Message::encoded_len) > limits.blob_size_error
}

/// A failure that the server itself creates. It is never retried.
pub(crate) fn server_failure(message: &str, cause: Option<Failure>) -> Failure {
    Failure {
        message: message.to_owned(),
        source: "Server".to_owned(),
        cause: cause.map(Box::new),
        failure_info: Some(FailureInfo::ServerFailureInfo(ServerFailureInfo {
            non_retryable: true,
        })),
        ..Default::default()
    }
}
