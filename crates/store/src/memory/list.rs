//! Lists and counts.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;

use super::{Execution, Listing, Tables};
use crate::cursor::Cursor;
use crate::error::StoreError;
use crate::model::{AttributeValue, ExecutionKey, Page, Row};
use filter::{
    Column, Filter, Order, OrderBy, RowValue, SearchAttributeType, Value, check_groups, phrase,
    ties_descend,
};

/// The search attributes of one row.
#[derive(Default)]
pub(super) struct Attributes(BTreeMap<Arc<str>, (SearchAttributeType, RowValue)>);

impl Attributes {
    pub(super) fn new(attributes: Vec<(Arc<str>, AttributeValue)>) -> Self {
        let stored = attributes.into_iter().filter_map(|(name, value)| {
            let attribute_type = value.attribute_type();
            let value = match value {
                AttributeValue::Keyword(value) => RowValue::One(Value::Text(value)),
                AttributeValue::Text(text) => RowValue::Many([phrase(&text)].into()),
                AttributeValue::Int(value) | AttributeValue::Datetime(value) => {
                    RowValue::One(Value::Int(value))
                }
                AttributeValue::Double(value) if value.is_nan() => return None,
                // Adding 0 turns -0 into 0.
                AttributeValue::Double(value) => RowValue::One(Value::Double(value + 0.0)),
                AttributeValue::Bool(value) => RowValue::One(Value::Bool(value)),
                AttributeValue::KeywordList(values) if values.is_empty() => return None,
                AttributeValue::KeywordList(values) => RowValue::Many(values.into_iter().collect()),
            };
            Some((name, (attribute_type, value)))
        });
        Self(stored.collect())
    }
}

impl Tables {
    /// The executions of a namespace that come before `end`, in ascending default order.
    fn namespace(
        &self,
        namespace: Uuid,
        end: Option<Listing>,
    ) -> impl DoubleEndedIterator<Item = &Execution> {
        let start = Listing::least(namespace);
        let end = end
            .or_else(|| Some(Listing::least(Uuid::from_u128(namespace.as_u128().checked_add(1)?))));
        let listings = match end {
            Some(end) => self.listing.range(start..end),
            None => self.listing.range(start..),
        };
        listings.filter_map(|listing| self.executions.get(&listing.run_id))
    }

    pub(super) fn list(
        &self,
        namespace: Uuid,
        filter: &Filter,
        order: &[OrderBy],
        after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Page, StoreError> {
        filter.check()?;
        let order = Order::new(order)?;
        let after = after.map(|bytes| Cursor::decode(bytes, &order)).transpose()?;
        // In the default order, the listing ends where the last page did.
        let behind = |cursor: &Cursor| {
            order.is_default
                || after.as_ref().is_none_or(|after| compare(cursor, after, &order.by).is_gt())
        };
        let end = after
            .as_ref()
            .filter(|_| order.is_default)
            .and_then(|after| Listing::at(namespace, after));
        let matching =
            self.namespace(namespace, end).rev().filter(|execution| matches(execution, filter));
        let mut found = matching
            .map(|execution| (sort_key(execution, &order.by), execution))
            .filter(|(cursor, _)| behind(cursor));
        let limit = limit.max(1);
        // One more row than requested shows whether there is a next page.
        let mut found: Vec<_> = if order.is_default {
            found.by_ref().take(limit + 1).collect()
        } else {
            let mut found: Vec<_> = found.collect();
            found.sort_by(|(a, _), (b, _)| compare(a, b, &order.by));
            found
        };
        let more = found.len() > limit;
        found.truncate(limit);
        let next = found.last().filter(|_| more).map(|(cursor, _)| cursor.encode(&order));
        let row =
            |(_, execution): (Cursor, &Execution)| (execution.key.clone(), execution.row.clone());
        Ok(Page { rows: found.into_iter().map(row).collect(), next })
    }

    pub(super) fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> Result<Vec<(Vec<Value>, u64)>, StoreError> {
        filter.check()?;
        group_by.iter().try_for_each(Column::check_single)?;
        let matching =
            self.namespace(namespace, None).filter(|execution| matches(execution, filter));
        let ascending = |a: &[Value], b: &[Value]| {
            a.iter()
                .zip(b)
                .map(|(a, b)| order_values(a, b, false))
                .find(|o| o.is_ne())
                .unwrap_or(Ordering::Equal)
        };
        let mut counts: Vec<(Vec<Value>, u64)> = Vec::new();
        if group_by.is_empty() {
            counts.push((Vec::new(), 0));
        }
        for execution in matching {
            let group = values(execution, group_by.iter());
            match counts.binary_search_by(|(other, _)| ascending(other, &group)) {
                Ok(at) => counts[at].1 += 1,
                Err(at) => counts.insert(at, (group, 1)),
            }
            check_groups(counts.len(), group_by)?;
        }
        Ok(counts)
    }
}

impl Listing {
    fn least(namespace: Uuid) -> Self {
        let (close_time, start_time) = (i64::MIN, i64::MIN);
        Self { namespace, open: false, close_time, start_time, run_id: Uuid::nil() }
    }

    /// The position of a cursor in the default order.
    fn at(namespace: Uuid, cursor: &Cursor) -> Option<Self> {
        let [close_time, Value::Int(start_time)] = &cursor.values[..] else {
            return None;
        };
        let (open, close_time) = match close_time {
            Value::Int(close_time) => (false, *close_time),
            _ => (true, 0),
        };
        Some(Self { namespace, open, close_time, start_time: *start_time, run_id: cursor.run_id })
    }
}

fn values<'a>(execution: &Execution, columns: impl Iterator<Item = &'a Column>) -> Vec<Value> {
    let Execution { key, row, attributes, .. } = execution;
    let one = |column| match value(key, row, attributes, column).map(Cow::into_owned) {
        Some(RowValue::One(value)) => value,
        _ => Value::Null,
    };
    columns.map(one).collect()
}

fn sort_key(execution: &Execution, order: &[OrderBy]) -> Cursor {
    let values = values(execution, order.iter().map(|by| &by.column));
    Cursor { values, run_id: execution.key.run_id }
}

/// The order of two rows in a list.
fn compare(a: &Cursor, b: &Cursor, order: &[OrderBy]) -> Ordering {
    let columns = order
        .iter()
        .zip(a.values.iter().zip(&b.values))
        .map(|(by, (a, b))| order_values(a, b, by.descending));
    let tie = a.run_id.cmp(&b.run_id);
    let tie = if ties_descend(order) { tie.reverse() } else { tie };
    columns.chain([tie]).find(|o| o.is_ne()).unwrap_or(Ordering::Equal)
}

/// Compares two values. A missing one comes last, whatever the direction.
fn order_values(a: &Value, b: &Value, descending: bool) -> Ordering {
    match (a, b) {
        (Value::Null, Value::Null) => Ordering::Equal,
        (Value::Null, _) => Ordering::Greater,
        (_, Value::Null) => Ordering::Less,
        // All values of one column have the same type, so they can be compared.
        _ => {
            let ascending = filter::compare(a, b).unwrap_or(Ordering::Equal);
            if descending { ascending.reverse() } else { ascending }
        }
    }
}

/// What an execution has in a column.
fn value<'a>(
    key: &ExecutionKey,
    row: &Row,
    attributes: &'a Attributes,
    column: &Column,
) -> Option<Cow<'a, RowValue>> {
    let text = |text: &str| Value::Text(text.to_owned());
    let value = match column {
        Column::WorkflowId => text(&key.id),
        Column::IdAfter(skipped) => Value::Text(key.id.chars().skip((*skipped).into()).collect()),
        Column::RunId => Value::Uuid(key.run_id),
        Column::WorkflowType => text(&row.workflow_type),
        Column::Status => Value::Int(row.status.into()),
        Column::TaskQueue => text(&row.task_queue),
        Column::StartTime => Value::Int(row.start_time),
        Column::ExecutionTime => Value::Int(row.execution_time),
        Column::CloseTime => Value::Int(row.close_time?),
        Column::HistoryLength => Value::Int(row.history_length),
        Column::HistorySize => Value::Int(row.history_size),
        Column::StateTransitionCount => Value::Int(row.state_transition_count),
        Column::ExecutionDuration => {
            Value::Int(row.close_time?.saturating_sub(row.execution_time).max(0))
        }
        Column::ParentWorkflowId => text(&row.parent.as_ref()?.0),
        Column::ParentRunId => Value::Uuid(row.parent.as_ref()?.1),
        Column::RootWorkflowId => text(&row.root.0),
        Column::RootRunId => Value::Uuid(row.root.1),
        Column::Division => text(row.division.as_deref()?),
        Column::Attribute(name, attribute_type) => {
            let (stored_type, value) = attributes.0.get(name)?;
            return (stored_type == attribute_type).then_some(Cow::Borrowed(value));
        }
    };
    Some(Cow::Owned(RowValue::One(value)))
}

/// The executions that a query may see and that match it.
fn matches(execution: &Execution, filter: &Filter) -> bool {
    shows(filter, &execution.key, &execution.row, &execution.attributes)
}

/// Whether a list with this filter would show an execution that no store has.
#[must_use]
pub fn is_listed(
    filter: &Filter,
    key: &ExecutionKey,
    row: &Row,
    attributes: Vec<(Arc<str>, AttributeValue)>,
) -> bool {
    shows(filter, key, row, &Attributes::new(attributes))
}

fn shows(filter: &Filter, key: &ExecutionKey, row: &Row, attributes: &Attributes) -> bool {
    (row.division.is_none() || filter.names_division())
        && filter.matches(&|column| value(key, row, attributes, column))
}
