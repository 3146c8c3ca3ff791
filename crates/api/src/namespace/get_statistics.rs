//! GetStatistics: counts and latencies of a namespace over time.

use std::time::Duration;

use engine::explain::statistics::shown;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::{GetStatisticsRequest, GetStatisticsResponse};

use crate::{Call, WireError};

/// What a request without a start time is about.
pub(super) const PERIOD: Duration = Duration::from_secs(3 * 3600);

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<GetStatisticsRequest>,
) -> Result<GetStatisticsResponse, WireError> {
    let node = &frontend.node;
    let now = node.clock.now();
    let from = request.start_time.as_ref().map_or(now.before(PERIOD), Timestamp::from_proto);
    let hours = node
        .statistics
        .read(node.store.as_ref(), node.peers.as_deref(), namespace.id, from)
        .await?;
    let running = frontend.running(&namespace).await?;
    Ok(shown(hours, running, from, now))
}
