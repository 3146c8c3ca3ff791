//! Decides the commands and messages of the features' workflows from the whole history and the messages of a task,
//! without I/O.

use std::collections::BTreeMap;

use client::{payload, update};
use proto::temporal::api::command::v1::{Command, ScheduleNexusOperationCommandAttributes};
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::protocol::v1::Message;
use proto::temporal::api::update::v1::{Outcome, outcome};

use super::END;
use super::entity_types::{self, ENTITY, SENDER};
use crate::api;
use crate::workflows::decide::Decision;

/// A workflow type that returns its input.
pub const ECHO: &str = "Echo";
/// A workflow type that waits for the signal [`END`].
pub(super) const SLEEPER: &str = "Sleeper";
/// A workflow type that numbers the updates that it accepts, until it gets the signal [`END`].
pub(super) const TALLY: &str = "Tally";
/// A workflow type that calls a Nexus operation, which returns its input.
pub(super) const CALLER: &str = "Caller";
/// The endpoint of this operation.
pub(super) const ENDPOINT: &str = "workload";

/// The duration of updates with an odd number.
const UPDATE_MILLIS: u64 = 20;

/// `None` for a workflow type of no feature.
pub(in crate::workflows) fn decide(
    kind: &str,
    events: &[HistoryEvent],
    messages: &[Message],
) -> Option<Decision> {
    Some(match kind {
        ECHO => commands(vec![api::complete(input(events))]),
        SLEEPER => commands(Vec::from_iter(is_ended(events).then(|| api::complete(None)))),
        CALLER => commands(call(events)),
        TALLY => tally(events, messages),
        ENTITY => entity_types::entity(input(events), events, messages),
        SENDER => commands(entity_types::sender(input(events).as_ref(), events)),
        _ => return None,
    })
}

fn commands(commands: Vec<Command>) -> Decision {
    Decision { commands, ..Decision::default() }
}

fn input(events: &[HistoryEvent]) -> Option<Payloads> {
    match events.first()?.attributes.as_ref()? {
        A::WorkflowExecutionStartedEventAttributes(a) => a.input.clone(),
        _ => None,
    }
}

fn is_ended(events: &[HistoryEvent]) -> bool {
    events.iter().any(|event| {
        matches!(&event.attributes,
            Some(A::WorkflowExecutionSignaledEventAttributes(a)) if a.signal_name == END)
    })
}

/// Schedules one operation, then completes with its result.
fn call(events: &[HistoryEvent]) -> Vec<Command> {
    let mut is_called = false;
    for event in events {
        match &event.attributes {
            Some(A::NexusOperationScheduledEventAttributes(_)) => is_called = true,
            Some(A::NexusOperationCompletedEventAttributes(a)) => {
                let payloads = a.result.clone().into_iter().collect();
                return vec![api::complete(Some(Payloads { payloads }))];
            }
            _ => {}
        }
    }
    if is_called {
        return Vec::new();
    }
    let input: Option<Payload> = input(events).and_then(|mut input| input.payloads.pop());
    let id = payload::to_json::<String>(
        Some(Payloads { payloads: input.clone().into_iter().collect() }).as_ref(),
    );
    let is_odd = id.is_some_and(|id| id.ends_with(['1', '3', '5', '7', '9']));
    vec![api::command(ScheduleNexusOperationCommandAttributes {
        endpoint: ENDPOINT.to_owned(),
        service: String::from("echo"),
        operation: String::from(if is_odd { "later" } else { "now" }),
        input,
        ..Default::default()
    })]
}

/// Accepts each update at once. Updates with even numbers complete at the same time, the others when a timer has fired.
fn tally(events: &[HistoryEvent], messages: &[Message]) -> Decision {
    let mut decision = Decision::default();
    let mut numbers: BTreeMap<String, usize> = BTreeMap::new();
    let mut pending: BTreeMap<String, bool> = BTreeMap::new();
    for event in events {
        match &event.attributes {
            Some(A::WorkflowExecutionUpdateAcceptedEventAttributes(a)) => {
                numbers.insert(a.protocol_instance_id.clone(), numbers.len());
                pending.insert(a.protocol_instance_id.clone(), false);
            }
            Some(A::WorkflowExecutionUpdateCompletedEventAttributes(a)) => {
                pending.remove(&a.meta.clone().unwrap_or_default().update_id);
            }
            Some(A::TimerFiredEventAttributes(a)) => {
                pending.insert(a.timer_id.clone(), true);
            }
            _ => {}
        }
    }
    for (id, _) in pending.iter().filter(|(_, fired)| **fired) {
        let number = numbers.get(id).copied().unwrap_or_default();
        decision.add(complete(id, number));
    }
    let first = numbers.len();
    for (number, request) in (first..).zip(messages) {
        let id = &request.protocol_instance_id;
        if numbers.contains_key(id) {
            decision.problems.push(format!("update {id} comes again after it was accepted"));
            continue;
        }
        decision.add(update::accept(request));
        if number % 2 == 0 {
            decision.add(complete(id, number));
        } else {
            decision.commands.push(api::start_timer(id, UPDATE_MILLIS));
        }
    }
    if messages.is_empty() && pending.is_empty() && is_ended(events) {
        decision.commands.push(api::complete(None));
    }
    decision
}

fn complete(id: &str, number: usize) -> Message {
    update::complete(id, payload::of_json(&format!("{id}#{number}")))
}

/// The text in a successful outcome.
pub(super) fn result_of(outcome: &Outcome) -> Option<String> {
    match &outcome.value {
        Some(outcome::Value::Success(payloads)) => payload::to_json(Some(payloads)),
        _ => None,
    }
}
