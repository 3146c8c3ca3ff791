//! The progress of a run: a fold of its history.

use std::collections::{BTreeMap, BTreeSet};

use client::payload;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;

use super::plan::Plan;

/// The name of the signals that plans wait for.
pub(super) const NUMBER: &str = "number";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Progress {
    /// The run's input.
    pub(super) plan: Option<Plan>,
    /// The number of this attempt of the workflow.
    pub(super) attempt: i32,
    /// The parent's workflow id.
    pub(super) parent: Option<String>,
    /// Activities by id, and whether they have ended.
    pub(super) activities: BTreeMap<String, bool>,
    /// Timers by id, and whether they have fired.
    pub(super) timers: BTreeMap<String, bool>,
    /// The numbers of the received signals.
    pub(super) received: BTreeSet<u64>,
    /// The names of all signals and the ids of all updates, in order.
    pub(super) messages: Vec<String>,
    /// The workflow ids of the children that have started, and were sent no signal yet.
    pub(super) unsignaled: BTreeSet<String>,
    /// Children by workflow id, and their results if they have ended.
    pub(super) children: BTreeMap<String, Option<String>>,
    /// Signals to the parent by their initiated event, and whether they have arrived.
    pub(super) signals_to_parent: BTreeMap<i64, bool>,
    /// Events that no plan expects.
    pub(super) problems: Vec<String>,
    /// Activity ids by scheduled event.
    pub(super) scheduled: BTreeMap<i64, String>,
}

impl Progress {
    pub(super) fn of(events: &[HistoryEvent]) -> Self {
        let mut progress = Self::default();
        for event in events {
            if let Some(attributes) = &event.attributes {
                progress.apply(event.event_id, attributes);
            }
        }
        progress
    }

    fn apply(&mut self, event_id: i64, attributes: &A) {
        match attributes {
            A::WorkflowExecutionStartedEventAttributes(a) => {
                self.plan = payload::to_json(a.input.as_ref());
                self.attempt = a.attempt;
                self.parent = a.parent_workflow_execution.as_ref().map(|p| p.workflow_id.clone());
            }
            A::ActivityTaskScheduledEventAttributes(a) => {
                self.scheduled.insert(event_id, a.activity_id.clone());
                self.activities.insert(a.activity_id.clone(), false);
            }
            A::ActivityTaskCompletedEventAttributes(a) => self.ended(a.scheduled_event_id),
            A::ActivityTaskTimedOutEventAttributes(a) => self.ended(a.scheduled_event_id),
            A::ActivityTaskFailedEventAttributes(_) => {
                self.problems.push(String::from("an activity failed and is not retried"));
            }
            A::TimerStartedEventAttributes(a) => {
                self.timers.insert(a.timer_id.clone(), false);
            }
            A::TimerFiredEventAttributes(a) => {
                self.timers.insert(a.timer_id.clone(), true);
            }
            A::WorkflowExecutionSignaledEventAttributes(a) => {
                self.messages.push(a.signal_name.clone());
                if a.signal_name == NUMBER {
                    self.received.extend(payload::to_json::<u64>(a.input.as_ref()));
                }
            }
            A::WorkflowExecutionUpdateAcceptedEventAttributes(a) => {
                self.messages.push(a.protocol_instance_id.clone());
            }
            _ => self.apply_to_family(event_id, attributes),
        }
    }

    /// Folds an event about a child or the parent.
    fn apply_to_family(&mut self, event_id: i64, attributes: &A) {
        match attributes {
            A::ChildWorkflowExecutionStartedEventAttributes(a) => {
                self.unsignaled
                    .insert(a.workflow_execution.clone().unwrap_or_default().workflow_id);
            }
            A::StartChildWorkflowExecutionInitiatedEventAttributes(a) => {
                self.children.insert(a.workflow_id.clone(), None);
            }
            A::StartChildWorkflowExecutionFailedEventAttributes(a) => {
                self.problems.push(format!("child {} was not started", a.workflow_id));
            }
            A::ChildWorkflowExecutionCompletedEventAttributes(a) => {
                let id = a.workflow_execution.clone().unwrap_or_default().workflow_id;
                let result = payload::to_json(a.result.as_ref()).unwrap_or_default();
                self.children.insert(id, Some(result));
            }
            A::ChildWorkflowExecutionFailedEventAttributes(_)
            | A::ChildWorkflowExecutionTerminatedEventAttributes(_)
            | A::ChildWorkflowExecutionTimedOutEventAttributes(_)
            | A::ChildWorkflowExecutionCanceledEventAttributes(_) => {
                self.problems.push(String::from("a child did not complete"));
            }
            A::SignalExternalWorkflowExecutionInitiatedEventAttributes(a)
                if a.signal_name != NUMBER =>
            {
                self.unsignaled
                    .remove(&a.workflow_execution.clone().unwrap_or_default().workflow_id);
            }
            A::SignalExternalWorkflowExecutionInitiatedEventAttributes(_) => {
                self.signals_to_parent.insert(event_id, false);
            }
            A::ExternalWorkflowExecutionSignaledEventAttributes(a) => {
                self.signals_to_parent.entry(a.initiated_event_id).and_modify(|it| *it = true);
            }
            A::SignalExternalWorkflowExecutionFailedEventAttributes(_) => {
                self.problems.push(String::from("a signal to the parent or a child failed"));
            }
            _ => {}
        }
    }

    fn ended(&mut self, scheduled_event_id: i64) {
        if let Some(id) = self.scheduled.get(&scheduled_event_id) {
            self.activities.insert(id.clone(), true);
        }
    }
}
