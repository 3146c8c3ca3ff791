//! DeleteSchedule: the schedule ends, and is still known as closed until the end of the namespace's retention.

use engine::workflows::schedule::Input;
use proto::steadfast::api::v1::{RecurringKey, RecurringKind};

use crate::recurring::removed;
use crate::{Call, WireError, api, schedule};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DeleteScheduleRequest>,
) -> Result<api::DeleteScheduleResponse, WireError> {
    let id = schedule::id(&request.schedule_id);
    let key = RecurringKey::new(RecurringKind::Schedule, &request.schedule_id);
    removed::keep(&frontend, &namespace, vec![key]).await?;
    frontend.node.shards.step(&namespace, id, None, Input::Delete).await?;
    Ok(api::DeleteScheduleResponse {})
}
