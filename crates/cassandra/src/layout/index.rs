//! The index of lists. A key is a field, a value and a [`Position`](super::Position), so the runs with one value are in the
//! default order. Its row has the digest of the run's [`Group`](super::Group).

use std::collections::BTreeSet;

use bytes::Bytes;
use filter::{Column, Value, words};
use store::AttributeValue;
use uuid::Uuid;

use super::keys::{Tag, ordered};
use super::run::Run;
use crate::codec::{Digest, digest_of};

/// The rest of a longer text is replaced by a digest.
pub(crate) const TEXT_BYTES_MAX: usize = 96;

/// The length of the prefixes that [`field`] makes.
pub(crate) const FIELD_LEN: usize = 1 + size_of::<Digest>();

/// The prefix for a column of a division. Without a column, that for all its runs.
pub(crate) fn field(namespace: Uuid, division: Option<&str>, column: Option<&Column>) -> Bytes {
    Tag::Index.key(&[&digest_of(&(namespace, division, column))])
}

/// The prefix for the runs of a group.
pub(crate) fn group_field(group: &Digest) -> Bytes {
    Tag::Index.key(&[group])
}

/// Bytes with the order of their values, except among long texts. None is the beginning of another.
pub(crate) fn value_bytes(value: &Value) -> Vec<u8> {
    match value {
        Value::Null => Vec::new(),
        Value::Bool(truth) => vec![u8::from(*truth)],
        Value::Int(number) => ordered(*number).into(),
        Value::Double(number) => {
            // Adding 0 turns -0 into 0.
            let bits = (number + 0.0).to_bits().cast_signed();
            ordered(if bits < 0 { bits ^ i64::MAX } else { bits }).into()
        }
        Value::Uuid(id) => id.as_bytes().into(),
        Value::Text(text) if text.len() <= TEXT_BYTES_MAX => [text_prefix(text), vec![0]].concat(),
        Value::Text(text) => [text_prefix(text), vec![1], digest_of(text).into()].concat(),
    }
}

/// UTF-8 never has the byte 255. So each byte can grow by one, which leaves 0 for the end of a text.
pub(crate) fn text_prefix(text: &str) -> Vec<u8> {
    text.bytes().take(TEXT_BYTES_MAX).map(|byte| byte + 1).collect()
}

/// Whether two states of a run have the same index entries.
pub(crate) fn is_same(one: &Run, other: &Run) -> bool {
    one.position() == other.position()
        && one.group() == other.group()
        && one.key.id == other.key.id
        && one.row.parent == other.row.parent
        && one.row.root == other.row.root
        && one.row.attributes == other.row.attributes
}

pub(crate) fn keys(run: &Run) -> BTreeSet<Bytes> {
    let field =
        |column: Option<&Column>| field(run.key.namespace, run.row.division.as_deref(), column);
    let mut prefixes = vec![field(None).to_vec(), group_field(&digest_of(&run.group())).to_vec()];
    for (column, values) in indexed_values(run) {
        let field = field(Some(&column));
        prefixes.extend(values.iter().map(|value| [&field[..], &value_bytes(value)].concat()));
    }
    prefixes.iter().map(|prefix| run.position().key(prefix)).collect()
}

/// Whether [`indexed_values`] has a column.
pub(crate) fn has(column: &Column) -> bool {
    use Column::{
        Attribute, ParentRunId, ParentWorkflowId, RootRunId, RootWorkflowId, StartTime, WorkflowId,
    };
    matches!(
        column,
        WorkflowId
            | StartTime
            | ParentWorkflowId
            | ParentRunId
            | RootWorkflowId
            | RootRunId
            | Attribute(..)
    )
}

/// A run that is its own root has no entries for that.
fn indexed_values(Run { key, row, .. }: &Run) -> Vec<(Column, Vec<Value>)> {
    let text = |text: &str| vec![Value::Text(text.to_owned())];
    let mut all = vec![
        (Column::WorkflowId, text(&key.id)),
        (Column::StartTime, vec![Value::Int(row.start_time)]),
    ];
    if let Some((id, run_id)) = &row.parent {
        all.push((Column::ParentWorkflowId, text(id)));
        all.push((Column::ParentRunId, vec![Value::Uuid(*run_id)]));
    }
    if row.root.0 != key.id {
        all.push((Column::RootWorkflowId, text(&row.root.0)));
    }
    if row.root.1 != key.run_id {
        all.push((Column::RootRunId, vec![Value::Uuid(row.root.1)]));
    }
    for (name, value) in &row.attributes {
        let values = match value {
            AttributeValue::Keyword(keyword) => text(keyword),
            AttributeValue::Text(text) => words(text).map(Value::Text).collect(),
            AttributeValue::Int(number) | AttributeValue::Datetime(number) => {
                vec![Value::Int(*number)]
            }
            AttributeValue::Double(number) if number.is_nan() => Vec::new(),
            AttributeValue::Double(number) => vec![Value::Double(*number)],
            AttributeValue::Bool(truth) => vec![Value::Bool(*truth)],
            AttributeValue::KeywordList(keywords) => {
                keywords.iter().cloned().map(Value::Text).collect()
            }
        };
        all.push((Column::Attribute(name.clone(), value.attribute_type()), values));
    }
    all
}
