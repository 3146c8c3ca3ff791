//! RespondActivityTaskCompleted, by token or by id.

use prost::Message;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::ActivityExecutionStatus;

use super::{failed, resolve_any};
use crate::machine::failure::server_failure;
use crate::machine::{ActivityFailed, ActivityTarget, AttemptEnd, Reply};
use crate::values::rejection::Rejection;
use crate::workflows::activity::record::Closed;
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn complete(
    step: &mut Step<'_>,
    target: &ActivityTarget,
    result: Option<Payloads>,
    identity: String,
) -> Result<Reply, Rejection> {
    resolve_any(step.state, target)?;
    if result.as_ref().map_or(0, Message::encoded_len) > step.env.limits.blob_size_error {
        let failed = ActivityFailed {
            failure: Some(server_failure("Complete result exceeds size limit.", true)),
            last_heartbeat_details: None,
            identity,
            worker_version: None,
        };
        failed::record(step, failed);
        return Ok(Reply::Done);
    }
    step.observe_last_attempt(AttemptEnd::Completed);
    step.observe_worker(&identity, true);
    step.close(Closed {
        status: ActivityExecutionStatus::Completed as i32,
        result,
        identity,
        ..Closed::default()
    });
    Ok(Reply::Done)
}
