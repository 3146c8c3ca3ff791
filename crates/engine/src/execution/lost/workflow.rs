//! The losses in the journal of a workflow.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::{DecodeError, Message as _};
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::history::v1::{
    History, HistoryEvent, WorkflowExecutionStartedEventAttributes,
};
use proto::temporal::api::update::v1::Request;

use crate::machine::Loss;
use crate::values::formats::workflow::Record;
use crate::values::formats::workflow::change::Kind as Change;
use crate::values::time::Timestamp;

#[derive(Debug, Default)]
pub(super) struct WorkflowReader {
    /// The id and the type of each activity that has not ended, by its scheduled event.
    activities: BTreeMap<i64, (String, String)>,
    /// How many events wait for the end of a workflow task. They count when they arrive, and not again when they become history.
    buffered: usize,
    /// While a reset opens the run: the last event that it copies.
    copied_to: Option<i64>,
}

impl WorkflowReader {
    pub(super) fn next_record(&mut self, record: Bytes) -> Result<Vec<Loss>, DecodeError> {
        let Record { history, changes, time, .. } = Record::decode(record)?;
        let events = History::decode(history)?.events;
        // An eager start is a change of the record that schedules the activity.
        for event in &events {
            if let Some(A::ActivityTaskScheduledEventAttributes(it)) = &event.attributes {
                let name = it.activity_type.clone().unwrap_or_default().name;
                self.activities.insert(event.event_id, (it.activity_id.clone(), name));
            }
        }
        let (mut losses, mut flushed) = (Vec::new(), Vec::new());
        for change in changes {
            let position = change.position as usize;
            match change.kind {
                Some(Change::BufferFlushed(_)) => {
                    flushed.push(position..position + std::mem::take(&mut self.buffered));
                }
                // The new run has the reset.
                Some(Change::EndedByReset(_)) => return Ok(Vec::new()),
                Some(change) => losses.extend(self.of_change(change)),
                None => {}
            }
        }
        if let Some(copied_to) = self.copied_to {
            // The reset's own step follows the copies, and has the signals that it applies again.
            let has_ended = events.last().is_some_and(|event| event.event_id > copied_to);
            self.copied_to = (!has_ended).then_some(copied_to);
        } else {
            let is_new = |index: &usize| !flushed.iter().any(|range| range.contains(index));
            for (_, event) in events.into_iter().enumerate().filter(|(index, _)| is_new(index)) {
                losses.extend(self.of_event(event));
            }
        }
        let dated = |loss: Loss| Loss { time: loss.time.or(Some(Timestamp(time))), ..loss };
        Ok(losses.into_iter().map(dated).collect())
    }

    fn of_change(&mut self, change: Change) -> Option<Loss> {
        let changed =
            |this: &Self, activity, how| this.activity(activity, Loss::request("change", ""), how);
        match change {
            Change::Created(created) => {
                let reset = created.reset?;
                self.copied_to = Some(reset.origins.last()?.up_to);
                Some(Loss { time: Some(Timestamp(reset.time)), ..Loss::request("reset", "") })
            }
            Change::Buffered(event) => {
                self.buffered += 1;
                self.of_event(*event)
            }
            Change::BufferedTimerDropped(_) => {
                self.buffered = self.buffered.saturating_sub(1);
                None
            }
            Change::ActivityStarted(it) => {
                let attempt = Loss::work("activity-attempt", "");
                self.activity(it.scheduled_event_id, attempt, &format!("on {}", it.identity))
            }
            Change::ActivityPaused(it) => changed(self, it.scheduled_event_id, "paused"),
            Change::ActivityUnpaused(it) => changed(self, it.scheduled_event_id, "unpaused"),
            Change::ActivityReset(it) => changed(self, it.scheduled_event_id, "reset"),
            Change::ActivityOptionsUpdated(it) => {
                changed(self, it.scheduled_event_id, "has new options")
            }
            _ => None,
        }
    }

    fn of_event(&mut self, event: HistoryEvent) -> Option<Loss> {
        let ended = |how: &str| Loss::work("result", "").saying(how);
        Some(match event.attributes? {
            A::WorkflowExecutionStartedEventAttributes(it) => start(&it),
            A::WorkflowExecutionSignaledEventAttributes(it) => Loss {
                must_repeat: it.external_workflow_execution.is_none(),
                ..Loss::work("signal", it.signal_name).with_payloads(it.input)
            },
            // Without a request, a reset has admitted it.
            A::WorkflowExecutionUpdateAcceptedEventAttributes(it) => update(it.accepted_request?),
            A::WorkflowExecutionCancelRequestedEventAttributes(it) => Loss {
                must_repeat: it.external_workflow_execution.is_none(),
                ..Loss::work("cancel", "").saying(it.cause)
            },
            A::WorkflowExecutionTerminatedEventAttributes(it) => {
                Loss::request("terminate", "").saying(it.reason)
            }
            A::WorkflowExecutionPausedEventAttributes(_) => {
                Loss::request("change", "").saying("paused")
            }
            A::WorkflowExecutionUnpausedEventAttributes(_) => {
                Loss::request("change", "").saying("unpaused")
            }
            A::ActivityTaskCompletedEventAttributes(it) => {
                self.result(it.scheduled_event_id, "completed")?
            }
            A::ActivityTaskFailedEventAttributes(it) => {
                self.result(it.scheduled_event_id, "failed")?
            }
            A::WorkflowExecutionCompletedEventAttributes(_) => ended("completed"),
            A::WorkflowExecutionFailedEventAttributes(_) => ended("failed"),
            A::WorkflowExecutionCanceledEventAttributes(_) => ended("canceled"),
            A::WorkflowExecutionTimedOutEventAttributes(_) => ended("timed out"),
            _ => return None,
        })
    }

    fn result(&mut self, scheduled_event_id: i64, how: &str) -> Option<Loss> {
        let loss = self.activity(scheduled_event_id, Loss::work("activity-result", ""), how);
        self.activities.remove(&scheduled_event_id);
        loss
    }

    fn activity(&self, scheduled_event_id: i64, loss: Loss, what: &str) -> Option<Loss> {
        let (id, name) = self.activities.get(&scheduled_event_id)?;
        Some(Loss { name: name.clone(), ..loss.saying(format!("activity {id} {what}")) })
    }
}

fn start(event: &WorkflowExecutionStartedEventAttributes) -> Loss {
    let is_scheduled = event
        .search_attributes
        .as_ref()
        .is_some_and(|it| it.indexed_fields.contains_key("TemporalScheduledById"));
    let cause = match &event.parent_workflow_execution {
        _ if !event.continued_execution_run_id.is_empty() => "follows an earlier run".to_owned(),
        Some(parent) => format!("child of {}", parent.workflow_id),
        None if is_scheduled => "by a schedule".to_owned(),
        None => String::new(),
    };
    let name = event.workflow_type.clone().unwrap_or_default().name;
    let loss = Loss {
        must_repeat: cause.is_empty(),
        queue: event.task_queue.clone().unwrap_or_default().name,
        ..Loss::work("start", name)
    };
    loss.saying(cause).with_payloads(event.input.clone())
}

fn update(request: Request) -> Loss {
    let (input, id) =
        (request.input.unwrap_or_default(), request.meta.unwrap_or_default().update_id);
    Loss::request("update", input.name).saying(format!("id {id}")).with_payloads(input.args)
}
