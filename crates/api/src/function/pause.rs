//! PauseFunction and ResumeFunction.

use engine::Namespace;
use engine::events::event_bus::Request;
use node::peers::{BULK_LEVEL, SAFEGUARDS_LEVEL};
use proto::steadfast::api::v1 as own;

use super::{ask_bus, check_registered};
use crate::{Call, Frontend, WireError, validate};

async fn check(
    frontend: &Frontend,
    namespace: &Namespace,
    function_id: &str,
) -> Result<(), WireError> {
    frontend.node.check_level(BULK_LEVEL, "paused functions")?;
    check_registered(frontend, namespace, function_id).await
}

/// An older node would never move the queues of a singleton.
fn check_queues(frontend: &Frontend) -> Result<(), WireError> {
    frontend.node.check_level(SAFEGUARDS_LEVEL, "the backlogs of singletons")
}

pub(crate) async fn pause(
    Call { frontend, request, namespace, .. }: Call<own::PauseFunctionRequest>,
) -> Result<own::PauseFunctionResponse, WireError> {
    let own::PauseFunctionRequest { function_id, reason, .. } = request;
    validate::length(&reason, &frontend.limits, "The reason is too long.")?;
    check(&frontend, &namespace, &function_id).await?;
    let allows_queues = check_queues(&frontend).is_ok();
    ask_bus(&frontend, &namespace, Request::Pause { function_id, reason, allows_queues }).await?;
    Ok(own::PauseFunctionResponse {})
}

pub(crate) async fn resume(
    Call { frontend, request, namespace, .. }: Call<own::ResumeFunctionRequest>,
) -> Result<own::ResumeFunctionResponse, WireError> {
    check(&frontend, &namespace, &request.function_id).await?;
    let catalog = frontend.node.functions.apps.catalogs.of(namespace.id);
    if catalog.function(&request.function_id).is_some_and(|function| function.is_singleton()) {
        check_queues(&frontend)?;
    }
    ask_bus(&frontend, &namespace, Request::Resume { function_id: request.function_id }).await?;
    Ok(own::ResumeFunctionResponse {})
}
