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

/// The number of schedule ids whose index rows one query asks for.
const IDS_PER_QUERY: usize = 500;
/// The page size for the index rows of those schedule ids. An id has several rows if its schedule
/// was deleted and created again.
const PAGE_SIZE: usize = 1000;
/// The maximum number of deletions that one filter covers, to bound the size of its query.
const DELETIONS_MAX: usize = 50;

/// The creation time of a schedule, and its deletion time if it was deleted.
type Lifetime = (i64, Option<i64>);

fn scheduled_by() -> Column {
    Column::Attribute("TemporalScheduledById".into(), SearchAttributeType::Keyword)
}

pub(super) struct Orphans {
    /// Matches runs that closed after their schedule was deleted. `None` if there is no such run.
    pub(super) filter: Option<Filter>,
    /// False if there may be orphans that the filter does not match.
    pub(super) is_complete: bool,
}

/// Finds the orphans among the runs that match `failed`. The deletions are checked in batches of
/// [`DELETIONS_MAX`], latest first, and the filter is that of the first batch with an orphan.
pub(super) async fn orphans(
    store: &dyn Store,
    namespace: Uuid,
    failed: Filter,
) -> Result<Orphans, WireError> {
    let Some(ids) = schedules_of(store, namespace, failed.clone()).await? else {
        return Ok(Orphans { filter: None, is_complete: false });
    };
    let mut filter = None;
    for batch in deletions_of(store, namespace, &ids).await?.chunks(DELETIONS_MAX) {
        let of_batch = Filter::Or(batch.to_vec());
        let failed_of_batch = Filter::And(vec![failed.clone(), of_batch.clone()]);
        if store.list(namespace, &failed_of_batch, &[], None, 1).await?.rows.is_empty() {
            continue;
        }
        if filter.is_some() {
            return Ok(Orphans { filter, is_complete: false });
        }
        filter = Some(of_batch);
    }
    Ok(Orphans { filter, is_complete: true })
}

/// Returns a filter from [`outliving`] for each deletion of these schedule ids, latest first.
async fn deletions_of(
    store: &dyn Store,
    namespace: Uuid,
    ids: &[String],
) -> Result<Vec<Filter>, WireError> {
    let mut deletions = Vec::new();
    for ids in ids.chunks(IDS_PER_QUERY) {
        let mut lifetimes = lifetimes_of(store, namespace, ids).await?;
        for id in ids {
            let own = lifetimes.remove(&workflow_id(id)).unwrap_or_default();
            deletions.extend(outliving(id.clone(), own));
        }
    }
    deletions.sort_by_key(|(deleted, _)| Reverse(*deleted));
    Ok(deletions.into_iter().map(|(_, filter)| filter).collect())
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

/// Returns the ids of the schedules that started the runs matching `failed`. `None` if the store
/// refuses to count that many groups.
async fn schedules_of(
    store: &dyn Store,
    namespace: Uuid,
    failed: Filter,
) -> Result<Option<Vec<String>>, WireError> {
    let single = Filter::IsNull(Column::Attribute(CRON.into(), SearchAttributeType::Bool));
    let filter = Filter::And(vec![failed, Filter::Not(Box::new(single))]);
    let groups = count_groups(store, namespace, &filter, &[scheduled_by()]).await?;
    let id_of = |(mut values, _): (Vec<Value>, u64)| match values.pop() {
        Some(Value::Text(id)) => Some(id),
        _ => None,
    };
    Ok(groups.map(|groups| groups.into_iter().filter_map(id_of).collect()))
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
