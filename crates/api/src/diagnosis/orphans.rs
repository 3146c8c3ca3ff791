//! Finds orphans: scheduled workflows that failed after their schedule was deleted. Normally a
//! schedule reports the failures of its runs, so these failures would otherwise go unreported.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use engine::execution::Kind;
use engine::search::search_attributes::CRON;
use engine::workflows::schedule::workflow_id;
use node::visibility::{count_groups, kind_is, text_is};
use store::{Column, Comparison, Filter, SearchAttributeType, Store, Value};
use uuid::Uuid;

use crate::WireError;

/// The maximum number of schedule ids with failed runs that one search checks for deletion.
const SCHEDULES_MAX: usize = 500;
/// The page size for the index rows of those schedule ids. An id has several rows if its schedule
/// was deleted and created again.
const PAGE_SIZE: usize = 1000;
/// The maximum number of deletions that the resulting filter covers, to bound its size. The latest
/// ones are kept, because their runs are the likeliest to have failed recently.
const DELETIONS_MAX: usize = 50;

/// The creation time of a schedule, and its deletion time if it was deleted.
type Lifetime = (i64, Option<i64>);

fn scheduled_by() -> Column {
    Column::Attribute("TemporalScheduledById".into(), SearchAttributeType::Keyword)
}

/// Finds the schedules that started the runs matching `failed`, and returns a filter for the runs
/// that closed after such a schedule was deleted. `None` if none of the schedules was deleted.
pub(super) async fn orphans(
    store: &dyn Store,
    namespace: Uuid,
    failed: Filter,
) -> Result<Option<Filter>, WireError> {
    let ids = schedules_of(store, namespace, failed).await?;
    if ids.is_empty() {
        return Ok(None);
    }
    let mut lifetimes = lifetimes_of(store, namespace, &ids).await?;
    let mut found = Vec::new();
    for id in ids {
        let own = lifetimes.remove(&workflow_id(&id)).unwrap_or_default();
        found.extend(outliving(id, own));
    }
    found.sort_by_key(|(deleted, _)| Reverse(*deleted));
    let filters = Vec::from_iter(found.into_iter().take(DELETIONS_MAX).map(|(_, filter)| filter));
    Ok((!filters.is_empty()).then_some(Filter::Or(filters)))
}

/// Returns the lifetime of each schedule that has had one of these ids, by its stored id.
async fn lifetimes_of(
    store: &dyn Store,
    namespace: Uuid,
    ids: &[String],
) -> Result<BTreeMap<String, Vec<Lifetime>>, WireError> {
    let values = Vec::from_iter(ids.iter().map(|id| Value::Text(workflow_id(id))));
    let named = Filter::In { column: Column::WorkflowId, values };
    let filter = Filter::And(vec![kind_is(Kind::Schedule), named]);
    let mut lifetimes: BTreeMap<String, Vec<Lifetime>> = BTreeMap::new();
    let mut after = None;
    loop {
        let page = store.list(namespace, &filter, &[], after.as_deref(), PAGE_SIZE).await?;
        for (key, row) in page.rows {
            lifetimes.entry(key.id.to_string()).or_default().push((row.start_time, row.close_time));
        }
        after = page.next;
        if after.is_none() {
            return Ok(lifetimes);
        }
    }
}

async fn schedules_of(
    store: &dyn Store,
    namespace: Uuid,
    failed: Filter,
) -> Result<Vec<String>, WireError> {
    let single = Filter::IsNull(Column::Attribute(CRON.into(), SearchAttributeType::Bool));
    let filter = Filter::And(vec![failed, Filter::Not(Box::new(single))]);
    let groups = count_groups(store, namespace, &filter, &[scheduled_by()]).await?;
    let ids = groups.into_iter().flatten().filter_map(|(mut values, _)| match values.pop() {
        Some(Value::Text(id)) => Some(id),
        _ => None,
    });
    Ok(ids.take(SCHEDULES_MAX).collect())
}

/// Returns the time and a filter for each deletion of the schedule `id`. The filter matches the runs
/// that closed after the deletion, and started before the id was used for a new schedule.
fn outliving(id: String, mut lifetimes: Vec<Lifetime>) -> Vec<(i64, Filter)> {
    let own = text_is(scheduled_by(), id);
    // The schedule was deleted and its retention has expired, so all of its runs are orphans. The
    // filter certainly matches a failed run, so it ranks before all others.
    if lifetimes.is_empty() {
        return vec![(i64::MAX, own)];
    }
    lifetimes.sort_unstable();
    let time = |column, op, at| Filter::Compare { column, op, value: Value::Int(at) };
    let mut filters = Vec::new();
    for (index, &(_, deleted)) in lifetimes.iter().enumerate() {
        let Some(deleted) = deleted else { continue };
        let mut parts = vec![own.clone(), time(Column::CloseTime, Comparison::Gt, deleted)];
        let next = lifetimes.get(index + 1);
        parts.extend(next.map(|&(created, _)| time(Column::StartTime, Comparison::Lt, created)));
        filters.push((deleted, Filter::And(parts)));
    }
    filters
}
