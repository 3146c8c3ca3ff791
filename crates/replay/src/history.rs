//! A run with its events, and the lengths at which they can be cut for a replay.

use std::collections::BTreeSet;

use proto::temporal::api::common::v1::{Payloads, WorkflowExecution};
use proto::temporal::api::enums::v1::{EventType, VersioningBehavior, WorkflowTaskFailedCause};
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{
    ActivityTaskScheduledEventAttributes, HistoryEvent, WorkflowExecutionSignaledEventAttributes,
    WorkflowExecutionStartedEventAttributes,
};

use crate::step::{Step, command_of};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Malformed {
    #[error("it does not begin with the start of a workflow")]
    NoStart,
    #[error("it lacks event {0}")]
    Gap(i64),
    #[error("event {0} lacks the attributes of its type")]
    Attributes(i64),
}

#[derive(Debug, Clone)]
pub(crate) struct Run {
    pub(crate) execution: WorkflowExecution,
    pub(crate) workflow_type: String,
    pub(crate) task_queue: String,
    /// Their ids count from 1, so a length is also the id of the last event.
    pub(crate) events: Vec<HistoryEvent>,
}

impl Run {
    /// Without `execution`, the ids come from the events.
    pub(crate) fn new(
        execution: Option<WorkflowExecution>,
        events: Vec<HistoryEvent>,
    ) -> Result<Self, Malformed> {
        let first = events.first().and_then(|event| event.attributes.as_ref());
        let Some(Attributes::WorkflowExecutionStartedEventAttributes(start)) = first else {
            return Err(Malformed::NoStart);
        };
        if let Some((id, _)) = (1..).zip(&events).find(|(id, event)| event.event_id != *id) {
            return Err(Malformed::Gap(id));
        }
        if let Some(event) = events.iter().find(|event| !is_whole(event)) {
            return Err(Malformed::Attributes(event.event_id));
        }
        Ok(Self {
            execution: execution.unwrap_or_else(|| execution_in(start, &events)),
            workflow_type: start.workflow_type.clone().unwrap_or_default().name,
            task_queue: start.task_queue.clone().unwrap_or_default().name,
            events,
        })
    }

    /// For each completed workflow task, the length of the history with that task's commands.
    pub(crate) fn task_ends(&self) -> Vec<usize> {
        let mut ends = Vec::new();
        for (length, event) in (1..).zip(&self.events) {
            if event.event_type() == EventType::WorkflowTaskCompleted {
                ends.push(length);
            } else if let (Some(end), Some(_)) = (ends.last_mut(), command_of(event)) {
                *end = length;
            }
        }
        ends
    }

    /// How many events the code has seen or caused. The others are *pending*.
    pub(crate) fn recorded(&self) -> usize {
        self.task_ends().pop().unwrap_or(0)
    }

    /// The step by which the run's own code has closed it.
    pub(crate) fn close(&self) -> Option<Step> {
        self.events.last().and_then(Step::of_event).filter(Step::is_close)
    }

    pub(crate) fn is_closed(&self) -> bool {
        use EventType::{WorkflowExecutionTerminated, WorkflowExecutionTimedOut};
        let last = self.events.last().map(HistoryEvent::event_type);
        self.close().is_some()
            || matches!(last, Some(WorkflowExecutionTerminated | WorkflowExecutionTimedOut))
    }

    /// Makes a closed run what it was before its last workflow task, or before it was ended from outside.
    pub(crate) fn reopen(&mut self) {
        let mut ends = self.task_ends();
        if self.close().is_some() {
            ends.pop();
        }
        self.events.truncate(ends.pop().unwrap_or(1));
    }

    /// The length of the history with its pending events, if any of them concerns the code.
    pub(crate) fn with_pending(&self) -> Option<usize> {
        let recorded = self.recorded();
        if self.is_closed() || !self.events[recorded..].iter().any(concerns_code) {
            return None;
        }
        // A task that a real worker has now is left out.
        let last = self.events.iter().rposition(is_of_task);
        let started =
            last.filter(|at| self.events[*at].event_type() == EventType::WorkflowTaskStarted);
        Some(started.unwrap_or(self.events.len()))
    }

    /// Whether the worker has asked for a further task at this length, because it had more to do.
    pub(crate) fn is_busy_at(&self, length: usize) -> bool {
        let next = self.events.get(length).map(HistoryEvent::event_type);
        next == Some(EventType::WorkflowTaskScheduled)
    }

    /// Whether its workflow task fails with the code that is deployed.
    pub(crate) fn is_stuck(&self) -> bool {
        use WorkflowTaskFailedCause::{
            NonDeterministicError, Unspecified, WorkflowWorkerUnhandledFailure,
        };
        self.events[self.recorded()..].iter().any(|event| match &event.attributes {
            Some(Attributes::WorkflowTaskFailedEventAttributes(it)) => {
                matches!(
                    it.cause(),
                    NonDeterministicError | WorkflowWorkerUnhandledFailure | Unspecified
                )
            }
            _ => false,
        })
    }

    pub(crate) fn signals(
        &self,
    ) -> impl Iterator<Item = &WorkflowExecutionSignaledEventAttributes> {
        self.events.iter().filter_map(|event| match event.attributes.as_ref()? {
            Attributes::WorkflowExecutionSignaledEventAttributes(it) => Some(it),
            _ => None,
        })
    }

    /// The ids of the events that have begun an activity, a timer, a child or a Nexus operation which has not ended.
    pub(crate) fn open_commands(&self) -> BTreeSet<i64> {
        let mut open = BTreeSet::new();
        for event in &self.events {
            if let Some(id) = ended_command(event) {
                open.remove(&id);
            } else if begins_wait(event) {
                open.insert(event.event_id);
            }
        }
        open
    }

    pub(crate) fn pending_activities(&self) -> Vec<&ActivityTaskScheduledEventAttributes> {
        let mut open = self.open_commands();
        // The server does not retry an activity that the code has canceled.
        for event in &self.events {
            if let Some(Attributes::ActivityTaskCancelRequestedEventAttributes(it)) =
                &event.attributes
            {
                open.remove(&it.scheduled_event_id);
            }
        }
        let events = self.events.iter().filter(|event| open.contains(&event.event_id));
        let activities = events.filter_map(|event| match event.attributes.as_ref()? {
            Attributes::ActivityTaskScheduledEventAttributes(it) => Some(it),
            _ => None,
        });
        activities.collect()
    }

    /// The run with only its first events.
    pub(crate) fn cut(&self, length: usize) -> Self {
        self.with_events(self.events[..length].to_vec())
    }

    /// The run with further events, at the time of its last one.
    pub(crate) fn extended(&self, added: Vec<Attributes>) -> Self {
        let mut events = self.events.clone();
        for attributes in added {
            events.push(event_after(events.last(), attributes));
        }
        self.with_events(events)
    }

    /// The run with another input in each signal of this name.
    pub(crate) fn with_signal_input(&self, name: &str, input: Option<&Payloads>) -> Self {
        let mut run = self.clone();
        for event in &mut run.events {
            if let Some(Attributes::WorkflowExecutionSignaledEventAttributes(it)) =
                &mut event.attributes
                && it.signal_name == name
            {
                it.input = input.cloned();
            }
        }
        run
    }

    pub(crate) fn with_events(&self, events: Vec<HistoryEvent>) -> Self {
        Self {
            execution: self.execution.clone(),
            workflow_type: self.workflow_type.clone(),
            task_queue: self.task_queue.clone(),
            events,
        }
    }

    /// The version to which its last worker has pinned it, as `deployment:build`. `None` if an operator may have moved it.
    pub(crate) fn pinned_version(&self) -> Option<String> {
        let mut last = None;
        for attributes in self.events.iter().filter_map(|event| event.attributes.as_ref()) {
            match attributes {
                Attributes::WorkflowTaskCompletedEventAttributes(it) => last = Some(it),
                Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(it)
                    if it.versioning_override.is_some() =>
                {
                    return None;
                }
                _ => {}
            }
        }
        let last = last.filter(|it| it.versioning_behavior() == VersioningBehavior::Pinned)?;
        let version = last.deployment_version.as_ref()?;
        Some(format!("{}:{}", version.deployment_name, version.build_id))
    }
}

/// A made-up event. The clock of the code stands still, so that no condition on it comes true.
pub(crate) fn event_after(last: Option<&HistoryEvent>, attributes: Attributes) -> HistoryEvent {
    HistoryEvent {
        event_id: last.map_or(0, |event| event.event_id) + 1,
        event_time: last.and_then(|event| event.event_time),
        event_type: attributes.kind().into(),
        attributes: Some(attributes),
        ..Default::default()
    }
}

fn begins_wait(event: &HistoryEvent) -> bool {
    matches!(
        event.event_type(),
        EventType::ActivityTaskScheduled
            | EventType::TimerStarted
            | EventType::StartChildWorkflowExecutionInitiated
            | EventType::NexusOperationScheduled
    )
}

/// The id of the event whose wait this one ends.
fn ended_command(event: &HistoryEvent) -> Option<i64> {
    use EventType as Event;
    let attributes = event.attributes.as_ref()?;
    match event.event_type() {
        Event::TimerFired | Event::TimerCanceled => attributes.started_event_id(),
        Event::ActivityTaskCompleted
        | Event::ActivityTaskFailed
        | Event::ActivityTaskTimedOut
        | Event::ActivityTaskCanceled
        | Event::NexusOperationCompleted
        | Event::NexusOperationFailed
        | Event::NexusOperationTimedOut
        | Event::NexusOperationCanceled => attributes.scheduled_event_id(),
        Event::StartChildWorkflowExecutionFailed
        | Event::ChildWorkflowExecutionCompleted
        | Event::ChildWorkflowExecutionFailed
        | Event::ChildWorkflowExecutionCanceled
        | Event::ChildWorkflowExecutionTimedOut
        | Event::ChildWorkflowExecutionTerminated => attributes.initiated_event_id(),
        _ => None,
    }
}

fn is_whole(event: &HistoryEvent) -> bool {
    event.worker_may_ignore
        || event.attributes.as_ref().is_some_and(|it| it.kind() == event.event_type())
}

fn execution_in(
    start: &WorkflowExecutionStartedEventAttributes,
    events: &[HistoryEvent],
) -> WorkflowExecution {
    let after_reset = events.iter().rev().find_map(|event| match &event.attributes {
        Some(Attributes::WorkflowTaskFailedEventAttributes(it)) if !it.new_run_id.is_empty() => {
            Some(&it.new_run_id)
        }
        _ => None,
    });
    WorkflowExecution {
        workflow_id: start.workflow_id.clone(),
        run_id: after_reset.unwrap_or(&start.original_execution_run_id).clone(),
    }
}

pub(crate) fn is_of_task(event: &HistoryEvent) -> bool {
    matches!(
        event.event_type(),
        EventType::WorkflowTaskScheduled
            | EventType::WorkflowTaskStarted
            | EventType::WorkflowTaskCompleted
            | EventType::WorkflowTaskFailed
            | EventType::WorkflowTaskTimedOut
    )
}

/// Whether workflow code has caused an event, or can react to it.
pub(crate) fn concerns_code(event: &HistoryEvent) -> bool {
    let is_silent = matches!(
        event.event_type(),
        EventType::ActivityTaskStarted
            | EventType::WorkflowExecutionOptionsUpdated
            | EventType::WorkflowExecutionPaused
            | EventType::WorkflowExecutionUnpaused
    );
    !is_silent && !is_of_task(event)
}
