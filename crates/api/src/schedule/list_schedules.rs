use engine::workflows::schedule::{self, WORKFLOW_ID_PREFIX};
use node::visibility::{self, FirstPage};
use proto::temporal::api::schedule::v1::ScheduleListEntry;
use proto::temporal::api::workflowservice::v1::count_schedules_response::AggregationGroup;
use store::{ExecutionKey, Row};

use crate::{Call, WireError, api};

pub(crate) async fn list(
    Call { frontend, mut request, namespace, .. }: Call<api::ListSchedulesRequest>,
) -> Result<api::ListSchedulesResponse, WireError> {
    let (query, token) = (&mut request.query, &mut request.next_page_token);
    let first_page = FirstPage::fix_times(query, token, &namespace, frontend.node.clock.now());
    let filter = visibility::schedules(&request.query, &namespace)?.filter;
    let store = frontend.node.store.as_ref();
    let listed = visibility::list(store, namespace.id, &request, (&filter, &[]), entry);
    let (schedules, next_page_token) = listed.await?;
    Ok(api::ListSchedulesResponse { schedules, next_page_token: first_page.token(next_page_token) })
}

pub(crate) async fn count(
    Call { frontend, mut request, namespace, .. }: Call<api::CountSchedulesRequest>,
) -> Result<api::CountSchedulesResponse, WireError> {
    visibility::fix_times(&mut request.query, &namespace, frontend.node.clock.now());
    let query = visibility::schedules(&request.query, &namespace)?;
    let group = |group_values, count| AggregationGroup { group_values, count };
    let counted = query.count(frontend.node.store.as_ref(), namespace.id, group);
    let (count, groups) = counted.await?;
    Ok(api::CountSchedulesResponse { count, groups })
}

fn entry(key: &ExecutionKey, row: Row) -> ScheduleListEntry {
    let row = visibility::workflow(key, row);
    let id = row.execution.unwrap_or_default().workflow_id;
    let memo = row.memo.unwrap_or_default();
    ScheduleListEntry {
        schedule_id: id.strip_prefix(WORKFLOW_ID_PREFIX).unwrap_or(&id).to_owned(),
        info: schedule::list_info(&memo),
        memo: Some(schedule::shown_memo(memo)),
        search_attributes: row.search_attributes.and_then(schedule::shown_search_attributes),
    }
}
