//! The token by which a worker names an attempt of an activity.

use bytes::Bytes;
use prost::Message;

use super::state::State;
use crate::machine::Kind;
use crate::machine::token::ActivityTaskToken;
use crate::values::ids::EventId;

/// The token of the attempt that a worker has.
pub(crate) fn task_token(state: &State, id: EventId) -> Option<Bytes> {
    let activity = state.activities.get(&id)?;
    let token = ActivityTaskToken {
        namespace_id: Bytes::copy_from_slice(state.namespace_id.as_bytes()),
        id: (*state.workflow_id).to_owned(),
        run_id: Bytes::copy_from_slice(state.run_id.as_bytes()),
        scheduled_event_id: id,
        attempt: activity.attempt,
        started_time: activity.started.as_ref()?.time.0,
        kind: Kind::Workflow.number().into(),
    };
    Some(token.encode_to_vec().into())
}
