//! A run with its events, and the lengths at which they can be cut for a replay.

use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::{EventType, VersioningBehavior, WorkflowTaskFailedCause};
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{HistoryEvent, WorkflowExecutionStartedEventAttributes};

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

#[derive(Debug)]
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
