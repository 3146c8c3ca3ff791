//! Converts between the columns of `executions` and the types of the interface.

use std::sync::Arc;

use bytes::Bytes;
use rusqlite::types::{FromSqlError, ValueRef};
use uuid::Uuid;

use crate::model::{ExecutionKey, Row};
use crate::sql::OPEN;
use filter::Value;

/// The columns of `executions AS e` that [`read`] expects, in this order.
pub(super) const COLUMNS: &str = "e.run_id, e.namespace, e.workflow_id, e.slot, e.kind, e.current, \
     e.status, e.workflow_type, e.task_queue, e.start_time, e.execution_time, e.close_time, \
     e.history_length, e.history_size, e.state_transition_count, e.parent_workflow_id, \
     e.parent_run_id, e.root_workflow_id, e.root_run_id, e.division, e.memo, e.search_attributes, \
     e.wake_at, e.number";

/// The index of the execution's number.
pub(super) const NUMBER: usize = 23;

pub(super) const COLUMN_COUNT: usize = 24;

/// Reads a key from the columns `run_id, namespace, workflow_id, slot, kind`. If the workflow id is damaged, but the caller
/// has named the run, the key gets the caller's. So the run can still be used and deleted.
pub(super) fn read_key(
    row: &rusqlite::Row<'_>,
    wanted: Option<&ExecutionKey>,
) -> rusqlite::Result<ExecutionKey> {
    Ok(ExecutionKey {
        run_id: uuid(row, 0)?,
        namespace: uuid(row, 1)?,
        id: row.get(2).or_else(|cause| wanted.map(|wanted| wanted.id.clone()).ok_or(cause))?,
        slot: row.get(3)?,
        kind: row.get(4)?,
    })
}

/// Reads [`COLUMNS`]: the key, the row and the wake time. Only the key must be sound. Other damaged columns count as
/// empty, so that the execution can be used and deleted; its next row replaces them.
pub(super) fn read(
    row: &rusqlite::Row<'_>,
    wanted: Option<&ExecutionKey>,
) -> rusqlite::Result<(ExecutionKey, Row, Option<i64>)> {
    let key = read_key(row, wanted)?;
    let run = |workflow_id, run_id| {
        let workflow_id = row.get::<_, Option<Arc<str>>>(workflow_id).unwrap_or_default()?;
        Some((workflow_id, uuid(row, run_id).unwrap_or_default()))
    };
    let index_row = Row {
        current: row.get(5).unwrap_or_default(),
        status: row.get(6).unwrap_or_default(),
        workflow_type: row.get(7).unwrap_or_default(),
        task_queue: row.get(8).unwrap_or_default(),
        start_time: row.get(9).unwrap_or_default(),
        execution_time: row.get(10).unwrap_or_default(),
        close_time: Some(row.get(11).unwrap_or(OPEN)).filter(|time| *time != OPEN),
        history_length: row.get(12).unwrap_or_default(),
        history_size: row.get(13).unwrap_or_default(),
        state_transition_count: row.get(14).unwrap_or_default(),
        parent: run(15, 16),
        root: run(17, 18).unwrap_or_else(|| (key.id.clone(), key.run_id)),
        division: row.get(19).unwrap_or_default(),
        memo: blob(row, 20).unwrap_or_default(),
        search_attributes: blob(row, 21).unwrap_or_default(),
        attributes: Vec::new(),
    };
    Ok((key, index_row, row.get(22).unwrap_or_default()))
}

pub(super) fn uuid(row: &rusqlite::Row<'_>, column: usize) -> rusqlite::Result<Uuid> {
    let value = row.get_ref(column)?;
    let bytes = value.as_blob()?;
    Ok(Uuid::from_slice(bytes)
        .map_err(|_| FromSqlError::InvalidBlobSize { expected_size: 16, blob_size: bytes.len() })?)
}

pub(super) fn blob(row: &rusqlite::Row<'_>, column: usize) -> rusqlite::Result<Bytes> {
    let value = row.get_ref(column)?;
    Ok(Bytes::copy_from_slice(value.as_blob()?))
}

/// A value of a search attribute, as it is stored.
pub(super) fn to_sql(value: &Value) -> ValueRef<'_> {
    match value {
        Value::Null => ValueRef::Null,
        Value::Bool(value) => ValueRef::Integer(i64::from(*value)),
        Value::Int(value) => ValueRef::Integer(*value),
        Value::Double(value) => ValueRef::Real(*value),
        Value::Text(value) => ValueRef::Text(value.as_bytes()),
        Value::Uuid(value) => ValueRef::Blob(value.as_bytes()),
    }
}

/// Reads a value of a search attribute.
pub(super) fn from_sql(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(value) => Value::Int(value),
        ValueRef::Real(value) => Value::Double(value),
        ValueRef::Text(value) | ValueRef::Blob(value) => {
            Value::Text(String::from_utf8_lossy(value).into_owned())
        }
    }
}

/// Reads a number that is never negative, unless it is damaged.
pub(super) fn unsigned(row: &rusqlite::Row<'_>, column: usize) -> rusqlite::Result<u64> {
    Ok(row.get::<_, i64>(column)?.max(0).cast_unsigned())
}
