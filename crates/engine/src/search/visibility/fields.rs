//! What the names in a query mean.

use filter::{Column, SearchAttributeType};

use super::{FilterError, NEXUS_REQUEST_ID, NEXUS_SERVICE, Scope};
use crate::search::search_attributes::{self, NAMESPACE_DIVISION, Origin, RESERVED_PREFIX};

/// The columns of every row, by the names of their search attributes.
static COLUMNS: [(&str, Column); 17] = [
    ("WorkflowId", Column::WorkflowId),
    ("RunId", Column::RunId),
    ("WorkflowType", Column::WorkflowType),
    ("ExecutionStatus", Column::Status),
    ("TaskQueue", Column::TaskQueue),
    ("StartTime", Column::StartTime),
    ("ExecutionTime", Column::ExecutionTime),
    ("CloseTime", Column::CloseTime),
    ("HistoryLength", Column::HistoryLength),
    ("HistorySizeBytes", Column::HistorySize),
    ("StateTransitionCount", Column::StateTransitionCount),
    ("ExecutionDuration", Column::ExecutionDuration),
    ("ParentWorkflowId", Column::ParentWorkflowId),
    ("ParentRunId", Column::ParentRunId),
    ("RootWorkflowId", Column::RootWorkflowId),
    ("RootRunId", Column::RootRunId),
    (NAMESPACE_DIVISION, Column::Division),
];

/// The name of a column's search attribute.
pub fn attribute_name(column: &Column) -> &str {
    match column {
        Column::Attribute(name, _) => name,
        _ => COLUMNS.iter().find(|(_, known)| known == column).map_or("", |(name, _)| name),
    }
}

/// The type of a column's search attribute. For the status it is Keyword, although rows have a number.
pub fn attribute_type(column: &Column) -> SearchAttributeType {
    match column {
        Column::Attribute(_, attribute_type) => *attribute_type,
        Column::StartTime | Column::ExecutionTime | Column::CloseTime => {
            SearchAttributeType::Datetime
        }
        Column::HistoryLength
        | Column::HistorySize
        | Column::StateTransitionCount
        | Column::ExecutionDuration => SearchAttributeType::Int,
        _ => SearchAttributeType::Keyword,
    }
}

/// Finds what a name means: first a custom attribute, then an alias of the scope, then a system attribute, and last a
/// system attribute with its prefix added or removed.
pub(super) fn resolve(
    name: &str,
    attributes: &dyn Fn(&str) -> Option<SearchAttributeType>,
    scope: Scope,
) -> Result<Column, FilterError> {
    let unprefixed = name.strip_prefix(RESERVED_PREFIX).unwrap_or(name);
    let custom = || match search_attributes::system(name) {
        Some(_) => None,
        None => attributes(name).map(|kind| Column::Attribute(name.into(), kind)),
    };
    let column = custom()
        .or_else(|| alias(name, scope))
        .or_else(|| system(name))
        .or_else(|| system(&format!("{RESERVED_PREFIX}{name}")))
        .or_else(|| system(unprefixed))
        .or_else(|| alias(unprefixed, scope))
        .ok_or_else(|| FilterError::UnknownAttribute(name.to_owned()))?;
    let of_schedules = !search_attributes::is_reserved(name) || name == "TemporalSchedulePaused";
    if scope == Scope::Schedules && !of_schedules {
        return Err(FilterError::NotOfSchedules(name.to_owned()));
    }
    Ok(column)
}

fn alias(name: &str, scope: Scope) -> Option<Column> {
    let keyword = |name: &str| Column::Attribute(name.into(), SearchAttributeType::Keyword);
    Some(match (name, scope) {
        ("ScheduleId", _)
        | ("ActivityId", Scope::Activities)
        | ("OperationId", Scope::NexusOperations) => Column::WorkflowId,
        ("ActivityType", Scope::Activities) | ("Operation", Scope::NexusOperations) => {
            Column::WorkflowType
        }
        ("Endpoint", Scope::NexusOperations) => Column::TaskQueue,
        ("Service", Scope::NexusOperations) => return Some(keyword(NEXUS_SERVICE)),
        ("RequestId", Scope::NexusOperations) => return Some(keyword(NEXUS_REQUEST_ID)),
        _ => return None,
    })
}

fn system(name: &str) -> Option<Column> {
    let (kind, origin) = search_attributes::system(name)?;
    match COLUMNS.iter().find(|(known, _)| *known == name) {
        Some((_, column)) => Some(column.clone()),
        None => {
            debug_assert_ne!(origin, Origin::Row, "{name} is a column");
            Some(Column::Attribute(name.into(), kind))
        }
    }
}
