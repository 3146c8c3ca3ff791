use engine::execution::{Execution, Kind};
use engine::values::time::Timestamp;
use engine::workflows::schedule::MatchingTimes;

use crate::{Call, WireError, api, schedule};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::ListScheduleMatchingTimesRequest>,
) -> Result<api::ListScheduleMatchingTimesResponse, WireError> {
    let time = |wire: Option<&proto::Timestamp>| wire.map(Timestamp::from_proto);
    let range = time(request.start_time.as_ref()).zip(time(request.end_time.as_ref()));
    let extract = move |state: &Execution| {
        let state = state.schedule()?;
        Some(range.map(|(start, end)| MatchingTimes::new(state, start, end)))
    };
    let id = schedule::id(&request.schedule_id);
    let shards = &frontend.node.shards;
    let listed = shards.read_execution(&namespace, Kind::Schedule, id, None, extract);
    let mut times = match listed.await? {
        Some(Some(times)) => times,
        Some(None) => return Err(WireError::invalid("missing or invalid query")),
        None => return Err(WireError::not_found("schedule not found".to_owned())),
    };
    loop {
        if let Some(start_time) = times.search()? {
            return Ok(api::ListScheduleMatchingTimesResponse { start_time });
        }
        tokio::task::yield_now().await;
    }
}
