//! Pending things in a snapshot: one message each.

use std::sync::Arc;

use bytes::Bytes;
use proto::temporal::api::history::v1::{
    ActivityTaskScheduledEventAttributes, StartChildWorkflowExecutionInitiatedEventAttributes,
};
use uuid::Uuid;

use crate::routing::matching::WorkerId;
use crate::values::downtime::Downtime;
use crate::values::formats::workflow::outbox_message::Kind as OutboxKind;
use crate::values::formats::workflow::{
    ActivityEntry, ChildEntry, OutboxMessage, PauseFields, StartedChildFields, StartedFields,
    TimeoutFields, WorkflowTaskFields,
};
use crate::values::time::Timestamp;
use crate::workflows::workflow::state::activity::{Activity, AttemptStarted, Pause, Timeouts};
use crate::workflows::workflow::state::child::Child;
use crate::workflows::workflow::state::outbox::{OutboxEntry, StartedChild};
use crate::workflows::workflow::state::workflow_task::PendingWorkflowTask;

/// Spans of time as nanoseconds.
pub(super) mod span {
    use std::time::Duration;

    /// Saturates at 292 years.
    pub(in crate::workflows::workflow::snapshot) fn to_nanos(span: Duration) -> i64 {
        i64::try_from(span.as_nanos()).unwrap_or(i64::MAX)
    }

    /// No stored span is negative.
    pub(in crate::workflows::workflow::snapshot) fn from_nanos(nanos: i64) -> Duration {
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(0))
    }
}

impl WorkflowTaskFields {
    pub(super) fn of(task: &PendingWorkflowTask) -> Self {
        Self {
            scheduled_event_id: task.scheduled_event_id,
            attempt: task.attempt,
            scheduled_time: task.scheduled_time.0,
            original_scheduled_time: task.original_scheduled_time.0,
            timeout: span::to_nanos(task.timeout),
            failed_with: task.failed_with.to_bits(),
        }
    }

    pub(super) fn into_task(self) -> PendingWorkflowTask {
        PendingWorkflowTask {
            scheduled_event_id: self.scheduled_event_id,
            attempt: self.attempt,
            scheduled_time: Timestamp(self.scheduled_time),
            original_scheduled_time: Timestamp(self.original_scheduled_time),
            timeout: span::from_nanos(self.timeout),
            failed_with: WorkerId::from_bits(self.failed_with),
            sticky_offered: None,
            started: None,
            speculative: false,
        }
    }
}

impl PauseFields {
    pub(super) fn of(pause: &Pause) -> Self {
        Self {
            time: pause.time.0,
            identity: pause.identity.to_string(),
            reason: pause.reason.to_string(),
            request_id: pause.request_id.to_string(),
        }
    }

    pub(super) fn into_pause(self) -> Pause {
        Pause {
            time: Timestamp(self.time),
            identity: self.identity.into(),
            reason: self.reason.into(),
            request_id: self.request_id.into(),
        }
    }
}

impl ActivityEntry {
    pub(super) fn of((id, activity): (&i64, &Activity)) -> Self {
        Self {
            scheduled_event_id: *id,
            scheduled: Some(ActivityTaskScheduledEventAttributes::clone(&activity.scheduled)),
            first_scheduled_time: activity.first_scheduled_time.0,
            timeouts: Some(TimeoutFields {
                schedule_to_close: span::to_nanos(activity.timeouts.schedule_to_close),
                schedule_to_start: span::to_nanos(activity.timeouts.schedule_to_start),
                start_to_close: span::to_nanos(activity.timeouts.start_to_close),
                heartbeat: span::to_nanos(activity.timeouts.heartbeat),
            }),
            attempt: activity.attempt,
            scheduled_time: activity.scheduled_time.0,
            started: activity.started.as_ref().map(|started| StartedFields {
                time: started.time.0,
                identity: started.identity.to_string(),
                request_id: started.request_id.to_string(),
                control_queue: started.control_queue.to_string(),
            }),
            heartbeat_time: activity.heartbeat_time.map(|at| at.0),
            heartbeat_details: activity.heartbeat_details.as_deref().cloned(),
            last_failure: activity.last_failure.as_deref().cloned(),
            last_identity: activity.last_identity.to_string(),
            last_ended_time: activity.last_ended_time.map(|at| at.0),
            cancel_requested_event_id: activity.cancel_requested_event_id,
            closing: activity.closing,
            pause: activity.pause.as_deref().map(PauseFields::of),
            held: activity.held,
            reset: activity.reset,
            reset_heartbeat: activity.reset_heartbeat,
            stamp: activity.stamp,
            original_options: activity.original_options.as_deref().cloned(),
        }
    }

    pub(super) fn into_activity(self) -> Option<(i64, Activity)> {
        let timeouts = self.timeouts?;
        let activity = Activity {
            scheduled: Arc::new(self.scheduled?),
            first_scheduled_time: Timestamp(self.first_scheduled_time),
            timeouts: Timeouts {
                schedule_to_close: span::from_nanos(timeouts.schedule_to_close),
                schedule_to_start: span::from_nanos(timeouts.schedule_to_start),
                start_to_close: span::from_nanos(timeouts.start_to_close),
                heartbeat: span::from_nanos(timeouts.heartbeat),
            },
            attempt: self.attempt,
            scheduled_time: Timestamp(self.scheduled_time),
            started: self.started.map(|started| AttemptStarted {
                time: Timestamp(started.time),
                identity: started.identity.into(),
                request_id: started.request_id.into(),
                control_queue: started.control_queue.into(),
            }),
            heartbeat_time: self.heartbeat_time.map(Timestamp),
            heartbeat_details: self.heartbeat_details.map(Arc::new),
            last_failure: self.last_failure.map(Arc::new),
            last_identity: self.last_identity.into(),
            last_ended_time: self.last_ended_time.map(Timestamp),
            cancel_requested_event_id: self.cancel_requested_event_id,
            closing: self.closing,
            pause: self.pause.map(|pause| Arc::new(pause.into_pause())),
            held: self.held,
            reset: self.reset,
            reset_heartbeat: self.reset_heartbeat,
            stamp: self.stamp,
            original_options: self.original_options.map(Arc::new),
            offered: false,
            downtime: Downtime::NONE,
        };
        Some((self.scheduled_event_id, activity))
    }
}

impl ChildEntry {
    pub(super) fn of((id, child): (&i64, &Child)) -> Self {
        Self {
            initiated_event_id: *id,
            initiated: Some(StartChildWorkflowExecutionInitiatedEventAttributes::clone(
                &child.initiated,
            )),
            request_id: child.request_id.to_string(),
            run_id: child.started.map_or(Bytes::new(), |(run_id, _)| wire_id(run_id)),
            started_event_id: child.started.map_or(0, |(_, event_id)| event_id),
            closing: child.closing,
            user_metadata: child.user_metadata.as_deref().cloned(),
        }
    }

    pub(super) fn into_child(self) -> Option<(i64, Child)> {
        let started = match self.run_id.len() {
            0 => None,
            _ => Some((Uuid::from_slice(&self.run_id).ok()?, self.started_event_id)),
        };
        let child = Child {
            initiated: Arc::new(self.initiated?),
            request_id: self.request_id.into(),
            user_metadata: self.user_metadata.map(Arc::new),
            started,
            closing: self.closing,
        };
        Some((self.initiated_event_id, child))
    }
}

impl StartedChildFields {
    fn of(child: &StartedChild) -> Self {
        Self {
            initiated_event_id: child.initiated_event_id,
            workflow_id: child.workflow_id.to_string(),
            run_id: wire_id(child.run_id),
        }
    }

    fn into_child(self) -> Option<StartedChild> {
        Some(StartedChild {
            initiated_event_id: self.initiated_event_id,
            workflow_id: self.workflow_id.into(),
            run_id: Uuid::from_slice(&self.run_id).ok()?,
        })
    }
}

impl OutboxMessage {
    pub(super) fn of((seq, entry): (&u64, &OutboxEntry)) -> Self {
        let kind = match entry {
            OutboxEntry::StartChild(id) => OutboxKind::StartChild(*id),
            OutboxEntry::ParentReady(child) => {
                OutboxKind::ParentReady(StartedChildFields::of(child))
            }
            OutboxEntry::ParentAwaits(child) => {
                OutboxKind::ParentAwaits(StartedChildFields::of(child))
            }
            OutboxEntry::Signal(id) => OutboxKind::Signal(*id),
            OutboxEntry::RequestCancel(id) => OutboxKind::RequestCancel(*id),
            OutboxEntry::ParentClosed(id) => OutboxKind::ParentClosed(*id),
            OutboxEntry::ChildClosed => OutboxKind::ChildClosed(true),
            OutboxEntry::ChildAwaits => OutboxKind::ChildAwaits(true),
            OutboxEntry::ActionClosed => OutboxKind::ActionClosed(true),
            OutboxEntry::Callback(index) => OutboxKind::Callback(*index),
            OutboxEntry::AddJob(id) => OutboxKind::AddJob(*id),
            OutboxEntry::WithdrawJob(job) => OutboxKind::WithdrawJob(job.clone()),
        };
        Self { seq: *seq, kind: Some(kind) }
    }

    pub(super) fn into_entry(self) -> Option<(u64, OutboxEntry)> {
        let entry = match self.kind? {
            OutboxKind::StartChild(id) => OutboxEntry::StartChild(id),
            OutboxKind::ParentReady(fields) => OutboxEntry::ParentReady(fields.into_child()?),
            OutboxKind::ParentAwaits(fields) => OutboxEntry::ParentAwaits(fields.into_child()?),
            OutboxKind::Signal(id) => OutboxEntry::Signal(id),
            OutboxKind::RequestCancel(id) => OutboxEntry::RequestCancel(id),
            OutboxKind::ParentClosed(id) => OutboxEntry::ParentClosed(id),
            OutboxKind::ChildClosed(_) => OutboxEntry::ChildClosed,
            OutboxKind::ChildAwaits(_) => OutboxEntry::ChildAwaits,
            OutboxKind::ActionClosed(_) => OutboxEntry::ActionClosed,
            OutboxKind::Callback(index) => OutboxEntry::Callback(index),
            OutboxKind::AddJob(id) => OutboxEntry::AddJob(id),
            OutboxKind::WithdrawJob(job) => OutboxEntry::WithdrawJob(job),
        };
        Some((self.seq, entry))
    }
}

fn wire_id(id: Uuid) -> Bytes {
    Bytes::copy_from_slice(id.as_bytes())
}
