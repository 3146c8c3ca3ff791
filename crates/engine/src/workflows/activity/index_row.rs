//! The index row, which lists and filters use.

use prost::Message;

use super::describe::search_attributes;
use super::state::State;
use crate::Namespace;
use crate::machine::{ExecutionState, IndexRow, typed_attributes};
use crate::values::time::Timestamp;

pub(super) fn row(state: &State, namespace: &Namespace) -> IndexRow {
    let core = &state.core;
    let closed = !state.is_open();
    let search_attributes = search_attributes(state);
    IndexRow {
        status: state.status().shown() as i32,
        workflow_type: state.activity_type().into(),
        task_queue: state.task_queue().into(),
        start_time: Timestamp(core.schedule_time),
        execution_time: state.first_dispatch_time(),
        close_time: state.close_time(),
        history_size: if closed { core.size } else { 0 },
        state_transition_count: if closed {
            i64::try_from(core.seq).unwrap_or(i64::MAX)
        } else {
            0
        },
        root: (state.activity_id.to_string(), state.run_id.to_string()),
        search_attributes: search_attributes.encode_to_vec().into(),
        attributes: typed_attributes(&search_attributes, namespace).collect(),
        ..IndexRow::default()
    }
}
