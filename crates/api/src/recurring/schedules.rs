//! Schedules as recurring work.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::{Execution, Kind};
use engine::workflows::schedule::{self, ATTENTION_TIME, Input, WORKFLOW_ID_PREFIX};
use node::visibility;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, ListRecurringWorkRequest, ListRecurringWorkResponse, RecurringKey,
    RecurringWork,
};
use rpc::page_token::{PageTokens, page_size};
use store::{Column, Comparison, Filter, OrderBy, SearchAttributeType, Value};
use tonic::Code;

use crate::{Frontend, WireError};

const PAGE_SIZE_MAX: usize = 1000;

/// With `only_problems`, the store leaves out schedules that are fine. The last page also has the one that becomes overdue next.
pub(super) async fn list(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    request: &ListRecurringWorkRequest,
) -> Result<ListRecurringWorkResponse, WireError> {
    let (store, now) = (&frontend.node.store, frontend.node.clock.read().wall());
    let tokens = PageTokens::new("ListRecurringWork/schedules", namespace.id);
    let position = tokens.position(&request.next_page_token)?.unwrap_or_default();
    // All pages go by the time of the first, so that a schedule which becomes overdue meanwhile is the next one.
    let (time, after) = match position.split_first_chunk::<8>() {
        Some((time, after)) => (i64::from_be_bytes(*time), Some(after)),
        None => (now.0, None),
    };
    let column = || Column::Attribute(ATTENTION_TIME.into(), SearchAttributeType::Datetime);
    let attention = |op| Filter::Compare { column: column(), op, value: Value::Int(time) };
    // Rows of earlier versions have no such time.
    let problems = Filter::Or(vec![attention(Comparison::Le), Filter::IsNull(column())]);
    let filter = found(&request.search, request.only_problems.then_some(problems));

    let size = page_size(request.page_size, PAGE_SIZE_MAX);
    let mut page = store.list(namespace.id, &filter, &[], after, size).await?;
    if request.only_problems && page.next.is_none() {
        let fine = found(&request.search, Some(attention(Comparison::Gt)));
        let order = [OrderBy { column: column(), descending: false }];
        let next = store.list(namespace.id, &fine, &order, None, 1).await?.rows.pop();
        let next = next.filter(|(next, _)| page.rows.iter().all(|(key, _)| key.id != next.id));
        page.rows.extend(next);
    }
    let work = page.rows.iter().map(|(key, row)| {
        let id = key.id.strip_prefix(WORKFLOW_ID_PREFIX).unwrap_or(&key.id);
        schedule::listed_work(id, &row.memo, now)
    });
    let next = page.next.map(|after| [&time.to_be_bytes()[..], &after[..]].concat());
    Ok(ListRecurringWorkResponse {
        work: work.collect(),
        next_page_token: next.map(|position| tokens.token(&position)).unwrap_or_default(),
    })
}

/// The schedules whose ids have this part, and which meet a condition.
fn found(part: &str, condition: Option<Filter>) -> Filter {
    let column = Column::IdAfter(WORKFLOW_ID_PREFIX.len() as u8);
    let search = (!part.is_empty()).then(|| Filter::HasPart { column, text: part.to_owned() });
    let all = [visibility::kind_is(Kind::Schedule), visibility::open()];
    Filter::And(all.into_iter().chain(condition).chain(search).collect())
}

pub(super) async fn describe(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
) -> Result<RecurringWork, WireError> {
    let now = frontend.node.clock.read().wall();
    let extract = move |state: &Execution| schedule::recurring_work(state.schedule()?, now).ok();
    let id = schedule::workflow_id(&key.id);
    let read =
        frontend.node.shards.read_execution(namespace, Kind::Schedule, id, None, extract).await;
    read.map_err(|error| about(key, error.into()))?.ok_or_else(|| not_found(key))
}

pub(super) async fn change(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
    request: &ChangeRecurringWorkRequest,
) -> Result<(), WireError> {
    let (id, input) = (schedule::workflow_id(&key.id), Input::Change(Box::new(request.clone())));
    let stepped = frontend.node.shards.step(namespace, id, None, input).await;
    stepped.map(drop).map_err(|error| about(key, error.into()))
}

/// The shard's own sentence speaks of a workflow.
fn about(key: &RecurringKey, error: WireError) -> WireError {
    if error.code == Code::NotFound { not_found(key) } else { error }
}

fn not_found(key: &RecurringKey) -> WireError {
    WireError::not_found(format!("there is no schedule {:?}", key.id))
}
