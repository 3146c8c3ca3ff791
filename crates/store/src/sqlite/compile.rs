//! Translates filters and orders into SQL with bound parameters. User input never becomes part of the text.

use std::collections::BTreeSet;

use rusqlite::Connection;
use rusqlite::functions::FunctionFlags;
use rusqlite::types::{Value as SqlValue, ValueRef};
use uuid::Uuid;

use crate::cursor::Cursor;
use crate::sql::{OPEN, attribute_id, behind_prefix, operator, run_id};
use filter::{
    Column, Comparison, Filter, Kind, Needle, OrderBy, Value, phrase, ties_descend, words,
};

/// Registers the functions that the SQL uses.
pub(super) fn add_functions(conn: &Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    conn.create_scalar_function("uuid_text", 1, flags, |context| {
        let bytes: Option<[u8; 16]> = context.get(0).unwrap_or_default();
        Ok(bytes.map(|bytes| Uuid::from_bytes(bytes).to_string()))
    })?;
    conn.create_scalar_function("has_part", 2, flags, |context| {
        let needle = context.get_or_create_aux(1, |text| text.as_str().map(Needle::new))?;
        Ok(match context.get_raw(0) {
            ValueRef::Text(text) => Some(needle.is_in(&String::from_utf8_lossy(text))),
            ValueRef::Blob(run_id) => Uuid::from_slice(run_id).ok().map(|run_id| {
                needle.is_in(run_id.hyphenated().encode_lower(&mut Uuid::encode_buffer()))
            }),
            _ => None,
        })
    })?;
    // SQLite's own `substr` ends at a U+0000.
    conn.create_scalar_function("text_after", 2, flags, |context| {
        let (text, skipped) = (context.get_raw(0).as_str(), context.get::<u8>(1)?);
        Ok(text.ok().map(|text| String::from_iter(text.chars().skip(skipped.into()))))
    })
}

/// A piece of SQL with the values of its parameters, in the order of the text.
#[derive(Debug, Clone)]
pub(super) struct Sql {
    pub(super) text: String,
    pub(super) params: Vec<SqlValue>,
    namespace: Uuid,
}

impl Sql {
    /// For a query in this namespace.
    pub(super) fn new(text: &str, namespace: Uuid) -> Self {
        Self { text: text.into(), params: Vec::new(), namespace }
    }

    pub(super) fn push(&mut self, text: &str) {
        self.text.push_str(text);
    }

    pub(super) fn bind(&mut self, value: impl Into<SqlValue>) {
        self.text.push('?');
        self.params.push(value.into());
    }

    pub(super) fn append(&mut self, other: Self) {
        self.text.push_str(&other.text);
        self.params.extend(other.params);
    }

    pub(super) fn bind_list(&mut self, values: impl IntoIterator<Item = SqlValue>) {
        self.push("(");
        for (index, value) in values.into_iter().enumerate() {
            self.push(if index == 0 { "" } else { ", " });
            self.bind(value);
        }
        self.push(")");
    }

    /// The value of a column, as an expression over `executions AS e`. NULL when it is missing.
    pub(super) fn column(&mut self, column: &Column) {
        match column {
            Column::WorkflowId => self.push("e.workflow_id"),
            Column::IdAfter(skipped) => self.push(&format!("text_after(e.workflow_id, {skipped})")),
            Column::RunId => self.push("e.run_id"),
            Column::WorkflowType => self.push("e.workflow_type"),
            Column::Status => self.push("e.status"),
            Column::TaskQueue => self.push("e.task_queue"),
            Column::StartTime => self.push("e.start_time"),
            Column::ExecutionTime => self.push("e.execution_time"),
            Column::CloseTime => self.push(&format!("nullif(e.close_time, {OPEN})")),
            Column::HistoryLength => self.push("e.history_length"),
            Column::HistorySize => self.push("e.history_size"),
            Column::StateTransitionCount => self.push("e.state_transition_count"),
            // `max` of several arguments is NULL if one of them is.
            Column::ExecutionDuration => {
                self.push(&format!("max(nullif(e.close_time, {OPEN}) - e.execution_time, 0)"))
            }
            Column::ParentWorkflowId => self.push("e.parent_workflow_id"),
            Column::ParentRunId => self.push("e.parent_run_id"),
            Column::RootWorkflowId => self.push("ifnull(e.root_workflow_id, e.workflow_id)"),
            Column::RootRunId => self.push("ifnull(e.root_run_id, e.run_id)"),
            Column::Division => self.push("e.division"),
            Column::Attribute(..) => self.attribute("a.value", column),
        }
    }

    /// An expression over the values of an attribute. It is NULL without a value, unless it is an aggregate that says
    /// otherwise.
    fn attribute(&mut self, expression: &str, column: &Column) {
        self.attribute_with(Self::new(expression, self.namespace), column);
    }

    fn attribute_with(&mut self, expression: Self, column: &Column) {
        self.push("(SELECT ");
        self.append(expression);
        let id = attribute_id(self.namespace, column);
        self.push(&format!(
            " FROM attributes AS a WHERE a.execution = e.number AND a.attribute = {id})"
        ));
    }

    /// A filter, as an expression that is true, false or NULL.
    pub(super) fn filter(&mut self, filter: &Filter) {
        match filter {
            Filter::True => self.push("1"),
            Filter::And(parts) => self.joined(parts, " AND ", "1"),
            Filter::Or(parts) => self.joined(parts, " OR ", "0"),
            Filter::Not(part) => {
                self.push("(NOT ");
                self.filter(part);
                self.push(")");
            }
            Filter::Compare { column, op, value } => self.compare(column, *op, value),
            Filter::In { column, values } => self.one_of(column, values),
            Filter::Between { column, low, high } => {
                self.push("(");
                self.compare(column, Comparison::Ge, low);
                self.push(" AND ");
                self.compare(column, Comparison::Le, high);
                self.push(")");
            }
            Filter::IsNull(column) if matches!(column.kind(), Kind::Words | Kind::Set) => {
                self.attribute("count(*) = 0", column);
            }
            Filter::IsNull(column) => {
                self.push("(");
                self.column(column);
                self.push(" IS NULL)");
            }
            Filter::StartsWith { column, prefix } => self.starts_with(column, prefix),
            Filter::HasPart { column, text } => {
                self.push("has_part(");
                self.column(column);
                self.push(", ");
                self.bind(text.clone());
                self.push(")");
            }
            Filter::AnyToken { column, tokens } => self.any_token(column, tokens),
            Filter::Contains { column, values } => {
                let any = self.has_any(values.iter().cloned());
                self.attribute_with(any, column);
            }
        }
    }

    fn joined(&mut self, parts: &[Filter], with: &str, none: &str) {
        if parts.is_empty() {
            return self.push(none);
        }
        self.push("(");
        for (index, part) in parts.iter().enumerate() {
            self.push(if index == 0 { "" } else { with });
            self.filter(part);
        }
        self.push(")");
    }

    fn compare(&mut self, column: &Column, op: Comparison, value: &Value) {
        let value = operand(column, value);
        self.push("(");
        self.operand_column(column, &value);
        self.push(operator(op));
        self.bind(value);
        self.push(")");
    }

    /// A run id is compared as text with text that is not a run id.
    fn operand_column(&mut self, column: &Column, value: &SqlValue) {
        let as_text = column.kind() == Kind::Uuid && matches!(value, SqlValue::Text(_));
        self.push(if as_text { "uuid_text(" } else { "" });
        self.column(column);
        self.push(if as_text { ")" } else { "" });
    }

    fn one_of(&mut self, column: &Column, values: &[Value]) {
        let values = values.iter().map(|value| operand(column, value));
        // Text that is not a run id equals none.
        let not_a_run =
            |value: &SqlValue| column.kind() == Kind::Uuid && matches!(value, SqlValue::Text(_));
        let values: Vec<_> = values.filter(|value| !not_a_run(value)).collect();
        if values.is_empty() {
            return self.false_if_present(column);
        }
        self.push("(");
        self.column(column);
        self.push(" IN ");
        self.bind_list(values);
        self.push(")");
    }

    /// In SQLite, an empty IN is false also for NULL.
    fn false_if_present(&mut self, column: &Column) {
        self.push("iif(");
        self.column(column);
        self.push(" IS NULL, NULL, 0)");
    }

    fn starts_with(&mut self, column: &Column, prefix: &str) {
        let low = SqlValue::Text(prefix.to_owned());
        self.push("(");
        self.operand_column(column, &low);
        self.push(" >= ");
        self.bind(low);
        if let Some(high) = behind_prefix(prefix).map(SqlValue::Text) {
            self.push(" AND ");
            self.operand_column(column, &high);
            self.push(" < ");
            self.bind(high);
        }
        self.push(")");
    }

    /// Whether a text has any of these tokens.
    fn any_token(&mut self, column: &Column, tokens: &[String]) {
        let split = |token: &String| (phrase(token), words(token).collect::<Vec<_>>());
        let (single, several): (Vec<_>, Vec<_>) =
            tokens.iter().map(split).partition(|(_, words)| words.len() < 2);
        let mut any = self.has_any(single.into_iter().flat_map(|(_, words)| words));
        for (phrase, words) in several {
            // Only phrases begin with a space.
            any.push(" OR ifnull(max(iif(a.value LIKE ' %', instr(a.value, ");
            any.bind(phrase);
            // Earlier versions stored no phrase. For their rows, the words are enough.
            any.push(") > 0, NULL)), count(*) > 1 AND count(iif(a.value IN ");
            let words: BTreeSet<_> = words.into_iter().collect();
            let count = words.len();
            any.bind_list(words.into_iter().map(SqlValue::Text));
            any.push(&format!(", 1, NULL)) = {count})"));
        }
        self.attribute_with(any, column);
    }

    /// Whether an attribute with several values has any of these.
    fn has_any(&self, values: impl IntoIterator<Item = String>) -> Self {
        let mut values = values.into_iter().map(SqlValue::Text).peekable();
        let mut any = Self::new("max(", self.namespace);
        if values.peek().is_some() {
            any.push("a.value IN ");
            any.bind_list(values);
        } else {
            any.push("0");
        }
        any.push(")");
        any
    }

    /// Whether a row comes after the cursor in this order.
    pub(super) fn behind(&mut self, cursor: &Cursor, order: &[OrderBy]) {
        self.behind_by(cursor, order, ties_descend(order));
    }

    /// As [`Sql::behind`], if rows with equal values have the direction of a longer order.
    pub(super) fn behind_by(&mut self, cursor: &Cursor, order: &[OrderBy], ties_descend: bool) {
        self.push("(");
        for (by, value) in order.iter().zip(&cursor.values) {
            self.behind_column(by, value);
            self.push(" OR (");
            self.column(&by.column);
            self.push(" IS ");
            self.bind(operand(&by.column, value));
            self.push(" AND (");
        }
        self.push(if ties_descend { "e.run_id < " } else { "e.run_id > " });
        self.bind(cursor.run_id.as_bytes().to_vec());
        self.push(&"))".repeat(order.len()));
        self.push(")");
    }

    fn behind_column(&mut self, by: &OrderBy, value: &Value) {
        self.push("(");
        match (value, by.descending) {
            (Value::Null, _) => self.push("0"),
            (value, descending) => {
                self.column(&by.column);
                self.push(if descending { " < " } else { " > " });
                self.bind(operand(&by.column, value));
                if !matches!(by.column, Column::StartTime | Column::WorkflowId) {
                    self.push(" OR ");
                    self.column(&by.column);
                    self.push(" IS NULL");
                }
            }
        }
        self.push(")");
    }

    /// The terms of ORDER BY. Missing values come last.
    pub(super) fn order(&mut self, order: &[OrderBy]) {
        self.order_by(order, ties_descend(order));
    }

    /// As [`Sql::order`], if rows with equal values have the direction of a longer order.
    pub(super) fn order_by(&mut self, order: &[OrderBy], ties_descend: bool) {
        for by in order {
            self.column(&by.column);
            self.push(match (&by.column, by.descending) {
                // In SQLite, a missing value is the smallest.
                (_, true) => " DESC, ",
                (Column::StartTime | Column::WorkflowId, false) => " ASC, ",
                (_, false) => " ASC NULLS LAST, ",
            });
        }
        self.push(if ties_descend { "e.run_id DESC" } else { "e.run_id ASC" });
    }
}

/// A value in the form in which it is compared with the stored values of this column.
#[expect(clippy::cast_precision_loss, reason = "integers compare with doubles as doubles")]
pub(super) fn operand(column: &Column, value: &Value) -> SqlValue {
    match (column.kind(), value) {
        (_, Value::Null) => SqlValue::Null,
        (_, Value::Bool(value)) => SqlValue::Integer((*value).into()),
        (Kind::Double, Value::Int(value)) => SqlValue::Real(*value as f64),
        (_, Value::Int(value)) => SqlValue::Integer(*value),
        (_, Value::Double(value)) => SqlValue::Real(*value),
        (_, Value::Uuid(value)) => SqlValue::Blob(value.as_bytes().to_vec()),
        (Kind::Uuid, Value::Text(text)) => match run_id(text) {
            Some(run_id) => SqlValue::Blob(run_id.as_bytes().to_vec()),
            None => SqlValue::Text(text.clone()),
        },
        (_, Value::Text(text)) => SqlValue::Text(text.clone()),
    }
}
