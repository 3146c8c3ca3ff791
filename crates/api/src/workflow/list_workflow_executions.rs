//! The lists of workflows. ScanWorkflowExecutions is ListWorkflowExecutions without a promise of an order. The lists of
//! open and of closed runs are for older clients.

use bytes::Bytes;
use engine::Namespace;
use engine::execution::Kind;
use node::visibility::{self, FirstPage, Scoped};
use proto::Lists;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::count_workflow_executions_response::AggregationGroup;
use proto::temporal::api::workflowservice::v1::list_closed_workflow_executions_request::Filters as Closed;
use proto::temporal::api::workflowservice::v1::list_open_workflow_executions_request::Filters as Open;
use store::{Column, Filter, OrderBy};

use crate::{Call, Frontend, WireError, api};

pub(crate) async fn list(
    Call { frontend, mut request, namespace, .. }: Call<api::ListWorkflowExecutionsRequest>,
) -> Result<api::ListWorkflowExecutionsResponse, WireError> {
    let (query, token) = (&mut request.query, &mut request.next_page_token);
    let first_page = FirstPage::fix_times(query, token, &namespace, frontend.node.clock.now());
    let (filter, order) = visibility::filter_and_order(&request.query, &namespace)?;
    let filter = frontend.unserved(namespace.id).resolve(filter).await?.filter;
    let listed = page(&frontend, &namespace, &request, filter, &order);
    let (executions, next_page_token) = listed.await?;
    Ok(api::ListWorkflowExecutionsResponse {
        executions,
        next_page_token: first_page.token(next_page_token),
    })
}

pub(crate) async fn scan(
    Call { frontend, mut request, namespace, .. }: Call<api::ScanWorkflowExecutionsRequest>,
) -> Result<api::ScanWorkflowExecutionsResponse, WireError> {
    let (query, token) = (&mut request.query, &mut request.next_page_token);
    let first_page = FirstPage::fix_times(query, token, &namespace, frontend.node.clock.now());
    let (filter, order) = visibility::filter_and_order(&request.query, &namespace)?;
    let filter = frontend.unserved(namespace.id).resolve(filter).await?.filter;
    let listed = page(&frontend, &namespace, &request, filter, &order);
    let (executions, next_page_token) = listed.await?;
    Ok(api::ScanWorkflowExecutionsResponse {
        executions,
        next_page_token: first_page.token(next_page_token),
    })
}

pub(crate) async fn list_open(
    Call { frontend, mut request, namespace, .. }: Call<api::ListOpenWorkflowExecutionsRequest>,
) -> Result<api::ListOpenWorkflowExecutionsResponse, WireError> {
    let mut all = vec![Filter::IsNull(Column::CloseTime)];
    all.extend(visibility::started_within(request.start_time_filter.as_ref(), Column::StartTime)?);
    all.extend(match request.filters.take() {
        Some(Open::ExecutionFilter(f)) => {
            vec![visibility::text_is(Column::WorkflowId, f.workflow_id)]
        }
        Some(Open::TypeFilter(f)) => vec![visibility::text_is(Column::WorkflowType, f.name)],
        None => Vec::new(),
    });
    let listed = page(&frontend, &namespace, &request, Filter::And(all), &[]);
    let (executions, next_page_token) = listed.await?;
    Ok(api::ListOpenWorkflowExecutionsResponse { executions, next_page_token })
}

pub(crate) async fn list_closed(
    Call { frontend, mut request, namespace, .. }: Call<api::ListClosedWorkflowExecutionsRequest>,
) -> Result<api::ListClosedWorkflowExecutionsResponse, WireError> {
    let is_open = Filter::IsNull(Column::CloseTime);
    let mut all = vec![Filter::Not(Box::new(is_open))];
    all.extend(visibility::started_within(request.start_time_filter.as_ref(), Column::CloseTime)?);
    all.extend(match request.filters.take() {
        Some(Closed::ExecutionFilter(f)) => {
            vec![visibility::text_is(Column::WorkflowId, f.workflow_id)]
        }
        Some(Closed::TypeFilter(f)) => vec![visibility::text_is(Column::WorkflowType, f.name)],
        Some(Closed::StatusFilter(f)) => match f.status() {
            _ if WorkflowExecutionStatus::try_from(f.status).is_err() => {
                return Err(WireError::invalid(format!(
                    "invalid query: invalid expression: invalid ExecutionStatus value '{}'",
                    f.status
                )));
            }
            WorkflowExecutionStatus::Unspecified | WorkflowExecutionStatus::Running => {
                return Err(WireError::invalid(
                    "StatusFilter must be specified and must be not Running.",
                ));
            }
            status => vec![visibility::status_is(status)],
        },
        None => Vec::new(),
    });
    let listed = page(&frontend, &namespace, &request, Filter::And(all), &[]);
    let (executions, next_page_token) = listed.await?;
    Ok(api::ListClosedWorkflowExecutionsResponse { executions, next_page_token })
}

pub(crate) async fn list_archived(
    call: Call<api::ListArchivedWorkflowExecutionsRequest>,
) -> Result<api::ListArchivedWorkflowExecutionsResponse, WireError> {
    super::archive::list(call).await
}

pub(crate) async fn count(
    Call { frontend, mut request, namespace, .. }: Call<api::CountWorkflowExecutionsRequest>,
) -> Result<api::CountWorkflowExecutionsResponse, WireError> {
    visibility::fix_times(&mut request.query, &namespace, frontend.node.clock.now());
    let query = Scoped::parse(&request.query, &namespace, Kind::Workflow)?;
    let resolved = frontend.unserved(namespace.id).resolve(query.filter).await?;
    let query = Scoped { filter: resolved.for_count()?, ..query };
    let group = |group_values, count| AggregationGroup { group_values, count };
    let counted = query.count(frontend.node.store.as_ref(), namespace.id, group);
    let (count, groups) = counted.await?;
    Ok(api::CountWorkflowExecutionsResponse { count, groups })
}

async fn page(
    frontend: &Frontend,
    namespace: &Namespace,
    request: &impl Lists,
    filter: Filter,
    order: &[OrderBy],
) -> Result<(Vec<WorkflowExecutionInfo>, Bytes), WireError> {
    let store = frontend.node.store.as_ref();
    visibility::list(store, namespace.id, request, (&filter, order), visibility::workflow).await
}
