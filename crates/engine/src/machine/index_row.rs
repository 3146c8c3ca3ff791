//! The index row of an execution, which lists and filters use.

use std::sync::Arc;

use bytes::Bytes;
use proto::temporal::api::common::v1::SearchAttributes;

use crate::Namespace;
use crate::search::search_attributes::value::Value;
use crate::search::search_attributes::{system, value};
use crate::values::time::Timestamp;

#[derive(Clone, Debug, Default)]
pub struct IndexRow {
    /// The number of the status in the API. Each kind has its own statuses.
    pub status: i32,
    pub workflow_type: Arc<str>,
    pub task_queue: Arc<str>,
    pub start_time: Timestamp,
    /// When its first workflow task or attempt was due.
    pub execution_time: Timestamp,
    pub close_time: Option<Timestamp>,
    /// How many events it has; 0 while it is open (docs/reference/behaviour.md#lists-and-counts).
    pub history_length: i64,
    /// The size of its events in bytes; 0 while it is open.
    pub history_size: i64,
    /// How many steps it has taken; 0 while it is open.
    pub state_transition_count: i64,
    /// The workflow id and run id of the parent.
    pub parent: Option<(String, String)>,
    /// The workflow id and run id of the root, which is the execution itself if it has no parent.
    pub root: (String, String),
    /// An encoded `Memo`.
    pub memo: Bytes,
    /// An encoded `SearchAttributes`, as clients see them.
    pub search_attributes: Bytes,
    /// The search attributes with their types, for filters.
    pub attributes: Vec<(String, Value)>,
}

/// The search attributes that are registered in the namespace or built in, with their types.
pub(crate) fn typed_attributes<'a>(
    attributes: &'a SearchAttributes,
    namespace: &'a Namespace,
) -> impl Iterator<Item = (String, Value)> + 'a {
    attributes.indexed_fields.iter().filter_map(|(name, payload)| {
        let kind = system(name).map(|(kind, _)| kind);
        let kind = kind.or_else(|| namespace.search_attributes.get(name).copied())?;
        Some((name.clone(), value::decode(payload, kind).ok().flatten()?))
    })
}
