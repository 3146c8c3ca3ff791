//! PauseFunction and ResumeFunction.

use engine::events::event_bus::Request;
use engine::values::level;
use proto::steadfast::api::v1 as own;

use super::{ask_bus, check_registered};
use crate::{Call, WireError, validate};

/// An older node would never move the queues of a singleton.
const QUEUES: &str = "the backlogs of singletons";

pub(crate) async fn pause(
    Call { frontend, request, namespace, .. }: Call<own::PauseFunctionRequest>,
) -> Result<own::PauseFunctionResponse, WireError> {
    let own::PauseFunctionRequest { function_id, reason, .. } = request;
    validate::length(&reason, &frontend.limits, "The reason is too long.")?;
    check_registered(&frontend, &namespace, &function_id).await?;
    let levels = &frontend.node.levels;
    let allows_queues = levels.check(level::SAFEGUARDS, QUEUES).is_ok();
    if allows_queues {
        levels.require(level::SAFEGUARDS, QUEUES).await?;
    }
    ask_bus(&frontend, &namespace, Request::Pause { function_id, reason, allows_queues }).await?;
    Ok(own::PauseFunctionResponse {})
}

pub(crate) async fn resume(
    Call { frontend, request, namespace, .. }: Call<own::ResumeFunctionRequest>,
) -> Result<own::ResumeFunctionResponse, WireError> {
    check_registered(&frontend, &namespace, &request.function_id).await?;
    let catalog = frontend.node.functions.apps.catalogs.of(namespace.id);
    if catalog.function(&request.function_id).is_some_and(|function| function.is_singleton()) {
        frontend.node.levels.require(level::SAFEGUARDS, QUEUES).await?;
    }
    ask_bus(&frontend, &namespace, Request::Resume { function_id: request.function_id }).await?;
    Ok(own::ResumeFunctionResponse {})
}
