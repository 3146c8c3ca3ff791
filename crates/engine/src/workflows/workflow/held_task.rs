//! A workflow task inside which a worker of the small SDK runs steps, perhaps for hours
//! (docs/internals/small-sdk.md#events-during-a-step).

use std::sync::Arc;
use std::time::Duration;

use proto::temporal::api::enums::v1::{EventType, WorkflowTaskFailedCause as Cause};
use proto::temporal::api::history::v1::HistoryEvent;

use super::started_task::{self, INLINE_REQUEST_ID};
use super::state::State;
use super::state::workflow_task::Sticky;
use super::step::Step;
use crate::machine::Reply;
use crate::machine::failure::SERVER_IDENTITY;
use crate::values::ids::EventId;

/// How long a query waits for the worker, before any other one may answer it.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// `None` unless the task that has begun with this event is still started.
///
/// A pause does not count: the worker would end its task for it, get no other, and so could not record its running steps.
pub fn has_buffered_events(state: &State, started_event_id: EventId) -> Option<bool> {
    let (_, started) = state.started_workflow_task().filter(|_| state.is_open())?;
    let is_pause = |event: &HistoryEvent| event.event_type() == EventType::WorkflowExecutionPaused;
    (started.event_id == started_event_id).then(|| !state.buffered_events().all(is_pause))
}

/// The queue of the worker, if that has all events of the run, and so can answer a query without ending its task.
pub(super) fn queue_for_query(state: &State) -> Option<Arc<Sticky>> {
    let (task, started) = state.started_workflow_task()?;
    let queue = sdk_failures::small::sticky_queue_in(&started.identity)?;
    (task.attempt == 1 && state.buffered.is_empty())
        .then(|| Arc::new(Sticky { queue: queue.into(), timeout: QUERY_TIMEOUT }))
}

/// Whether a restart would forget which worker has the task. The history names the worker of one that was started inline.
pub fn has_unrecorded_worker(state: &State) -> bool {
    state.started_workflow_task().is_some_and(|(task, started)| {
        let is_of_small_sdk = sdk_failures::small::sticky_queue_in(&started.identity).is_some();
        state.is_open()
            && is_of_small_sdk
            && !task.is_transient()
            && *started.request_id != *INLINE_REQUEST_ID
    })
}

/// Ends the task, which writes its worker into the history. Any other worker then hands the run back to that one.
pub(super) fn record_worker(step: &mut Step<'_>) -> Reply {
    if has_unrecorded_worker(step.state) {
        started_task::fail(step, Cause::ForceCloseCommand, None, SERVER_IDENTITY, "");
        started_task::go_on(step);
    }
    Reply::Done
}
