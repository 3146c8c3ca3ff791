use engine::execution::{Execution, Kind};

use crate::{Call, WireError, api, schedule};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DescribeScheduleRequest>,
) -> Result<api::DescribeScheduleResponse, WireError> {
    let now = frontend.node.clock.read().wall();
    let extract = move |state: &Execution| {
        let state = state.schedule()?;
        Some(engine::workflows::schedule::describe(state, now))
    };
    let id = schedule::id(&request.schedule_id);
    let shards = &frontend.node.shards;
    let described = shards.read_execution(&namespace, Kind::Schedule, id, None, extract);
    match described.await? {
        Some(described) => Ok(described?),
        None => Err(WireError::not_found("schedule not found".to_owned())),
    }
}
