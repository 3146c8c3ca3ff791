//! Finds the workflows that have failed after their schedule was deleted, so that it cannot report them.

use engine::execution::Kind;
use engine::search::search_attributes::CRON;
use engine::workflows::schedule::workflow_id;
use node::visibility::{count_groups, kind_is, text_is};
use store::{Column, Comparison, Filter, SearchAttributeType, Store, Value};
use uuid::Uuid;

use crate::WireError;

/// A search looks at this many schedules with failed runs, and at this many rows with their ids.
const SCHEDULES_MAX: usize = 500;
const ROWS_MAX: usize = 1000;
/// This many deletions get into its filter.
const DELETIONS_MAX: usize = 50;

fn scheduled_by() -> Column {
    Column::Attribute("TemporalScheduledById".into(), SearchAttributeType::Keyword)
}

/// The runs that have outlived a schedule of the `failed` ones. `None` if no such schedule was deleted.
pub(super) async fn orphans(
    store: &dyn Store,
    namespace: Uuid,
    failed: Filter,
) -> Result<Option<Filter>, WireError> {
    let ids = schedules_of(store, namespace, failed).await?;
    if ids.is_empty() {
        return Ok(None);
    }
    let values = Vec::from_iter(ids.iter().map(|id| Value::Text(workflow_id(id))));
    let named = Filter::In { column: Column::WorkflowId, values };
    let filter = Filter::And(vec![kind_is(Kind::Schedule), named]);
    let page = store.list(namespace, &filter, &[], None, ROWS_MAX).await?;
    let mut found = Vec::new();
    for id in ids {
        let stored_id = workflow_id(&id);
        let rows = page.rows.iter().filter(|(key, _)| *key.id == *stored_id);
        let lives = Vec::from_iter(rows.map(|(_, row)| (row.start_time, row.close_time)));
        found.extend(outliving(id, lives));
    }
    found.truncate(DELETIONS_MAX);
    Ok((!found.is_empty()).then_some(Filter::Or(found)))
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

/// A filter for each deletion. `lives` has the times of creation and deletion of all schedules that have had this id.
fn outliving(id: String, mut lives: Vec<(i64, Option<i64>)>) -> Vec<Filter> {
    let own = text_is(scheduled_by(), id);
    // The retention has removed the deleted schedule.
    if lives.is_empty() {
        return vec![own];
    }
    lives.sort_unstable();
    let time = |column, op, at| Filter::Compare { column, op, value: Value::Int(at) };
    let mut filters = Vec::new();
    for (index, &(_, deleted)) in lives.iter().enumerate() {
        let Some(deleted) = deleted else { continue };
        let mut parts = vec![own.clone(), time(Column::CloseTime, Comparison::Gt, deleted)];
        let next = lives.get(index + 1);
        parts.extend(next.map(|&(created, _)| time(Column::StartTime, Comparison::Lt, created)));
        filters.push(Filter::And(parts));
    }
    filters
}
