use engine::values::limits::Limits;
use engine::workflows::schedule::Input;
use prost::Message;
use proto::temporal::api::schedule::v1::SchedulePatch;

use crate::{Call, WireError, api, schedule, validate};

const NOTES_MAX: usize = 1000;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::PatchScheduleRequest>,
) -> Result<api::PatchScheduleResponse, WireError> {
    let Some(patch) = &request.patch else {
        return Err(WireError::invalid("Patch is not set on request."));
    };
    validate::request_id(&request.request_id, &frontend.limits)?;
    if patch.pause.len() > NOTES_MAX || patch.unpause.len() > NOTES_MAX {
        return Err(WireError::invalid("Schedule notes exceeds limit."));
    }
    check(patch, &frontend.limits)?;
    let id = schedule::id(&request.schedule_id);
    let input = Input::Patch(Box::new(request));
    frontend.node.shards.step(&namespace, id, None, input).await?;
    Ok(api::PatchScheduleResponse {})
}

/// Checks a patch. A new schedule may also have one.
pub(crate) fn check(patch: &SchedulePatch, limits: &Limits) -> Result<(), WireError> {
    if patch.time_skipping_config.as_ref().is_some_and(|config| config.enabled) {
        return Err(WireError::unimplemented(
            "time skipping for a schedule is not served by this version of Steadfast",
        ));
    }
    validate::blob_size(patch.encoded_len(), limits)
}
