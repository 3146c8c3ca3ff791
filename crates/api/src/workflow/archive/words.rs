//! The words that only the queries of Temporal's archivers for S3 and Google Cloud have (docs/reference/storage.md#archive-filters).

use std::cell::Cell;

use engine::Namespace;
use node::visibility;
use store::{Column, Comparison, Filter, OrderBy, SearchAttributeType, Value};

use crate::WireError;

const TYPE_NAME: &str = "WorkflowTypeName";
const PRECISION: &str = "SearchPrecision";

/// As [`visibility::filter_and_order`], with these words. A custom search attribute of the same name comes first.
pub(super) fn filter_and_order(
    query: &str,
    namespace: &Namespace,
) -> Result<(Filter, Vec<OrderBy>), WireError> {
    let mut with_words = namespace.clone();
    for word in [TYPE_NAME, PRECISION] {
        with_words.search_attributes.entry(word.to_owned()).or_insert(SearchAttributeType::Keyword);
    }
    let (filter, order) = visibility::filter_and_order(query, &with_words)?;
    let is = |column: &Column, word: &str| {
        matches!(column, Column::Attribute(name, _) if **name == *word)
            && !namespace.search_attributes.contains_key(word)
    };
    let (unit, is_misused) = (Cell::new(None::<i64>), Cell::new(false));
    let filter = filter.map(&|part: Filter| match part {
        Filter::Compare { column, op, value } if is(&column, TYPE_NAME) => {
            Filter::Compare { column: Column::WorkflowType, op, value }
        }
        Filter::Compare { column, op: Comparison::Eq, value: Value::Text(name) }
            if is(&column, PRECISION) && unit.get().is_none() && nanoseconds(&name).is_some() =>
        {
            unit.set(nanoseconds(&name));
            Filter::True
        }
        part => {
            if part.column().is_some_and(|column| is(column, TYPE_NAME) || is(column, PRECISION)) {
                is_misused.set(true);
            }
            part
        }
    });
    if is_misused.get() {
        return Err(WireError::invalid(format!(
            "invalid query: write {TYPE_NAME} = 'NAME', and once {PRECISION} = 'Day', 'Hour', 'Minute' or 'Second'"
        )));
    }
    match unit.get() {
        Some(unit) => Ok((filter.map(&|part: Filter| widened(part, unit)), order)),
        None => Ok((filter, order)),
    }
}

fn nanoseconds(precision: &str) -> Option<i64> {
    let seconds: i64 = match precision {
        "Day" => 86_400,
        "Hour" => 3600,
        "Minute" => 60,
        "Second" => 1,
        _ => return None,
    };
    Some(seconds * 1_000_000_000)
}

/// With a precision, a time stands for its whole day, hour, minute or second in UTC.
fn widened(part: Filter, unit: i64) -> Filter {
    match part {
        Filter::Compare {
            column: column @ (Column::StartTime | Column::CloseTime),
            op: Comparison::Eq,
            value: Value::Int(time),
        } => {
            let low = time.saturating_sub(time.rem_euclid(unit));
            let high = low.saturating_add(unit - 1);
            Filter::Between { column, low: Value::Int(low), high: Value::Int(high) }
        }
        part => part,
    }
}
