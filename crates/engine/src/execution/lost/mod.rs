//! Says in the API's terms what the records and rows mean that only the database of a lost site has.

mod workflow;

use std::fmt::Debug;

use bytes::Bytes;
use prost::{DecodeError, Message};
use proto::temporal::api::enums::v1::ActivityExecutionStatus;

use self::workflow::WorkflowReader;
use crate::events::event_bus::is_sent_event;
pub use crate::jobs::lost::{LostRows, of_set};
use crate::machine::{Kind, Loss, LostInput, Record};
use crate::values::formats::{
    activity, batch, function_run, functions, nexus_operation, schedule, streams,
};
use crate::values::spelling::camel;
use crate::values::time::Timestamp;

/// Reads a journal from its first record on: a record may refer to earlier ones.
#[derive(Debug)]
pub struct LossReader {
    kind: Kind,
    workflow: WorkflowReader,
}

impl LossReader {
    pub fn new(kind: Kind) -> Self {
        Self { kind, workflow: WorkflowReader::default() }
    }

    /// What is lost if the next record is.
    ///
    /// # Errors
    /// The record is damaged.
    pub fn next_record(&mut self, record: Bytes) -> Result<Vec<Loss>, DecodeError> {
        match self.kind {
            Kind::Workflow => self.workflow.next_record(record),
            Kind::Activity => of_changes(record, of_activity),
            Kind::Schedule => of_changes(record, of_schedule),
            Kind::NexusOperation => of_changes(record, of_nexus_operation),
            Kind::BatchOperation => of_changes(record, of_batch),
            Kind::FunctionRun => of_changes(record, of_function_run),
            Kind::Stream => of_changes(record, of_stream),
            Kind::QueueSet | Kind::EventBus => Ok(Vec::new()),
        }
    }
}

/// What is lost with a row of an event bus.
pub fn of_bus_row(key: &[u8], value: &Bytes) -> Option<Loss> {
    let event =
        functions::Event::decode(value.clone()).ok().filter(|_| is_sent_event(key, value))?;
    // A step that has sent an event sends it again.
    let is_of_client = event.depth == 0;
    Some(Loss {
        must_repeat: is_of_client,
        time: Some(Timestamp(event.time)),
        id: event.id,
        detail: if event.own_id.is_empty() {
            String::new()
        } else {
            format!("id {}", event.own_id)
        },
        input: Some(LostInput::Json(String::from_utf8_lossy(&event.json).into_owned())),
        ..Loss::work("event", event.name)
    })
}

fn of_changes<C: Message + Default + Debug>(
    record: Bytes,
    read: fn(C) -> Option<Loss>,
) -> Result<Vec<Loss>, DecodeError> {
    let Record { changes, time, .. } = Record::<C>::decode(record)?;
    let losses = changes.into_iter().filter_map(read);
    Ok(losses.map(|loss| Loss { time: Some(Timestamp(time)), ..loss }).collect())
}

fn of_activity(change: activity::Change) -> Option<Loss> {
    use activity::change::Kind as Change;
    Some(match change.kind? {
        Change::Created(created) => {
            let request = created.request;
            let name = request.activity_type.unwrap_or_default().name;
            let queue = request.task_queue.unwrap_or_default().name;
            Loss { queue, ..Loss::request("activity-start", name) }.with_payloads(request.input)
        }
        Change::Started(started) => {
            Loss::work("activity-attempt", "").saying(format!("on {}", started.identity))
        }
        Change::Closed(closed) if closed.status() == ActivityExecutionStatus::Terminated => {
            Loss::request("terminate", "")
        }
        Change::Closed(closed) => Loss::work("activity-result", "")
            .saying(camel(closed.status().as_str_name(), "ACTIVITY_EXECUTION_STATUS_")),
        Change::CancelRequested(request) => Loss::request("cancel", "").saying(request.reason),
        Change::Paused(_) => Loss::request("change", "").saying("paused"),
        Change::Unpaused(_) => Loss::request("change", "").saying("unpaused"),
        Change::Reset(_) => Loss::request("change", "").saying("reset"),
        Change::OptionsUpdated(_) => Loss::request("change", "").saying("new options"),
        _ => return None,
    })
}

fn of_schedule(change: schedule::Change) -> Option<Loss> {
    use schedule::change::Kind as Change;
    let changed = |how: &str| Loss::request("schedule", "").saying(how);
    Some(match change.kind? {
        Change::Created(created) if created.core.is_some() => {
            changed("its journal has begun again, so earlier changes may be lost, too")
        }
        Change::Created(_) => changed("created"),
        Change::Updated(_) => changed("updated"),
        Change::Paused(it) => changed(if it.paused { "paused" } else { "unpaused" }),
        Change::Ended(true) => changed("deleted"),
        Change::Buffered(start) if start.manual => changed("triggered or backfilled"),
        Change::Started(started) => {
            Loss::work("schedule-action", "").saying(format!("started {}", started.workflow_id))
        }
        _ => return None,
    })
}

fn of_nexus_operation(change: nexus_operation::Change) -> Option<Loss> {
    use nexus_operation::change::Kind as Change;
    match change.kind? {
        Change::Created(_) => Some(Loss::request("nexus-operation", "")),
        Change::CancelRequested(it) => Some(Loss::request("cancel", "").saying(it.reason)),
        _ => None,
    }
}

fn of_batch(change: batch::Change) -> Option<Loss> {
    matches!(change.kind?, batch::change::Kind::Created(_)).then(|| Loss::request("batch", ""))
}

fn of_stream(change: streams::Change) -> Option<Loss> {
    use streams::change::Kind as Change;
    match change.kind? {
        Change::Created(created) => Some(Loss::work("stream", created.address.name)),
        Change::Appended(appended) if !appended.messages.is_empty() => {
            Some(Loss::work("stream-append", ""))
        }
        _ => None,
    }
}

fn of_function_run(change: function_run::Change) -> Option<Loss> {
    use function_run::change::Kind as Change;
    Some(match change.kind? {
        Change::Created(created) => {
            let start = created.start;
            let cause = match start.events.first() {
                Some(event) if start.rerun_of.is_empty() => format!("for event {}", event.id),
                _ => format!("rerun of {}", start.rerun_of),
            };
            let run = Loss::work("function-run", start.function_id).saying(cause);
            Loss { must_repeat: !start.rerun_of.is_empty(), ..run }
        }
        Change::StepBegun(step) if !step.is_kept => Loss::work("function-step", step.name),
        Change::Closed(closed) => Loss::work("function-result", "")
            .saying(camel(closed.status().as_str_name(), "FUNCTION_RUN_STATUS_")),
        _ => return None,
    })
}
