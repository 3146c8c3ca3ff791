//! Applies filters, orders and groups to rows in memory, for the stores that have no SQL.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cursor::Cursor;
use crate::error::StoreError;
use crate::model::{AttributeValue, ExecutionKey, Row};
use filter::{
    Column, Filter, Order, RowValue, SearchAttributeType, Value, check_groups, phrase, ties_descend,
};

/// The search attributes of one row.
#[derive(Default)]
pub struct Attributes(BTreeMap<Arc<str>, (SearchAttributeType, RowValue)>);

impl Attributes {
    pub fn new(attributes: Vec<(Arc<str>, AttributeValue)>) -> Self {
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

/// An execution as lists see it.
pub struct Listed<'a> {
    pub key: &'a ExecutionKey,
    pub row: &'a Row,
    pub attributes: &'a Attributes,
}

impl<'a> Listed<'a> {
    /// Whether a query may see it, and matches it.
    pub fn matches(&self, filter: &Filter) -> bool {
        (self.row.division.is_none() || filter.names_division())
            && filter.matches(&|column| self.value(column))
    }

    pub fn values<'c>(&self, columns: impl IntoIterator<Item = &'c Column>) -> Vec<Value> {
        let one = |column| match self.value(column).map(Cow::into_owned) {
            Some(RowValue::One(value)) => value,
            _ => Value::Null,
        };
        columns.into_iter().map(one).collect()
    }

    /// Its place in an order.
    pub fn cursor(&self, order: &Order) -> Cursor {
        let values = self.values(order.by.iter().map(|by| &by.column));
        Cursor { values, run_id: self.key.run_id }
    }

    /// What it has in a column.
    pub fn value(&self, column: &Column) -> Option<Cow<'a, RowValue>> {
        let Self { key, row, attributes } = *self;
        let text = |text: &str| Value::Text(text.to_owned());
        let value = match column {
            Column::WorkflowId => text(&key.id),
            Column::IdAfter(skipped) => {
                Value::Text(key.id.chars().skip((*skipped).into()).collect())
            }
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
}

/// Whether a list with this filter would show an execution that no store has.
#[must_use]
pub fn is_listed(
    filter: &Filter,
    key: &ExecutionKey,
    row: &Row,
    attributes: Vec<(Arc<str>, AttributeValue)>,
) -> bool {
    Listed { key, row, attributes: &Attributes::new(attributes) }.matches(filter)
}

impl Cursor {
    /// The order of two rows in a list.
    pub fn compare(&self, other: &Self, order: &Order) -> Ordering {
        let is_closed =
            |cursor: &Self| order.is_default && cursor.values.first() != Some(&Value::Null);
        let values = self.values.iter().zip(&other.values);
        let columns =
            order.by.iter().zip(values).map(|(by, (a, b))| order_values(a, b, by.descending));
        let tie = self.run_id.cmp(&other.run_id);
        let tie = if ties_descend(&order.by) { tie.reverse() } else { tie };
        columns.fold(is_closed(self).cmp(&is_closed(other)), Ordering::then).then(tie)
    }
}

/// The result of a count, while it is added up.
pub struct Counts<'a> {
    group_by: &'a [Column],
    groups: Vec<(Vec<Value>, u64)>,
}

impl<'a> Counts<'a> {
    pub fn new(group_by: &'a [Column]) -> Self {
        Self { group_by, groups: Vec::from_iter(group_by.is_empty().then(|| (Vec::new(), 0))) }
    }

    /// # Errors
    /// There are too many groups.
    pub fn add(&mut self, group: Vec<Value>, count: u64) -> Result<(), StoreError> {
        let found = self.groups.binary_search_by(|(other, _)| {
            let columns = other.iter().zip(&group).map(|(a, b)| order_values(a, b, false));
            columns.fold(Ordering::Equal, Ordering::then)
        });
        match found {
            Ok(at) => self.groups[at].1 += count,
            Err(at) => self.groups.insert(at, (group, count)),
        }
        Ok(check_groups(self.groups.len(), self.group_by)?)
    }

    pub fn into_groups(self) -> Vec<(Vec<Value>, u64)> {
        self.groups
    }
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
