//! What the tables and the queries of the SQL stores have in common.

use std::sync::Arc;

use uuid::Uuid;

use crate::group::{attribute_number, type_number};
use crate::model::{ExecutionKey, Row};
use filter::{Column, Comparison, Filter};

/// The value of `executions.close_time` for open runs. They are sorted before all closed ones, so one plain index has
/// the default order of lists.
pub(crate) const OPEN: i64 = i64::MAX;

/// The parent and the root in their stored form. A run that is its own root stores none.
pub(crate) fn relatives<'a>(key: &ExecutionKey, row: &'a Row) -> [Option<&'a (Arc<str>, Uuid)>; 2] {
    let is_root = row.root.1 == key.run_id && row.root.0 == key.id;
    [row.parent.as_ref(), (!is_root).then_some(&row.root)]
}

/// The run id that a text names in the usual form. Such texts have the same order as the ids, so they can use an index.
pub(crate) fn run_id(text: &str) -> Option<Uuid> {
    Uuid::try_parse(text).ok().filter(|run_id| run_id.to_string() == text)
}

/// The number of a search attribute. Other columns get 0, which no attribute has.
pub(crate) fn attribute_id(namespace: Uuid, column: &Column) -> i64 {
    match column {
        Column::Attribute(name, attribute_type) => {
            attribute_number(namespace, type_number(*attribute_type), name)
        }
        _ => 0,
    }
}

pub(crate) fn operator(op: Comparison) -> &'static str {
    match op {
        Comparison::Eq => " = ",
        Comparison::Ne => " <> ",
        Comparison::Lt => " < ",
        Comparison::Le => " <= ",
        Comparison::Gt => " > ",
        Comparison::Ge => " >= ",
    }
}

/// The smallest text that is greater than all texts with this prefix, if there is one. Texts are ordered by their
/// bytes, which is also the order of their characters.
pub(crate) fn behind_prefix(prefix: &str) -> Option<String> {
    let mut characters: Vec<char> = prefix.chars().collect();
    while let Some(last) = characters.pop() {
        // The range skips numbers that are not characters.
        if let Some(next) = (last..=char::MAX).nth(1) {
            characters.push(next);
            return Some(characters.into_iter().collect());
        }
    }
    None
}

/// Whether the table of counts is enough for a count.
pub(crate) fn is_counted(filter: &Filter, group_by: &[Column]) -> bool {
    is_counted_filter(filter) && group_by.iter().all(is_counted_column)
}

fn is_counted_filter(filter: &Filter) -> bool {
    match filter {
        Filter::True | Filter::IsNull(Column::CloseTime) => true,
        Filter::And(parts) | Filter::Or(parts) => parts.iter().all(is_counted_filter),
        Filter::Not(part) => is_counted_filter(part),
        Filter::Compare { column, .. }
        | Filter::In { column, .. }
        | Filter::Between { column, .. }
        | Filter::IsNull(column)
        | Filter::HasPart { column, .. }
        | Filter::StartsWith { column, .. } => is_counted_column(column),
        Filter::AnyToken { .. } | Filter::Contains { .. } => false,
    }
}

fn is_counted_column(column: &Column) -> bool {
    matches!(column, Column::WorkflowType | Column::TaskQueue | Column::Status | Column::Division)
}

#[cfg(test)]
mod tests {
    use super::behind_prefix;

    #[test]
    fn the_end_of_a_prefix_skips_what_is_not_a_character() {
        assert_eq!(behind_prefix("ab").as_deref(), Some("ac"));
        assert_eq!(behind_prefix("a\u{D7FF}").as_deref(), Some("a\u{E000}"));
        assert_eq!(behind_prefix("a\u{10FFFF}").as_deref(), Some("b"));
        assert_eq!(behind_prefix("\u{10FFFF}"), None);
        assert_eq!(behind_prefix(""), None);
    }
}
