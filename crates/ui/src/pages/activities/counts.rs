//! How many activities there are by status.

use crate::kit::component::payload;
use crate::kit::listing::filter::Filter;
use crate::kit::listing::list::List;
use crate::kit::view::View;
use proto::temporal::api::workflowservice::v1::CountActivityExecutionsRequest;

/// Counts the activities by status, whatever status the list shows.
pub(super) async fn counts(view: &View, list: &List) -> Option<Vec<(String, i64)>> {
    let conditions =
        Filter::read(&list.query).without_attribute("ExecutionStatus").conditions_text();
    let query = format!("{conditions} GROUP BY ExecutionStatus");
    let request = CountActivityExecutionsRequest { namespace: view.namespace.clone(), query };
    let found = view.in_time(view.call(request)).await?.ok()?;
    let groups = found
        .groups
        .iter()
        .filter_map(|group| Some((payload::string(group.group_values.first()?)?, group.count)));
    Some(groups.collect())
}
