//! Tasks that end or pause without a worker's report are removed from their queue, so that backlogs hold only work that
//! is left to do.

use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;

use super::record::ChangeKind;
use crate::machine::Effect;

/// By an event: a task that timed out, an activity that was cancelled.
pub(super) fn by_event(event: &HistoryEvent) -> Option<Effect> {
    match event.event_type() {
        EventType::ActivityTaskTimedOut
        | EventType::ActivityTaskCanceled
        | EventType::WorkflowTaskTimedOut => {
            event.attributes.as_ref()?.scheduled_event_id().map(Effect::Withdraw)
        }
        _ => None,
    }
}

/// By a change: such an event that waits in the buffer, an activity that is paused.
pub(super) fn by_change(change: &ChangeKind) -> Option<Effect> {
    match change {
        ChangeKind::Buffered(event) => by_event(event),
        ChangeKind::ActivityPaused(paused) => Some(Effect::Withdraw(paused.scheduled_event_id)),
        _ => None,
    }
}
