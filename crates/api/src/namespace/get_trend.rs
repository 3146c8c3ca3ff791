//! GetTrend: volume, failures and durations of one workflow type, job queue or function.

use std::time::Duration;

use engine::explain::statistics::trend::PERIOD_MAX;
use engine::explain::work_type::WorkType;
use proto::steadfast::api::v1::{GetTrendRequest, GetTrendResponse};

use super::get_statistics::PERIOD;
use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<GetTrendRequest>,
) -> Result<GetTrendResponse, WireError> {
    let work_type = WorkType::from_proto(request.work_type.as_ref())?;
    let period = request.period.map_or(Ok(PERIOD), Duration::try_from).ok();
    let period = period
        .filter(|period| !period.is_zero() && *period <= PERIOD_MAX)
        .ok_or_else(|| WireError::invalid("The period must be positive, and at most 7 days."))?;
    let node = &frontend.node;
    let (store, peers) = (node.store.as_ref(), node.peers.as_deref());
    Ok(node.statistics.trend(store, peers, namespace.id, &work_type, period).await?)
}
