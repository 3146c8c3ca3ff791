//! The index row, which lists and filters use. The column of workflow types has the operation, and the column of task
//! queues has the endpoint. So an operation can use their indexes.

use prost::Message;

use super::describe::search_attributes;
use super::state::State;
use crate::Namespace;
use crate::machine::{ExecutionState, IndexRow, typed_attributes};
use crate::search::search_attributes::value::Value;
use crate::search::visibility::{NEXUS_REQUEST_ID, NEXUS_SERVICE};
pub use crate::values::formats::nexus_operation::Listed;

pub(super) fn row(state: &State, namespace: &Namespace) -> IndexRow {
    let core = &state.core;
    let scheduled = &state.operation.scheduled;
    let search_attributes = search_attributes(state);
    let custom = typed_attributes(&search_attributes, namespace);
    let own = [(NEXUS_SERVICE, &scheduled.service), (NEXUS_REQUEST_ID, &scheduled.request_id)];
    let own = own.map(|(name, text)| (name.to_owned(), Value::Keyword(text.clone())));
    let listed = Listed { service: scheduled.service.clone() };
    IndexRow {
        status: core.status,
        workflow_type: scheduled.operation.as_str().into(),
        task_queue: scheduled.endpoint.as_str().into(),
        start_time: state.operation.scheduled_time,
        execution_time: state.operation.scheduled_time,
        close_time: state.close_time(),
        history_size: core.size,
        state_transition_count: i64::try_from(core.seq).unwrap_or(i64::MAX),
        root: (state.operation_id.to_string(), state.run_id.to_string()),
        memo: listed.encode_to_vec().into(),
        search_attributes: search_attributes.encode_to_vec().into(),
        attributes: custom.chain(own).collect(),
        ..IndexRow::default()
    }
}
