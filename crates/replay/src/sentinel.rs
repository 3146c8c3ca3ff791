//! A sentinel is an event that no code has caused. A worker that fails at it has accepted all before it, and starts no local
//! activity. Its message also tells which command the code has issued beyond the history.

use proto::temporal::api::common::v1::{
    ActivityType, Memo, Payload, Payloads, SearchAttributes, WorkflowType,
};
use proto::temporal::api::enums::v1::CommandType;
use proto::temporal::api::history::v1 as event;
use proto::temporal::api::history::v1::history_event::Attributes;
use sdk_failures::said;

use crate::step::Step;

/// The query of the small SDK, and the key by which the sentinel is recognised in a message.
pub(crate) const REPLAY: &str = "__steadfast_replay";

/// How the core's messages name the state machines of commands. The first that a message has applies.
const MACHINES: [(&str, CommandType); 13] = [
    ("Activity machine", CommandType::ScheduleActivityTask),
    ("Timer machine", CommandType::StartTimer),
    ("Child workflow machine", CommandType::StartChildWorkflowExecution),
    ("Complete workflow machine", CommandType::CompleteWorkflowExecution),
    ("Fail workflow machine", CommandType::FailWorkflowExecution),
    ("Cancel workflow machine", CommandType::CancelWorkflowExecution),
    ("Continue as new workflow machine", CommandType::ContinueAsNewWorkflowExecution),
    ("Signal external WF machine", CommandType::SignalExternalWorkflowExecution),
    ("Cancel external WF machine", CommandType::RequestCancelExternalWorkflowExecution),
    ("Nexus operation machine", CommandType::ScheduleNexusOperation),
    ("Update machine", CommandType::ProtocolMessage),
    ("ModifyWorkflowPropertiesMachine", CommandType::ModifyWorkflowProperties),
    ("UpsertWorkflowSearchAttributesMachine", CommandType::UpsertWorkflowSearchAttributes),
];

/// More than the changes of search attributes that code would make in a row.
const SPARE_SENTINELS: usize = 8;

/// No server records a rejected update, and no command matches one. Go may skip it, and then fails at the memo. If the code has
/// changed its memo too, Go fails at the search attributes.
pub(crate) fn events() -> Vec<Attributes> {
    let rejection = event::WorkflowExecutionUpdateRejectedEventAttributes {
        protocol_instance_id: REPLAY.to_owned(),
        ..Default::default()
    };
    let memo = event::WorkflowPropertiesModifiedEventAttributes {
        upserted_memo: Some(Memo { fields: [(REPLAY.to_owned(), Payload::default())].into() }),
        ..Default::default()
    };
    let attributes = event::UpsertWorkflowSearchAttributesEventAttributes {
        search_attributes: Some(SearchAttributes::default()),
        ..Default::default()
    };
    [vec![rejection.into(), memo.into()], vec![attributes.into(); SPARE_SENTINELS]].concat()
}

/// A value with an encoding that no converter knows.
pub(crate) fn poison() -> Payloads {
    let metadata = [("encoding".to_owned(), REPLAY.into())].into();
    Payloads { payloads: vec![Payload { metadata, ..Payload::default() }] }
}

pub(crate) fn is_named_in(message: &str) -> bool {
    message.contains(REPLAY) || message.contains("WorkflowExecutionUpdateRejected")
}

/// The command that the core has held against the sentinel. It has no name.
pub(crate) fn step_in_core(message: &str) -> Option<Step> {
    let (_, kind) = MACHINES.iter().find(|(machine, _)| message.contains(machine))?;
    Some(Step::new(*kind, ""))
}

/// A sentinel that makes the core quote its activity's or child's id or, if `id` is right, its type.
pub(crate) fn decoy(kind: CommandType, id: String) -> Option<Attributes> {
    let name = REPLAY.to_owned();
    match kind {
        CommandType::ScheduleActivityTask => {
            Some(Attributes::from(event::ActivityTaskScheduledEventAttributes {
                activity_id: id,
                activity_type: Some(ActivityType { name }),
                ..Default::default()
            }))
        }
        CommandType::StartChildWorkflowExecution => {
            Some(Attributes::from(event::StartChildWorkflowExecutionInitiatedEventAttributes {
                workflow_id: id,
                workflow_type: Some(WorkflowType { name }),
                ..Default::default()
            }))
        }
        _ => None,
    }
}

/// Reads `… does not match activity type of activity command 'charge'`.
pub(crate) fn quoted_by_core(message: &str) -> Option<&str> {
    Some(message.split_once(" command '")?.1.rsplit_once('\'')?.0)
}

/// The text of the command that Go has held against the sentinel.
pub(crate) fn command_in_go(message: &str) -> Option<&str> {
    Some(message.split_once("replay command is ")?.1)
}

/// Reads `ScheduleActivityTask: (ActivityId:5, ActivityType:(Name:charge), …`.
pub(crate) fn step_in_go(command: &str) -> Step {
    let (kind, _) = command.split_once(':').unwrap_or_default();
    let words = kind.chars().map(|letter| match letter.is_uppercase() {
        true => format!("_{letter}"),
        false => letter.to_uppercase().to_string(),
    });
    let kind = CommandType::from_str_name(&format!("COMMAND_TYPE{}", String::from_iter(words)));
    let child = || Some(command.split_once("workflow_type:{name:\"")?.1.split_once('"')?.0);
    let name = said::mismatched_steps(command).first().copied().or_else(child);
    Step::new(kind.unwrap_or_default(), name.unwrap_or_default())
}
