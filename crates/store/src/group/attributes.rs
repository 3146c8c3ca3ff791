//! Search attributes as rows of a table: the number of an attribute, and a value that can be indexed.

use std::collections::BTreeSet;
use std::sync::Arc;

use ring::digest::{Context, SHA256};
use uuid::Uuid;

use crate::model::AttributeValue;
use filter::{SearchAttributeType, Value, phrase, words};

pub(crate) type Entry = (i64, Value);

/// The number of a search attribute. It must never change, and is the same in every store: the first 8 bytes of the
/// SHA-256 of its namespace's id, its type (one byte) and its name, as a signed big-endian number.
///
/// Users choose the names. With years of computing, they can find a name with the number of another namespace's attribute. So a query
/// must check the namespace, too.
pub(crate) fn attribute_number(namespace: Uuid, type_number: u8, name: &str) -> i64 {
    let mut hash = Context::new(&SHA256);
    hash.update(namespace.as_bytes());
    hash.update(&[type_number]);
    hash.update(name.as_bytes());
    let hash = hash.finish();
    hash.as_ref().iter().take(8).fold(0, |number, byte| number << 8 | i64::from(*byte))
}

/// The number that stands for a type in the hash.
pub(crate) fn type_number(attribute_type: SearchAttributeType) -> u8 {
    match attribute_type {
        SearchAttributeType::Keyword => 1,
        SearchAttributeType::Text => 2,
        SearchAttributeType::Int => 3,
        SearchAttributeType::Double => 4,
        SearchAttributeType::Bool => 5,
        SearchAttributeType::Datetime => 6,
        SearchAttributeType::KeywordList => 7,
    }
}

/// The rows for the attributes of a run. A text has one for each of its words, and one for its [`phrase`] if it has
/// several words. A text without words has an empty row, so that it differs from a missing text.
pub(crate) fn entries(namespace: Uuid, attributes: &[(Arc<str>, AttributeValue)]) -> Vec<Entry> {
    let entries = attributes.iter().flat_map(|(name, value)| {
        let number = attribute_number(namespace, type_number(value.attribute_type()), name);
        values(value).into_iter().map(move |value| (number, value))
    });
    entries.collect()
}

fn values(value: &AttributeValue) -> Vec<Value> {
    let distinct = |values: BTreeSet<String>| values.into_iter().map(Value::Text).collect();
    match value {
        AttributeValue::Keyword(value) => vec![Value::Text(value.clone())],
        AttributeValue::Text(text) => {
            let mut values: Vec<_> = words(text).collect();
            if values.len() != 1 {
                values.push(phrase(text));
            }
            distinct(values.into_iter().collect())
        }
        AttributeValue::Int(value) | AttributeValue::Datetime(value) => vec![Value::Int(*value)],
        AttributeValue::Double(value) if value.is_nan() => Vec::new(),
        // Adding 0 turns -0 into 0.
        AttributeValue::Double(value) => vec![Value::Double(value + 0.0)],
        AttributeValue::Bool(value) => vec![Value::Int((*value).into())],
        AttributeValue::KeywordList(values) => distinct(values.iter().cloned().collect()),
    }
}
