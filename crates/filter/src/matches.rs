//! Applies filters to rows in memory, with SQL's logic of three values.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::{Column, Comparison, Filter, Needle, Value, phrase};

/// What a row has in one column.
#[derive(Debug, Clone, PartialEq)]
pub enum RowValue {
    One(Value),
    /// Keywords, or the [`phrase`] of a text.
    Many(BTreeSet<String>),
}

impl Filter {
    /// Whether a row matches. `row` returns what it has in a column.
    pub fn matches<'a>(&self, row: &dyn Fn(&Column) -> Option<Cow<'a, RowValue>>) -> bool {
        self.truth(row) == Some(true)
    }

    /// True, false, or neither.
    fn truth<'a>(&self, row: &dyn Fn(&Column) -> Option<Cow<'a, RowValue>>) -> Option<bool> {
        let one = |column| match row(column)?.into_owned() {
            RowValue::One(value) => Some(value),
            RowValue::Many(_) => None,
        };
        let has_any = |column, fits: &dyn Fn(&String) -> bool| match &*row(column)? {
            RowValue::One(_) => None,
            RowValue::Many(values) => Some(values.iter().any(fits)),
        };
        match self {
            Self::True => Some(true),
            Self::And(parts) => all(parts.iter().map(|part| part.truth(row))),
            Self::Or(parts) => not(all(parts.iter().map(|part| not(part.truth(row))))),
            Self::Not(part) => not(part.truth(row)),
            Self::Compare { column, op, value } => Some(op.holds(compare(&one(column)?, value)?)),
            Self::In { column, values } => {
                let found = one(column)?;
                Some(values.iter().any(|value| compare(&found, value) == Some(Ordering::Equal)))
            }
            Self::Between { column, low, high } => {
                let found = one(column)?;
                Some(compare(&found, low)?.is_ge() && compare(&found, high)?.is_le())
            }
            Self::IsNull(column) => Some(row(column).is_none()),
            Self::StartsWith { column, prefix } => match one(column)? {
                Value::Text(text) => Some(text.starts_with(prefix)),
                Value::Uuid(id) => Some(id.to_string().starts_with(prefix)),
                _ => None,
            },
            Self::HasPart { column, text } => match one(column)? {
                Value::Text(found) => Some(Needle::new(text).is_in(&found)),
                Value::Uuid(id) => Some(Needle::new(text).is_in(&id.to_string())),
                _ => None,
            },
            Self::AnyToken { column, tokens } => {
                let mut tokens: Vec<_> = tokens.iter().map(|token| phrase(token)).collect();
                tokens.retain(|token| !token.is_empty());
                has_any(column, &|text| tokens.iter().any(|token| text.contains(token)))
            }
            Self::Contains { column, values } => has_any(column, &|known| values.contains(known)),
        }
    }
}

impl Comparison {
    /// Whether values in this order have this relation.
    #[must_use]
    pub fn holds(self, ordering: Ordering) -> bool {
        match self {
            Self::Eq => ordering.is_eq(),
            Self::Ne => ordering.is_ne(),
            Self::Lt => ordering.is_lt(),
            Self::Le => ordering.is_le(),
            Self::Gt => ordering.is_gt(),
            Self::Ge => ordering.is_ge(),
        }
    }
}

/// The order of two values, if they can be compared.
#[must_use]
#[expect(clippy::cast_precision_loss, reason = "integers compare with doubles as doubles")]
pub fn compare(a: &Value, b: &Value) -> Option<Ordering> {
    match (a, b) {
        (Value::Bool(a), Value::Bool(b)) => Some(a.cmp(b)),
        (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
        (Value::Double(a), Value::Double(b)) => a.partial_cmp(b),
        (Value::Double(a), Value::Int(b)) => a.partial_cmp(&(*b as f64)),
        (Value::Text(a), Value::Text(b)) => Some(a.cmp(b)),
        (Value::Uuid(a), Value::Uuid(b)) => Some(a.cmp(b)),
        (Value::Uuid(a), Value::Text(b)) => Some(a.to_string().as_str().cmp(b)),
        _ => None,
    }
}

fn not(truth: Option<bool>) -> Option<bool> {
    truth.map(|truth| !truth)
}

fn all(mut truths: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    truths
        .try_fold(Some(true), |sum, truth| match truth {
            Some(false) => Err(()),
            Some(true) => Ok(sum),
            None => Ok(None),
        })
        .unwrap_or(Some(false))
}
