//! Made-up events that move a run on.

use proto::temporal::api::common::v1::{ActivityType, Payloads};
use proto::temporal::api::enums::v1::{CommandType, EventType};
use proto::temporal::api::history::v1 as event;
use proto::temporal::api::history::v1::history_event::Attributes;

use crate::history::Run;
use crate::probe::Form;
use crate::step::{Step, command_of};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stimulus {
    /// The end of the activity, timer or child with this number among the run's commands. It has no value, which each SDK accepts.
    End(usize),
    Signal(String),
}

impl Stimulus {
    /// All that the run waits for, or has a handler for.
    pub(super) fn all(run: &Run, signals: &[String]) -> Vec<Self> {
        let open = run.open_commands();
        let commands = run.events.iter().filter(|event| command_of(event).is_some()).enumerate();
        let ends = commands.filter(|(_, event)| open.contains(&event.event_id));
        let signals = signals.iter().cloned().map(Self::Signal);
        ends.map(|(number, _)| Self::End(number)).chain(signals).collect()
    }

    /// The run after it, in each form that is worth a try. A signal has `input`, or none.
    pub(super) fn apply(&self, run: &Run, input: Option<&Payloads>) -> Vec<Run> {
        match self {
            Self::End(number) => Vec::from_iter(end(run, *number).map(|it| run.extended(it))),
            Self::Signal(name) => {
                let signal = |input| event::WorkflowExecutionSignaledEventAttributes {
                    signal_name: name.clone(),
                    input,
                    ..Default::default()
                };
                let inputs = input.cloned().map(Some).into_iter().chain([None]);
                inputs.map(|input| run.extended(vec![signal(input).into()])).collect()
            }
        }
    }
}

fn end(run: &Run, number: usize) -> Option<Vec<Attributes>> {
    let command = run.events.iter().filter(|event| command_of(event).is_some()).nth(number)?;
    let id = command.event_id;
    match command.attributes.as_ref()? {
        Attributes::TimerStartedEventAttributes(it) => {
            let timer_id = it.timer_id.clone();
            Some(vec![event::TimerFiredEventAttributes { timer_id, started_event_id: id }.into()])
        }
        Attributes::ActivityTaskScheduledEventAttributes(_) => {
            let started = event::ActivityTaskStartedEventAttributes {
                scheduled_event_id: id,
                ..Default::default()
            };
            let completed = event::ActivityTaskCompletedEventAttributes {
                scheduled_event_id: id,
                started_event_id: run.events.last()?.event_id + 1,
                ..Default::default()
            };
            Some(vec![started.into(), completed.into()])
        }
        _ => Some(vec![end_of_child(run, id)?]),
    }
}

fn end_of_child(run: &Run, initiated_event_id: i64) -> Option<Attributes> {
    run.events.iter().find_map(|started| match &started.attributes {
        Some(Attributes::ChildWorkflowExecutionStartedEventAttributes(it))
            if it.initiated_event_id == initiated_event_id =>
        {
            Some(Attributes::from(event::ChildWorkflowExecutionCompletedEventAttributes {
                workflow_execution: it.workflow_execution.clone(),
                workflow_type: it.workflow_type.clone(),
                initiated_event_id,
                started_event_id: started.event_id,
                ..Default::default()
            }))
        }
        _ => None,
    })
}

/// The event of a new activity or timer. Without an `id`, it has the one that the core or Go would choose. With a wrong one, the next probe fails.
pub(super) fn event_of(
    run: &Run,
    step: Step,
    id: Option<String>,
    form: Form,
) -> Option<Attributes> {
    let timers = run.events.iter().filter(|event| event.event_type() == EventType::TimerStarted);
    let before = if form == Form::CoreSentinel { timers.count() } else { run.events.len() };
    let id = id.unwrap_or_else(|| (before + 1).to_string());
    match step.kind {
        CommandType::StartTimer => {
            Some(event::TimerStartedEventAttributes { timer_id: id, ..Default::default() }.into())
        }
        CommandType::ScheduleActivityTask => {
            Some(Attributes::from(event::ActivityTaskScheduledEventAttributes {
                activity_id: id,
                activity_type: Some(ActivityType { name: step.name }),
                ..Default::default()
            }))
        }
        _ => None,
    }
}
