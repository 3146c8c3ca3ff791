//! The index row of a batch operation. Lists read nothing else.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use proto::temporal::api::batch::v1::BatchOperationInfo;

use super::state::State;
use crate::machine::{ExecutionState, IndexRow, Machine};
use crate::values::formats::batch::Shown;
use crate::values::time::Timestamp;

/// The name that the reference uses.
pub const WORKFLOW_TYPE: &str = "temporal-sys-batch-workflow";
/// Bulk actions have a type of their own, because they have a limit of their own.
pub const BULK_TYPE: &str = "steadfast-sys-bulk-action";
/// The name that the reference uses.
const TASK_QUEUE: &str = "temporal-sys-batcher-taskqueue";

pub(super) fn row(state: &State) -> IndexRow {
    let start_time = Timestamp(state.job.start_time);
    IndexRow {
        // These numbers also mean running, completed and failed for a workflow.
        status: state.shown_status(),
        workflow_type: Arc::from(if state.job.bulk.is_some() { BULK_TYPE } else { WORKFLOW_TYPE }),
        task_queue: Arc::from(TASK_QUEUE),
        start_time,
        execution_time: start_time,
        close_time: state.close_time(),
        root: (state.job_id.to_string(), state.run_id.to_string()),
        memo: Shown { operation_type: state.job.kind().into() }.encode_to_vec().into(),
        ..IndexRow::default()
    }
}

/// The answer to ListBatchOperations for one row.
pub fn info(
    job_id: &str,
    state: i32,
    (start_time, close_time): (i64, Option<i64>),
    memo: Bytes,
) -> BatchOperationInfo {
    let shown = Shown::decode(memo).unwrap_or_default();
    BatchOperationInfo {
        job_id: job_id.to_owned(),
        state,
        start_time: Some(Timestamp(start_time).to_proto()),
        close_time: close_time.map(|at| Timestamp(at).to_proto()),
        operation_type: shown.operation_type,
    }
}
