//! Decides the commands of an entity, and of the workflows that signal it, without I/O.

use client::{payload, update};
use proto::temporal::api::command::v1 as wire;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::protocol::v1::Message;
use proto::temporal::api::protocol::v1::message::SequencingId;
use serde::{Deserialize, Serialize};

use crate::api;
use crate::workflows::decide::Decision;
use crate::workflows::ledger::Ending;
use crate::world::Millis;

/// A workflow type that takes any message. Its input is an [`Ending`].
pub(super) const ENTITY: &str = "Entity";
/// A workflow type whose input is a [`Sender`]. It fails if one of its signals does.
pub(super) const SENDER: &str = "Sender";

/// How long an entity's worker takes for a task.
const TASK_TIME: Millis = 200;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Sender {
    pub(super) to: String,
    /// The name of each signal, and how long it waits after the answer to the one before.
    pub(super) signals: Vec<(Millis, String)>,
}

/// Completes each update at once, with its id. The run ends when it has a signal.
pub(super) fn entity(
    input: Option<Payloads>,
    events: &[HistoryEvent],
    messages: &[Message],
) -> Decision {
    let mut decision = Decision { time: Some(TASK_TIME), ..Decision::default() };
    for request in readmitted(events).iter().chain(messages) {
        let id = &request.protocol_instance_id;
        decision.add(update::accept(request));
        decision.add(update::complete(id, payload::of_json(id)));
    }
    let is_signal = |event: &HistoryEvent| {
        matches!(event.attributes, Some(A::WorkflowExecutionSignaledEventAttributes(_)))
    };
    let close = match payload::to_json(input.as_ref()) {
        Some(Ending::ContinueAsNew) => {
            Some(api::command(wire::ContinueAsNewWorkflowExecutionCommandAttributes {
                input,
                ..Default::default()
            }))
        }
        Some(Ending::Retry) => Some(fail("as planned")),
        Some(Ending::Cron) => Some(api::complete(None)),
        Some(Ending::Reset | Ending::Pause) | None => None,
    };
    decision.commands.extend(close.filter(|_| events.iter().any(is_signal)));
    decision
}

/// The updates that a reset has carried over, and that wait for their acceptance. No message brings them.
fn readmitted(events: &[HistoryEvent]) -> Vec<Message> {
    let mut waiting = Vec::<Message>::new();
    for event in events {
        match &event.attributes {
            Some(A::WorkflowExecutionUpdateAdmittedEventAttributes(a)) => {
                let meta = a.request.iter().flat_map(|request| &request.meta);
                waiting.extend(meta.map(|meta| Message {
                    id: format!("{}/request", meta.update_id),
                    protocol_instance_id: meta.update_id.clone(),
                    sequencing_id: Some(SequencingId::EventId(event.event_id)),
                    body: None,
                }));
            }
            Some(A::WorkflowExecutionUpdateAcceptedEventAttributes(a)) => {
                waiting.retain(|it| it.protocol_instance_id != a.protocol_instance_id);
            }
            _ => {}
        }
    }
    waiting
}

/// Each signal has a timer, and then the signal itself.
pub(super) fn sender(input: Option<&Payloads>, events: &[HistoryEvent]) -> Vec<wire::Command> {
    let Sender { to, signals } = payload::to_json(input).unwrap_or_default();
    let mut begun = 0;
    let mut ended = 0;
    for event in events {
        match event.attributes {
            Some(
                A::TimerStartedEventAttributes(_)
                | A::SignalExternalWorkflowExecutionInitiatedEventAttributes(_),
            ) => begun += 1,
            Some(
                A::TimerFiredEventAttributes(_)
                | A::ExternalWorkflowExecutionSignaledEventAttributes(_),
            ) => ended += 1,
            Some(A::SignalExternalWorkflowExecutionFailedEventAttributes(_)) => {
                return vec![fail("a signal has failed")];
            }
            _ => {}
        }
    }
    match signals.get(ended / 2) {
        _ if begun > ended => Vec::new(),
        None => vec![api::complete(None)],
        Some((wait, name)) if ended % 2 == 0 => vec![api::start_timer(name, *wait)],
        Some((_, name)) => {
            vec![api::command(wire::SignalExternalWorkflowExecutionCommandAttributes {
                execution: api::execution(&to, ""),
                signal_name: name.clone(),
                ..Default::default()
            })]
        }
    }
}

fn fail(message: &str) -> wire::Command {
    api::command(wire::FailWorkflowExecutionCommandAttributes {
        failure: Some(api::application_failure(message)),
    })
}
