//! CheckpointFunctionRun, AnnotateFunctionRun, RespondConnectCall and PublishRealtime: what an SDK sends during a call.

use std::collections::BTreeMap;

use base::offload;
use engine::events::function_run::Input;
use engine::events::function_run::annotations::Annotations;
use engine::events::function_run::answer::Operation;
use engine::execution::Kind;
use node::outbound::functions::connect::wire::Reply;
use node::shard::CallError;
use prost::Message as _;
use proto::steadfast::api::v1 as own;
use serde::de::IgnoredAny;

use super::function_runs::run_id;
use crate::{Call, WireError};

const TOPICS_MAX: usize = 100;

pub(crate) async fn checkpoint(
    Call { frontend, request, namespace, .. }: Call<own::CheckpointFunctionRunRequest>,
) -> Result<own::CheckpointFunctionRunResponse, WireError> {
    let own::CheckpointFunctionRunRequest {
        function_run_id: id, token, steps_json, is_inline, ..
    } = request;
    let operations = offload::JSON
        .run(steps_json.len(), move || Operation::read_all(&steps_json))
        .await
        .map_err(|error| WireError::invalid(error.to_string()))?;
    let known = check_known(&operations);
    let goes_on = known.is_ok() && operations.iter().all(|operation| operation.goes_on);
    let input = match is_inline {
        true => Input::InlineCheckpoint(operations),
        // No call has the nil token.
        false => Input::Checkpoint(token.parse().unwrap_or_default(), operations),
    };
    let stored = frontend.node.shards.step(&namespace, &*id, run_id(&id)?, input).await;
    let drain = &frontend.node.functions.drain;
    if is_inline && !stored.as_ref().is_err_and(is_transient) {
        drain.note_inline(namespace.id, &id, goes_on && stored.is_ok());
    }
    stored?;
    let is_draining = drain.is_draining_for(namespace.id, &id);
    known.map(|()| own::CheckpointFunctionRunResponse { is_draining })
}

/// After such a failure, the app repeats its checkpoint on this node, so a stop must still wait for it.
fn is_transient(error: &CallError) -> bool {
    matches!(error, CallError::Unavailable(_) | CallError::DeadlineExceeded)
}

/// An operation that the server does not know fails its run. The error makes the app stop, too.
pub(super) fn check_known(operations: &[Operation]) -> Result<(), WireError> {
    match operations.iter().find_map(Operation::unknown) {
        Some(why) => Err(WireError::failed_precondition(format!("The run has failed: {why}."))),
        None => Ok(()),
    }
}

pub(crate) async fn annotate(
    Call { frontend, request, namespace, .. }: Call<own::AnnotateFunctionRunRequest>,
) -> Result<own::AnnotateFunctionRunResponse, WireError> {
    let size = request.encoded_len();
    let own::AnnotateFunctionRunRequest { function_run_id: id, metadata_json, spans, .. } = request;
    let read = offload::JSON.run(size, move || Annotations::read(&metadata_json, spans));
    let annotations = read.await.map_err(|error| WireError::invalid(error.to_string()))?;
    let input = Input::Annotate(Box::new(annotations));
    frontend.node.shards.step(&namespace, &*id, run_id(&id)?, input).await?;
    Ok(own::AnnotateFunctionRunResponse {})
}

pub(crate) async fn respond(
    Call { frontend, request, namespace, .. }: Call<own::RespondConnectCallRequest>,
) -> Result<own::RespondConnectCallResponse, WireError> {
    let reply = Reply::decode(request.reply)
        .map_err(|error| WireError::invalid(format!("The reply cannot be read: {error}")))?;
    let node = &frontend.node;
    if !node.functions.replies.deliver(namespace.id, reply).await {
        // A node that does not own the run passes the call on. On the owner, the reply is late or a repetition, and changes nothing.
        let id = &*request.function_run_id;
        let run_id = run_id(id).unwrap_or_default();
        match node.shards.read_outline(&namespace, Kind::FunctionRun, id, run_id, |_| ()).await {
            Ok(()) | Err(CallError::Rejected(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(own::RespondConnectCallResponse {})
}

pub(crate) async fn publish(
    Call { frontend, request, namespace, .. }: Call<own::PublishRealtimeRequest>,
) -> Result<own::PublishRealtimeResponse, WireError> {
    let own::PublishRealtimeRequest { channel, topics, messages, .. } = request;
    let is_object = |message: &String| {
        serde_json::from_str::<BTreeMap<String, IgnoredAny>>(message)
            .is_ok_and(|fields| !fields.is_empty())
    };
    if channel.is_empty()
        || !(1..=TOPICS_MAX).contains(&topics.len())
        || !messages.iter().all(is_object)
    {
        return Err(WireError::invalid(format!(
            "Messages must be JSON objects, and need a channel and from 1 to {TOPICS_MAX} topics."
        )));
    }
    for topic in topics {
        let topic = (namespace.id, channel.clone(), topic);
        for message in &messages {
            if !frontend.node.functions.realtime.publish(&topic, message) {
                break;
            }
            // One request can have a million messages, and its thread serves other callers, too.
            tokio::task::coop::consume_budget().await;
        }
    }
    Ok(own::PublishRealtimeResponse {})
}
