use bytes::Bytes;
use engine::execution::StartInput;
use engine::workflows::schedule::state::INITIAL_CONFLICT_TOKEN;
use prost::Message;

use super::patch_schedule;
use crate::{Call, WireError, api, schedule, validate};

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, .. }: Call<api::CreateScheduleRequest>,
) -> Result<api::CreateScheduleResponse, WireError> {
    let limits = &frontend.limits;
    schedule::new_id(&request.schedule_id, limits)?;
    if request.request_id.is_empty() {
        return Err(WireError::invalid("RequestId is not set on request."));
    }
    validate::request_id(&request.request_id, limits)?;
    let wanted = request.schedule.get_or_insert_default();
    schedule::canonicalize(wanted)?;
    schedule::check_action(wanted, &namespace, limits)?;
    validate::search_attributes(&mut request.search_attributes, &namespace, limits)?;
    validate::blob_size(request.schedule.as_ref().map_or(0, Message::encoded_len), limits)?;
    validate::memo(request.memo.as_ref(), limits)?;
    if let Some(patch) = &request.initial_patch {
        patch_schedule::check(patch, limits)?;
    }
    let input = StartInput::Schedule(Box::new(request));
    frontend.node.shards.start_execution(&namespace, input).await?;
    Ok(api::CreateScheduleResponse {
        conflict_token: Bytes::copy_from_slice(&INITIAL_CONFLICT_TOKEN.to_be_bytes()),
    })
}
