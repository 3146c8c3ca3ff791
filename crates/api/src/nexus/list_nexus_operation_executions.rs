use engine::execution::Kind;
use engine::values::time::{Timestamp, wire};
use engine::workflows::nexus_operation::Listed;
use node::visibility::{self, FirstPage, Scoped};
use prost::Message;
use proto::temporal::api::common::v1::SearchAttributes;
use proto::temporal::api::nexus::v1::NexusOperationExecutionListInfo;
use proto::temporal::api::workflowservice::v1::count_nexus_operation_executions_response::AggregationGroup;
use store::{ExecutionKey, Row};

use crate::{Call, WireError, api};

pub(crate) async fn list(
    Call { frontend, mut request, namespace, .. }: Call<api::ListNexusOperationExecutionsRequest>,
) -> Result<api::ListNexusOperationExecutionsResponse, WireError> {
    let (query, token) = (&mut request.query, &mut request.next_page_token);
    let first_page = FirstPage::fix_times(query, token, &namespace, frontend.node.clock.now());
    let filter = Scoped::parse(&request.query, &namespace, Kind::NexusOperation)?.filter;
    let store = frontend.node.store.as_ref();
    let listed = visibility::list(store, namespace.id, &request, (&filter, &[]), info);
    let (operations, next_page_token) = listed.await?;
    Ok(api::ListNexusOperationExecutionsResponse {
        operations,
        next_page_token: first_page.token(next_page_token),
    })
}

pub(crate) async fn count(
    Call { frontend, mut request, namespace, .. }: Call<api::CountNexusOperationExecutionsRequest>,
) -> Result<api::CountNexusOperationExecutionsResponse, WireError> {
    visibility::fix_times(&mut request.query, &namespace, frontend.node.clock.now());
    let query = Scoped::parse(&request.query, &namespace, Kind::NexusOperation)?;
    let group = |group_values, count| AggregationGroup { group_values, count };
    let counted = query.count(frontend.node.store.as_ref(), namespace.id, group);
    let (count, groups) = counted.await?;
    Ok(api::CountNexusOperationExecutionsResponse { count, groups })
}

fn info(key: &ExecutionKey, row: Row) -> NexusOperationExecutionListInfo {
    let time = |nanos: i64| Some(Timestamp(nanos).to_proto());
    let started = Timestamp(row.start_time);
    let listed = Listed::decode(row.memo).unwrap_or_default();
    NexusOperationExecutionListInfo {
        operation_id: key.id.to_string(),
        run_id: key.run_id.to_string(),
        endpoint: row.task_queue.to_string(),
        service: listed.service,
        operation: row.workflow_type.to_string(),
        schedule_time: time(row.start_time),
        close_time: row.close_time.and_then(time),
        status: row.status,
        search_attributes: Some(
            SearchAttributes::decode(row.search_attributes).unwrap_or_default(),
        ),
        state_transition_count: row.state_transition_count,
        execution_duration: row.close_time.map(|close| wire(Timestamp(close).since(started))),
        state_size_bytes: row.history_size,
    }
}
