//! DeleteSchedule: the schedule ends, and is still known as closed until the end of the namespace's retention.

use engine::workflows::schedule::Input;

use crate::{Call, WireError, api, schedule};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DeleteScheduleRequest>,
) -> Result<api::DeleteScheduleResponse, WireError> {
    let id = schedule::id(&request.schedule_id);
    frontend.node.shards.step(&namespace, id, None, Input::Delete).await?;
    Ok(api::DeleteScheduleResponse {})
}
