//! What workflow code does: as an event has recorded it, or as a command asks for it.

use std::fmt;

use proto::temporal::api::command::v1::{Command, command};
use proto::temporal::api::enums::v1::{CommandType, EventType};
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{HistoryEvent, MarkerRecordedEventAttributes};
use sdk_failures::marker::{self, LocalActivity};

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Step {
    pub(crate) kind: CommandType,
    /// What a marker stands for.
    marker: MarkerKind,
    /// Empty if the kind has none, or if it is encrypted.
    pub(crate) name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum MarkerKind {
    LocalActivity,
    SmallSdkStep,
    Patch,
    Other,
}

impl Step {
    pub(crate) fn new(kind: CommandType, name: &str) -> Self {
        Self { kind, marker: MarkerKind::Other, name: name.to_owned() }
    }

    /// `None` unless a command has caused the event.
    pub(crate) fn of_event(event: &HistoryEvent) -> Option<Self> {
        let kind = command_of(event)?;
        let name = match event.attributes.as_ref()? {
            Attributes::MarkerRecordedEventAttributes(it) => return Some(Self::of_marker(it)),
            Attributes::ActivityTaskScheduledEventAttributes(it) => {
                it.activity_type.as_ref().map(|it| &it.name)
            }
            Attributes::StartChildWorkflowExecutionInitiatedEventAttributes(it) => {
                it.workflow_type.as_ref().map(|it| &it.name)
            }
            Attributes::SignalExternalWorkflowExecutionInitiatedEventAttributes(it) => {
                Some(&it.signal_name)
            }
            Attributes::NexusOperationScheduledEventAttributes(it) => Some(&it.operation),
            Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(it) => {
                it.accepted_request.as_ref().and_then(|it| it.input.as_ref()).map(|it| &it.name)
            }
            _ => None,
        };
        Some(Self::new(kind, name.map_or("", String::as_str)))
    }

    pub(crate) fn of_command(command: Command) -> Self {
        use command::Attributes as Of;
        let kind = command.command_type();
        let name = match command.attributes {
            Some(Of::RecordMarkerCommandAttributes(it)) => {
                return Self::of_marker(&MarkerRecordedEventAttributes {
                    marker_name: it.marker_name,
                    details: it.details,
                    ..Default::default()
                });
            }
            Some(Of::ScheduleActivityTaskCommandAttributes(it)) => {
                it.activity_type.unwrap_or_default().name
            }
            Some(Of::StartChildWorkflowExecutionCommandAttributes(it)) => {
                it.workflow_type.unwrap_or_default().name
            }
            Some(Of::SignalExternalWorkflowExecutionCommandAttributes(it)) => it.signal_name,
            Some(Of::ScheduleNexusOperationCommandAttributes(it)) => it.operation,
            _ => String::new(),
        };
        Self::new(kind, &name)
    }

    fn of_marker(recorded: &MarkerRecordedEventAttributes) -> Self {
        let (marker, name) = if let Some(activity) = LocalActivity::read(recorded) {
            (MarkerKind::LocalActivity, activity.name.unwrap_or_default())
        } else if let Some(name) = marker::step_name(recorded) {
            (MarkerKind::SmallSdkStep, name)
        } else if let Some(name) = marker::patch_name(recorded) {
            (MarkerKind::Patch, name)
        } else {
            (MarkerKind::Other, recorded.marker_name.clone())
        };
        Self { kind: CommandType::RecordMarker, marker, name }
    }

    pub(crate) fn is_close(&self) -> bool {
        matches!(
            self.kind,
            CommandType::CompleteWorkflowExecution
                | CommandType::FailWorkflowExecution
                | CommandType::CancelWorkflowExecution
                | CommandType::ContinueAsNewWorkflowExecution
        )
    }

    /// Whether the code may choose its id.
    pub(crate) fn has_chosen_id(&self) -> bool {
        matches!(
            self.kind,
            CommandType::ScheduleActivityTask | CommandType::StartChildWorkflowExecution
        )
    }

    pub(crate) fn is_patch(&self) -> bool {
        self.marker == MarkerKind::Patch
    }

    /// Whether an SDK may issue it by itself, as it does for a patch.
    pub(crate) fn is_bookkeeping(&self) -> bool {
        match self.kind {
            CommandType::RecordMarker => {
                matches!(self.marker, MarkerKind::Patch | MarkerKind::Other)
            }
            kind => kind == CommandType::UpsertWorkflowSearchAttributes,
        }
    }

    /// As in "they ran activity `reserve`".
    pub(crate) fn in_past(&self) -> String {
        format!("{} {}", self.words().0, self.object()).trim_end().to_owned()
    }

    fn object(&self) -> String {
        let (.., noun) = self.words();
        let bare = noun.trim_start_matches("an ").trim_start_matches("a ");
        if self.name.is_empty() { noun.to_owned() } else { format!("{bare} `{}`", self.name) }
    }

    /// The verb in the past and in the present, and its object.
    fn words(&self) -> (&'static str, &'static str, &'static str) {
        use CommandType as Kind;
        let runs = |noun| ("ran", "runs", noun);
        let cancels = |noun| ("canceled", "cancels", noun);
        match (self.kind, self.marker) {
            (_, MarkerKind::LocalActivity) => runs("a local activity"),
            (_, MarkerKind::SmallSdkStep) => runs("a step"),
            (_, MarkerKind::Patch) => ("took", "takes", "a patch"),
            (Kind::RecordMarker, _) => ("recorded", "records", "a marker"),
            (Kind::ScheduleActivityTask, _) => runs("an activity"),
            (Kind::ScheduleNexusOperation, _) => runs("a Nexus operation"),
            (Kind::StartChildWorkflowExecution, _) => ("started", "starts", "a child"),
            (Kind::StartTimer, _) => ("started", "starts", "a timer"),
            (Kind::RequestCancelActivityTask, _) => cancels("an activity"),
            (Kind::RequestCancelNexusOperation, _) => cancels("a Nexus operation"),
            (Kind::RequestCancelExternalWorkflowExecution, _) => cancels("another workflow"),
            (Kind::CancelTimer, _) => cancels("a timer"),
            (Kind::SignalExternalWorkflowExecution, _) => ("sent", "sends", "a signal"),
            (Kind::ProtocolMessage, _) => ("answered", "answers", "an update"),
            (Kind::UpsertWorkflowSearchAttributes, _) => ("set", "sets", "search attributes"),
            (Kind::ModifyWorkflowProperties, _) => ("set", "sets", "the memo"),
            (Kind::CompleteWorkflowExecution, _) => ("completed", "completes", ""),
            (Kind::FailWorkflowExecution, _) => ("failed", "fails", ""),
            (Kind::CancelWorkflowExecution, _) => ("ended", "ends", "as canceled"),
            (Kind::ContinueAsNewWorkflowExecution, _) => ("continued", "continues", "as new"),
            (Kind::Unspecified, _) => ("issued", "issues", "another command"),
        }
    }
}

/// As in "the new code runs activity `charge`".
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(format!("{} {}", self.words().1, self.object()).trim_end())
    }
}

/// The command that causes such an event.
pub(crate) fn command_of(event: &HistoryEvent) -> Option<CommandType> {
    use {CommandType as Command, EventType as Event};
    Some(match event.event_type() {
        Event::ActivityTaskScheduled => Command::ScheduleActivityTask,
        Event::ActivityTaskCancelRequested => Command::RequestCancelActivityTask,
        Event::TimerStarted => Command::StartTimer,
        Event::TimerCanceled => Command::CancelTimer,
        Event::MarkerRecorded => Command::RecordMarker,
        Event::StartChildWorkflowExecutionInitiated => Command::StartChildWorkflowExecution,
        Event::SignalExternalWorkflowExecutionInitiated => Command::SignalExternalWorkflowExecution,
        Event::RequestCancelExternalWorkflowExecutionInitiated => {
            Command::RequestCancelExternalWorkflowExecution
        }
        Event::UpsertWorkflowSearchAttributes => Command::UpsertWorkflowSearchAttributes,
        Event::WorkflowPropertiesModified => Command::ModifyWorkflowProperties,
        Event::WorkflowExecutionUpdateAccepted
        | Event::WorkflowExecutionUpdateRejected
        | Event::WorkflowExecutionUpdateCompleted => Command::ProtocolMessage,
        Event::NexusOperationScheduled => Command::ScheduleNexusOperation,
        Event::NexusOperationCancelRequested => Command::RequestCancelNexusOperation,
        Event::WorkflowExecutionCompleted => Command::CompleteWorkflowExecution,
        Event::WorkflowExecutionFailed => Command::FailWorkflowExecution,
        Event::WorkflowExecutionCanceled => Command::CancelWorkflowExecution,
        Event::WorkflowExecutionContinuedAsNew => Command::ContinueAsNewWorkflowExecution,
        _ => return None,
    })
}
