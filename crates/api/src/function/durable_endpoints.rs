//! StartEndpointRun, AppendEndpointStream and PollEndpointRun (docs/guides/durable-endpoints.md).

use std::sync::Arc;

use base::offload;
use engine::events::function_run::endpoint::EndpointStart;
use engine::events::function_run::{Input, StreamPart};
use engine::execution::{Execution, Kind, StartInput};
use net::web_client::web_address;
use node::shard::When;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::FunctionRunStatus;

use super::check_signing_key;
use super::function_runs::run_id;
use super::of_sdk::check_known;
use crate::{Call, WireError};

pub(crate) async fn start(
    Call { frontend, request, namespace, .. }: Call<own::StartEndpointRunRequest>,
) -> Result<own::StartEndpointRunResponse, WireError> {
    let own::StartEndpointRunRequest {
        function_run_id: id,
        checkpoint_json: json,
        signing_key,
        ..
    } = request;
    check_signing_key(&frontend, &namespace, &signing_key)?;
    let read = offload::JSON.run(json.len(), move || EndpointStart::read(id, &json, signing_key));
    let start = read.await.map_err(|error| WireError::invalid(error.to_string()))?;
    web_address(start.url())
        .map_err(|why| WireError::invalid(format!("The address of the endpoint {why}.")))?;
    let (function_id, app) = (start.function_id().to_owned(), start.app().to_owned());
    let known = check_known(start.operations());
    let goes_on = known.is_ok() && start.operations().iter().all(|operation| operation.goes_on);
    let id = start.run_id().to_owned();
    frontend
        .node
        .shards
        .start_execution(&namespace, StartInput::EndpointRun(Box::new(start)))
        .await?;
    frontend.node.functions.drain.note_inline(namespace.id, &id, goes_on);
    known.map(|()| own::StartEndpointRunResponse { function_id, app })
}

pub(crate) async fn append(
    Call { frontend, request, namespace, .. }: Call<own::AppendEndpointStreamRequest>,
) -> Result<own::AppendEndpointStreamResponse, WireError> {
    let own::AppendEndpointStreamRequest { function_run_id: id, writer, number, text, .. } =
        request;
    let input = Input::Stream(StreamPart { writer, number, text });
    frontend.node.shards.step(&namespace, &*id, run_id(&id)?, input).await?;
    Ok(own::AppendEndpointStreamResponse {})
}

pub(crate) async fn poll(
    Call { frontend, request, namespace, metadata }: Call<own::PollEndpointRunRequest>,
) -> Result<own::PollEndpointRunResponse, WireError> {
    let (id, offset) = (Arc::<str>::from(request.function_run_id), request.stream_offset);
    let (shards, run_id) = (&frontend.node.shards, run_id(&id)?);
    let extract =
        move |state: &Execution| Some((state.seq(), state.function_run()?.for_client(offset)?));
    let seen =
        shards.read_execution(&namespace, Kind::FunctionRun, Arc::clone(&id), run_id, extract);
    let (seq, seen) =
        seen.await?.ok_or_else(|| WireError::not_found("The run is not of a durable endpoint."))?;
    if !seen.parts.is_empty() || seen.status() != FunctionRunStatus::Running {
        return Ok(seen);
    }
    let when = if offset.is_some() { When::RecordsAfter(seq) } else { When::Closed };
    let (which, until) = ((Kind::FunctionRun, id, run_id), frontend.waits_until(&metadata));
    let later = shards.read_execution_when(&namespace, which, when, until, extract).await?;
    Ok(later.flatten().map_or(seen, |(_, later)| later))
}
