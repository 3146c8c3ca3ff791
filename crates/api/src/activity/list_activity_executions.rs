use engine::execution::Kind;
use engine::values::time::{Timestamp, wire};
use node::visibility::{self, FirstPage, Scoped};
use prost::Message;
use proto::temporal::api::activity::v1::ActivityExecutionListInfo;
use proto::temporal::api::common::v1::{ActivityType, SearchAttributes};
use proto::temporal::api::workflowservice::v1::count_activity_executions_response::AggregationGroup;
use store::{ExecutionKey, Row};

use crate::{Call, WireError, api};

pub(crate) async fn list(
    Call { frontend, mut request, namespace, .. }: Call<api::ListActivityExecutionsRequest>,
) -> Result<api::ListActivityExecutionsResponse, WireError> {
    let (query, token) = (&mut request.query, &mut request.next_page_token);
    let first_page = FirstPage::fix_times(query, token, &namespace, frontend.node.clock.now());
    let filter = Scoped::parse(&request.query, &namespace, Kind::Activity)?.filter;
    let store = frontend.node.store.as_ref();
    let listed = visibility::list(store, namespace.id, &request, (&filter, &[]), info);
    let (executions, next_page_token) = listed.await?;
    Ok(api::ListActivityExecutionsResponse {
        executions,
        next_page_token: first_page.token(next_page_token),
    })
}

pub(crate) async fn count(
    Call { frontend, mut request, namespace, .. }: Call<api::CountActivityExecutionsRequest>,
) -> Result<api::CountActivityExecutionsResponse, WireError> {
    visibility::fix_times(&mut request.query, &namespace, frontend.node.clock.now());
    let query = Scoped::parse(&request.query, &namespace, Kind::Activity)?;
    let group = |group_values, count| AggregationGroup { group_values, count };
    let counted = query.count(frontend.node.store.as_ref(), namespace.id, group);
    let (count, groups) = counted.await?;
    Ok(api::CountActivityExecutionsResponse { count, groups })
}

fn info(key: &ExecutionKey, row: Row) -> ActivityExecutionListInfo {
    let time = |nanos: i64| Some(Timestamp(nanos).to_proto());
    let started = Timestamp(row.start_time);
    ActivityExecutionListInfo {
        activity_id: key.id.to_string(),
        run_id: key.run_id.to_string(),
        activity_type: Some(ActivityType { name: row.workflow_type.to_string() }),
        schedule_time: time(row.start_time),
        close_time: row.close_time.and_then(time),
        status: row.status,
        search_attributes: Some(
            SearchAttributes::decode(row.search_attributes).unwrap_or_default(),
        ),
        task_queue: row.task_queue.to_string(),
        state_transition_count: row.state_transition_count,
        state_size_bytes: row.history_size,
        execution_duration: row.close_time.map(|close| wire(Timestamp(close).since(started))),
        execution_time: time(row.execution_time),
    }
}
