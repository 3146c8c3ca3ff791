//! Converts the columns of `executions` into the types of the interface.

use std::sync::Arc;

use bytes::Bytes;
use tokio_postgres::Error;

use super::encoding::unescape;
use crate::error::StoreError;
use crate::model::{ExecutionKey, Row};
use crate::sql::OPEN;

/// The columns of `executions AS e` that [`read_key`] expects at the beginning of a row.
pub(super) const KEY: &str = "e.run_id, e.namespace, e.workflow_id, e.slot, e.kind";
pub(super) const KEY_COUNT: usize = 5;

/// The columns that [`read`] expects at the beginning of a row.
pub(super) const COLUMNS: &str = "e.run_id, e.namespace, e.workflow_id, e.slot, e.kind, e.current, \
    e.status, e.workflow_type, e.task_queue, e.start_time, e.execution_time, e.close_time, \
    e.history_length, e.history_size, e.state_transition_count, e.parent_workflow_id, \
    e.parent_run_id, e.root_workflow_id, e.root_run_id, e.division, e.memo, e.search_attributes, \
    e.wake_at";
pub(super) const COLUMN_COUNT: usize = 23;

/// The condition that `journal AS j` has the [mark](crate::packs::POINTER_MARK) of a pointer.
pub(super) const IS_POINTER: &str =
    "(length(j.bytes) >= 21 AND substring(j.bytes, 1, 5) = decode('00636f6c64', 'hex'))";

/// A column has another type than the schema says.
impl From<Error> for StoreError {
    fn from(error: Error) -> Self {
        Self::unavailable(super::failure::describe(&error))
    }
}

pub(super) fn read_key(row: &tokio_postgres::Row) -> Result<ExecutionKey, Error> {
    Ok(ExecutionKey {
        run_id: row.try_get(0)?,
        namespace: row.try_get(1)?,
        id: text(row, 2)?.into(),
        slot: row.try_get::<_, i32>(3)?.try_into().unwrap_or_default(),
        kind: row.try_get::<_, i16>(4)?.try_into().unwrap_or_default(),
    })
}

/// The key, the row and the wake time.
pub(super) fn read(row: &tokio_postgres::Row) -> Result<(ExecutionKey, Row, Option<i64>), Error> {
    let key = read_key(row)?;
    let optional = |column: usize| {
        let text = row.try_get::<_, Option<&str>>(column);
        text.map(|text| text.map(|text| Arc::<str>::from(unescape(text))))
    };
    let index_row = Row {
        current: row.try_get(5)?,
        status: row.try_get(6)?,
        workflow_type: text(row, 7)?.into(),
        task_queue: text(row, 8)?.into(),
        start_time: row.try_get(9)?,
        execution_time: row.try_get(10)?,
        close_time: Some(row.try_get(11)?).filter(|time| *time != OPEN),
        history_length: row.try_get(12)?,
        history_size: row.try_get(13)?,
        state_transition_count: row.try_get(14)?,
        parent: optional(15)?.zip(row.try_get(16)?),
        root: optional(17)?.zip(row.try_get(18)?).unwrap_or_else(|| (key.id.clone(), key.run_id)),
        division: optional(19)?,
        memo: bytes(row, 20)?,
        search_attributes: bytes(row, 21)?,
        attributes: Vec::new(),
    };
    Ok((key, index_row, row.try_get(22)?))
}

pub(super) fn text(row: &tokio_postgres::Row, column: usize) -> Result<String, Error> {
    Ok(unescape(row.try_get(column)?).into_owned())
}

pub(super) fn bytes(row: &tokio_postgres::Row, column: usize) -> Result<Bytes, Error> {
    row.try_get(column).map(Bytes::copy_from_slice)
}

/// Reads a number that is never negative.
pub(super) fn unsigned(row: &tokio_postgres::Row, column: usize) -> Result<u64, Error> {
    row.try_get(column).map(i64::cast_unsigned)
}
