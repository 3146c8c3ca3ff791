//! The store's index row of a state.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::Execution;
use engine::search::search_attributes::value::Value;
use store::{AttributeValue, Row};
use uuid::Uuid;

pub fn row(state: &Execution, namespace: &Namespace, current: bool) -> Row {
    let row = state.row(namespace);
    Row {
        current,
        status: row.status,
        workflow_type: row.workflow_type,
        task_queue: row.task_queue,
        start_time: row.start_time.0,
        execution_time: row.execution_time.0,
        close_time: row.close_time.map(|at| at.0),
        history_length: row.history_length,
        history_size: row.history_size,
        state_transition_count: row.state_transition_count,
        parent: row.parent.map(execution),
        root: execution(row.root),
        memo: row.memo,
        search_attributes: row.search_attributes,
        attributes: row
            .attributes
            .into_iter()
            .map(|(name, value)| (name.into(), attribute_value(value)))
            .collect(),
        division: state.kind().division().map(Arc::from),
    }
}

/// A workflow id and a run id. A run id that is no UUID is from another system, and is shown as nil.
fn execution((workflow_id, run_id): (String, String)) -> (Arc<str>, Uuid) {
    (workflow_id.into(), Uuid::try_parse(&run_id).unwrap_or_default())
}

pub fn attribute_value(value: Value) -> AttributeValue {
    match value {
        Value::Text(text) => AttributeValue::Text(text),
        Value::Keyword(text) => AttributeValue::Keyword(text),
        Value::Int(number) => AttributeValue::Int(number),
        Value::Double(number) => AttributeValue::Double(number),
        Value::Bool(truth) => AttributeValue::Bool(truth),
        Value::Datetime(at) => AttributeValue::Datetime(at),
        Value::KeywordList(texts) => AttributeValue::KeywordList(texts),
    }
}
