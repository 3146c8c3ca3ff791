//! An event of a history in one line.

use engine::values::time::duration;
use jiff::Timestamp;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use text::duration::rounded;

use super::outcome::message;
use crate::cli::context::Context;
use crate::cli::json::{Json, given, object};
use crate::cli::listing::Item;
use crate::cli::payloads::in_short;
use crate::cli::table::Column::{self, Cut, Whole};
use crate::cli::words::{of_wire, rfc_3339, word};

/// In characters.
const DETAIL_MAX: usize = 1000;

pub(super) struct Event {
    pub id: i64,
    time: Option<Timestamp>,
    kind: EventType,
    detail: String,
}

pub(super) fn is_reset_point(kind: EventType) -> bool {
    use EventType::{WorkflowTaskCompleted, WorkflowTaskFailed, WorkflowTaskTimedOut};
    matches!(kind, WorkflowTaskCompleted | WorkflowTaskFailed | WorkflowTaskTimedOut)
}

impl From<HistoryEvent> for Event {
    fn from(event: HistoryEvent) -> Self {
        let (id, time, kind) = (event.event_id, of_wire(event.event_time), event.event_type());
        let detail = event.attributes.and_then(detail).unwrap_or_default();
        Self { id, time, kind, detail: text::cut(&detail, DETAIL_MAX) }
    }
}

impl Item for Event {
    const COLUMNS: &'static [Column] =
        &[Whole("EVENT"), Whole("TIME"), Whole("TYPE"), Cut("DETAIL")];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let mark = if is_reset_point(self.kind) { "(reset point) " } else { "" };
        let kind = word(self.kind.as_str_name(), "EVENT_TYPE_");
        vec![
            self.id.to_string(),
            context.short_time(self.time),
            kind,
            format!("{mark}{}", self.detail),
        ]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        object! {
            "id": self.id, "time": rfc_3339(self.time),
            "type": word(self.kind.as_str_name(), "EVENT_TYPE_"),
            "detail": given(&self.detail), "isResetPoint": is_reset_point(self.kind),
        }
    }
}

fn detail(attributes: Attributes) -> Option<String> {
    use Attributes as A;
    let call =
        |name: String, input: Option<Payloads>| format!("{name}({})", in_short(input.as_ref()));
    let of = |event: i64, outcome: String| format!("of event {event}: {outcome}");
    Some(match attributes {
        A::WorkflowExecutionStartedEventAttributes(it) => call(it.workflow_type?.name, it.input),
        A::WorkflowExecutionSignaledEventAttributes(it) => call(it.signal_name, it.input),
        A::WorkflowExecutionUpdateAcceptedEventAttributes(it) => {
            it.accepted_request?.input.map(|input| call(input.name, input.args))?
        }
        A::WorkflowExecutionCancelRequestedEventAttributes(it) => it.cause,
        A::WorkflowExecutionPausedEventAttributes(it) => it.reason,
        A::WorkflowTaskFailedEventAttributes(it) => message(it.failure.as_ref()),
        A::ActivityTaskScheduledEventAttributes(it) => call(it.activity_type?.name, it.input),
        A::ActivityTaskStartedEventAttributes(it) => {
            of(it.scheduled_event_id, format!("attempt {}", it.attempt))
        }
        A::ActivityTaskCompletedEventAttributes(it) => {
            of(it.scheduled_event_id, in_short(it.result.as_ref()))
        }
        A::ActivityTaskFailedEventAttributes(it) => {
            of(it.scheduled_event_id, message(it.failure.as_ref()))
        }
        A::ActivityTaskTimedOutEventAttributes(it) => {
            of(it.scheduled_event_id, message(it.failure.as_ref()))
        }
        A::TimerStartedEventAttributes(it) => rounded(duration(it.start_to_fire_timeout.as_ref())),
        A::MarkerRecordedEventAttributes(it) => it.marker_name,
        A::StartChildWorkflowExecutionInitiatedEventAttributes(it) => {
            call(it.workflow_type?.name, it.input)
        }
        A::ChildWorkflowExecutionStartedEventAttributes(it) => it.workflow_execution?.workflow_id,
        A::ChildWorkflowExecutionCompletedEventAttributes(it) => {
            of(it.initiated_event_id, in_short(it.result.as_ref()))
        }
        A::ChildWorkflowExecutionFailedEventAttributes(it) => {
            of(it.initiated_event_id, message(it.failure.as_ref()))
        }
        A::NexusOperationScheduledEventAttributes(it) => format!("{}/{}", it.service, it.operation),
        _ => return None,
    })
}
