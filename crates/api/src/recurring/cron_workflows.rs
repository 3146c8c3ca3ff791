//! Cron workflows as recurring work. A list reads the index rows of their open runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use chunks::{Reader, View};
use engine::Namespace;
use engine::search::search_attributes::CRON;
use engine::values::recurring::Detail;
use engine::workflows::workflow::{self, CronListing, Input, State};
use node::visibility::open;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, ListRecurringWorkRequest, ListRecurringWorkResponse, RecurringKey,
    RecurringWork,
};
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use store::{
    Column, Comparison, ExecutionKey, Filter, OrderBy, PART_BYTES_MAX, Page, RecordRange, Row,
    SearchAttributeType, Store, Value,
};
use text::search::Needle;
use tonic::Code;
use uuid::Uuid;

use crate::{Frontend, WireError};

/// Among this many open workflows, the oldest, a list looks for crons without the attribute.
const UNMARKED_SEARCHED: usize = 500;
/// It reads the first record of this many of them.
const UNMARKED_READ: usize = 50;

fn cron_attribute() -> Column {
    Column::Attribute(CRON.into(), SearchAttributeType::Bool)
}

/// The page token is the last workflow id. The store's cursor has the run id, which changes with each run.
pub(super) async fn list(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    request: &ListRecurringWorkRequest,
) -> Result<ListRecurringWorkResponse, WireError> {
    let store = &*frontend.node.store;
    let after = std::str::from_utf8(&request.next_page_token)
        .map_err(|_| WireError::invalid_page_token())?;
    let size = request.page_size.unsigned_abs() as usize;
    let Page { mut rows, next } = marked(store, namespace.id, after, &request.search, size).await?;
    let mut last = next.and(rows.last().map(|(key, _)| Arc::clone(&key.id)));
    if !request.only_problems {
        rows.extend(unmarked(store, namespace.id).await?);
    }
    let needle = Needle::new(&request.search);
    let mut by_id = BTreeMap::new();
    for (key, row) in rows {
        let is_on_page = *key.id > *after && last.as_ref().is_none_or(|last| key.id <= *last);
        if row.current && is_on_page && needle.is_in(&key.id) {
            by_id.insert(Arc::clone(&key.id), (key, row));
        }
    }
    if by_id.len() > size {
        last = by_id.keys().nth(size - 1).cloned();
    }
    let (now, detail) = (frontend.node.clock.read().wall(), Detail::of_list(request));
    let mut work = Vec::new();
    for (key, row) in by_id.into_values().take(size) {
        let listing = match CronListing::of_memo(&row.memo) {
            None => of_first_record(store, &key, &row).await?,
            listing => listing,
        };
        work.extend(listing.map(|listing| listing.work(&key.id, key.run_id, now, detail)));
    }
    let next_page_token = last.map(|id| id.to_string()).unwrap_or_default().into();
    Ok(ListRecurringWorkResponse { work, next_page_token })
}

async fn marked(
    store: &dyn Store,
    namespace: Uuid,
    after: &str,
    search: &str,
    size: usize,
) -> Result<Page, WireError> {
    let compare = |column, op, value| Filter::Compare { column, op, value };
    let mut parts = vec![compare(cron_attribute(), Comparison::Eq, Value::Bool(true))];
    if !after.is_empty() {
        parts.push(compare(Column::WorkflowId, Comparison::Gt, Value::Text(after.to_owned())));
    }
    if (1..=PART_BYTES_MAX).contains(&search.len()) {
        parts.push(Filter::HasPart { column: Column::WorkflowId, text: search.to_owned() });
    }
    // A chain that the server has ended keeps the attribute. A new one with its id must come first.
    let order = [
        OrderBy { column: Column::WorkflowId, descending: false },
        OrderBy { column: Column::StartTime, descending: true },
    ];
    Ok(store.list(namespace, &Filter::And(parts), &order, None, size).await?)
}

/// Runs that may have a cron. The first releases have set no attribute, and such a run gets it only at its due time.
async fn unmarked(
    store: &dyn Store,
    namespace: Uuid,
) -> Result<Vec<(ExecutionKey, Row)>, WireError> {
    let filter = Filter::And(vec![open(), Filter::IsNull(cron_attribute())]);
    let order = [OrderBy { column: Column::StartTime, descending: false }];
    let mut rows = store.list(namespace, &filter, &order, None, UNMARKED_SEARCHED).await?.rows;
    rows.retain(|(_, row)| row.execution_time > row.start_time);
    rows.truncate(UNMARKED_READ);
    Ok(rows)
}

/// For a row that an earlier version has written. `None` if the run has no cron, or is deleted.
async fn of_first_record(
    store: &dyn Store,
    key: &ExecutionKey,
    row: &Row,
) -> Result<Option<CronListing>, WireError> {
    let first = RecordRange { from: 1, to: 1, count_max: 1, bytes_max: 1, reverse: false };
    let Some((seq, stored)) = store.records(key, first).await?.pop() else { return Ok(None) };
    let record = Reader::of(store, key).record(seq, stored, View::Lean).await;
    let records = [record.map_err(WireError::internal)?];
    let state = workflow::load(Arc::clone(&key.id), key.run_id, None, records)
        .map_err(WireError::internal)?;
    let pause_reason = (row.status == WorkflowExecutionStatus::Paused as i32).then(String::new);
    Ok(CronListing::of(&state, Detail::Listed).map(|it| CronListing { pause_reason, ..it }))
}

pub(super) async fn describe(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
) -> Result<RecurringWork, WireError> {
    let extract = |state: &State| Some((CronListing::of(state, Detail::Whole)?, state.run_id));
    let found = frontend.node.shards.read(namespace, key.id.as_str(), None, extract).await;
    match found.map_err(WireError::from) {
        Ok(Some((listing, run_id))) => {
            Ok(listing.work(&key.id, run_id, frontend.node.clock.read().wall(), Detail::Whole))
        }
        Err(error) if error.code != Code::NotFound => Err(error),
        _ => Err(WireError::not_found("No open workflow with this id has a cron schedule.")),
    }
}

pub(super) async fn change(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
    request: &ChangeRecurringWorkRequest,
) -> Result<(), WireError> {
    let input = Input::ChangeCron(Box::new(request.clone()));
    frontend.node.shards.step(namespace, key.id.as_str(), None, input).await?;
    Ok(())
}
