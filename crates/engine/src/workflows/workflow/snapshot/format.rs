//! The bytes of a snapshot. It leaves out what follows from other fields, such as indexes, and what is only in memory.
//! What event 1 and the run's creation say is not repeated.

use std::sync::Arc;

use bytes::Bytes;
use proto::temporal::api::common::v1::{Memo, SearchAttributes};
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{
    HistoryEvent,
    RequestCancelExternalWorkflowExecutionInitiatedEventAttributes as CancelInitiated,
    SignalExternalWorkflowExecutionInitiatedEventAttributes as SignalInitiated,
};
use uuid::Uuid;

use super::pending::span;
use crate::values::formats::nexus::NexusOperationEntry;
pub(super) use crate::values::formats::workflow::Snapshot;
use crate::values::formats::workflow::{
    ActivityEntry, CallbackEntry, CancelEntry, ChildEntry, CoreFields, OutboxMessage, PauseFields,
    ProblemFields, RequestIdEntry, SignalEntry, TimeSkippingFields, TimerEntry, UpdateEntry,
    VersioningFields, WorkflowTaskFields,
};
use crate::values::time::Timestamp;
use crate::workflows::workflow::record::{Created, Sticky};
use crate::workflows::workflow::state::external::{ExternalCancel, ExternalSignal};
use crate::workflows::workflow::state::sizes::{self, Sizes};
use crate::workflows::workflow::state::timer::UserTimer;
use crate::workflows::workflow::state::update::{CompletedUpdate, PendingUpdate};
use crate::workflows::workflow::state::{
    BufferedEvent, Core, FirstTask, Problem, RequestIdSeen, ScheduledActivity, State, workflow_task,
};

impl UpdateEntry {
    fn pending((id, update): (&Arc<str>, &PendingUpdate)) -> Self {
        let mut entry = Self { id: id.to_string(), ..Self::default() };
        match update {
            PendingUpdate::Admitted(at) => entry.admitted_event_id = *at,
            PendingUpdate::Accepted(at) => entry.accepted_event_id = *at,
        }
        entry
    }

    fn completed((id, update): (&Arc<str>, &CompletedUpdate)) -> Self {
        Self { id: id.to_string(), completed_event_id: update.0, ..Self::default() }
    }

    fn put_into(self, state: &mut State) {
        let id: Arc<str> = self.id.into();
        if self.completed_event_id > 0 {
            let update = CompletedUpdate(self.completed_event_id);
            state.completed_updates.insert(id, update);
        } else if self.accepted_event_id > 0 {
            let update = PendingUpdate::Accepted(self.accepted_event_id);
            state.updates.insert(id, update);
        } else {
            let update = PendingUpdate::Admitted(self.admitted_event_id);
            state.updates.insert(id.clone(), update);
            state.expect_admitted(id);
        }
    }
}

impl Snapshot {
    /// The durable part of a state.
    pub(super) fn of(state: &State) -> Self {
        let start = &state.core.start;
        Self {
            created: Some(Created {
                namespace_id: Bytes::copy_from_slice(state.namespace_id.as_bytes()),
                run_id: Bytes::copy_from_slice(state.run_id.as_bytes()),
                request_id: start.request_id.to_string(),
                awaits_parent: false,
                namespace: start.namespace.to_string(),
                taken_messages: Vec::new(),
                taken_requests: Vec::new(),
                reset: start.reset.clone(),
                watcher: start.watcher.clone(),
                taken_updates: start.taken_updates.clone(),
                earlier_starts: start.earlier_starts.clone(),
                cron_start: start.cron_start.clone(),
                cron: state.core.cron.as_deref().cloned().map(Box::new),
            }),
            first_event: Some(HistoryEvent {
                event_time: Some(start.original_time.to_proto()),
                user_metadata: start.user_metadata.clone(),
                attributes: Some(Attributes::WorkflowExecutionStartedEventAttributes(
                    start.attributes.clone(),
                )),
                ..HistoryEvent::default()
            }),
            core: Some(CoreFields::of(&state.core)),
            activities: state.activities.iter().map(ActivityEntry::of).collect(),
            timers: state
                .timers
                .iter()
                .map(|(id, timer)| TimerEntry {
                    id: id.to_string(),
                    started_event_id: timer.started_event_id,
                    fires_at: timer.fires_at.map(|at| at.0),
                })
                .collect(),
            children: state.children.iter().map(ChildEntry::of).collect(),
            external_signals: state
                .external_signals
                .iter()
                .map(|(id, signal)| SignalEntry {
                    initiated_event_id: *id,
                    initiated: Some(SignalInitiated::clone(&signal.initiated)),
                    request_id: signal.request_id.to_string(),
                })
                .collect(),
            external_cancels: state
                .external_cancels
                .iter()
                .map(|(id, cancel)| CancelEntry {
                    initiated_event_id: *id,
                    initiated: Some(CancelInitiated::clone(&cancel.initiated)),
                })
                .collect(),
            outbox: state.outbox.iter().map(OutboxMessage::of).collect(),
            nexus_operations: state.nexus_operations.iter().map(NexusOperationEntry::of).collect(),
            callbacks: state.callbacks.iter().map(CallbackEntry::of).collect(),
            request_ids: state
                .request_ids
                .iter()
                .map(|(id, seen)| RequestIdEntry {
                    id: id.to_string(),
                    event_type: seen.event_type,
                    event_id: seen.event_id,
                    signaled: seen.signaled,
                    attached: seen.attached,
                })
                .collect(),
            updates: state
                .updates
                .iter()
                .map(UpdateEntry::pending)
                .chain(state.completed_updates.iter().map(UpdateEntry::completed))
                .collect(),
            buffered: state.buffered_events().cloned().collect(),
            jobs: state.jobs.iter().map(|(_, job)| job.clone()).collect(),
        }
    }

    /// The state. `None` when something is missing.
    pub(super) fn into_state(self, workflow_id: Arc<str>) -> Option<State> {
        let mut state = State::create(workflow_id, &self.created?, &self.first_event?);
        self.core?.put_into(&mut state.core)?;
        for entry in self.activities {
            let (id, activity) = entry.into_activity()?;
            state.core.paused_activities += usize::from(activity.pause.is_some());
            state.core.sizes.pending_inputs += sizes::large_input(&activity.scheduled);
            let name = activity.scheduled.activity_id.as_str().into();
            state.activity_ids.insert(name, ScheduledActivity(id));
            state.activities.insert(id, activity);
        }
        for job in self.jobs {
            state.jobs.insert(job.scheduled_event_id, job);
        }
        for entry in self.timers {
            let timer =
                UserTimer::new(&entry.id, entry.started_event_id, entry.fires_at.map(Timestamp));
            state.timers.insert(entry.id.into(), timer);
        }
        for entry in self.children {
            let (id, child) = entry.into_child()?;
            state.children.insert(id, child);
        }
        for entry in self.external_signals {
            let signal = ExternalSignal {
                initiated: Arc::new(entry.initiated?),
                request_id: entry.request_id.into(),
            };
            state.external_signals.insert(entry.initiated_event_id, signal);
        }
        for entry in self.external_cancels {
            let cancel = ExternalCancel { initiated: Arc::new(entry.initiated?) };
            state.external_cancels.insert(entry.initiated_event_id, cancel);
        }
        for entry in self.nexus_operations {
            let (id, operation) = entry.into_operation()?;
            state.nexus_operations.insert(id, operation);
        }
        for entry in self.callbacks {
            let (index, callback) = entry.into_callback()?;
            state.callbacks.insert(index, callback);
        }
        for message in self.outbox {
            let (seq, entry) = message.into_entry()?;
            state.outbox.insert(seq, entry);
        }
        for entry in self.request_ids {
            let seen = RequestIdSeen {
                event_type: entry.event_type,
                event_id: entry.event_id,
                signaled: entry.signaled,
                attached: entry.attached,
            };
            state.request_ids.insert(entry.id.into(), seen);
        }
        for entry in self.updates {
            entry.put_into(&mut state);
        }
        for (place, event) in (0..).zip(self.buffered) {
            state.buffered.insert(place, BufferedEvent(Arc::new(event)));
        }
        state.keep();
        Some(state)
    }
}

impl CoreFields {
    fn of(core: &Core) -> Self {
        Self {
            status: core.status as i32,
            close: core.close.as_deref().cloned(),
            next_event_id: core.next_event_id,
            history_size: core.history_size,
            event_sizes: sizes::trimmed(&core.sizes.events),
            saved_sizes: sizes::trimmed(&core.sizes.saved),
            left_out_size: core.sizes.left_out,
            last_event_time: core.last_event_time.0,
            seq: core.seq,
            workflow_task: core
                .workflow_task
                .as_ref()
                .filter(|task| !task.speculative)
                .map(WorkflowTaskFields::of),
            workflow_task_problem: core.workflow_task_problem.as_ref().map(|p| ProblemFields {
                timed_out: p.category == Problem::TIMED_OUT,
                cause: p.cause.clone(),
                since: p.since.0,
                failure: p.failure.as_deref().cloned(),
                first_attempts: p.first_attempts,
            }),
            workflow_task_attempt: core.workflow_task_attempt,
            previous_started_event_id: core.previous_started_event_id,
            last_completed_event_id: core.last_completed_event_id,
            sticky: core.sticky.as_ref().map(|sticky| Sticky {
                queue: sticky.queue.to_string(),
                timeout: span::to_nanos(sticky.timeout),
                sound_after: None,
            }),
            caches_sound_after: core.sound_caches.after.0,
            sound_caches: core.sound_caches.queues.iter().map(ToString::to_string).collect(),
            memo: Some(Memo::clone(&core.memo)),
            search_attributes: Some(SearchAttributes::clone(&core.search_attributes)),
            cancel_requested: core.cancel_requested,
            signal_count: core.signal_count,
            warnings: core.warnings.as_deref().cloned(),
            buffered_size: core.buffered_size as u64,
            buffered_signals: core.buffered_signals,
            first_task_delayed: match core.first_task {
                FirstTask::Delayed(at) => Some(at.0),
                FirstTask::Scheduled | FirstTask::AwaitsParent => None,
            },
            first_task_awaits_parent: core.first_task == FirstTask::AwaitsParent,
            run_deadline: core.run_deadline.map(|at| at.0),
            execution_deadline: core.execution_deadline.map(|at| at.0),
            outbox_seq: core.outbox_seq,
            worker_version: core.worker_version.as_deref().cloned(),
            builds: core.builds.as_deref().cloned().unwrap_or_default(),
            reset_points: core.reset_points.to_vec(),
            versioning: core.versioning.as_deref().map(VersioningFields::of),
            time_skipping: core.time_skipping.as_deref().map(TimeSkippingFields::of),
            parent_asked_at: core.parent_asked_at.0,
            pause: core.pause.as_deref().map(PauseFields::of),
            pause_requests: core.pause_requests.as_deref().cloned().unwrap_or_default(),
            buffered_pauses: core.buffered_pauses,
            reset_run_id: core
                .reset_run_id
                .map_or(Bytes::new(), |id| Bytes::copy_from_slice(id.as_bytes())),
            reset_request_id: core.reset_request_id.as_deref().unwrap_or_default().into(),
            ended_by_reset: core.ended_by_reset,
            deleting: core.deleting,
            priority: core.priority.as_deref().cloned(),
        }
    }

    fn put_into(self, core: &mut Core) -> Option<()> {
        core.status = WorkflowExecutionStatus::try_from(self.status).ok()?;
        core.close = self.close.map(Arc::new);
        core.next_event_id = self.next_event_id;
        core.history_size = self.history_size;
        core.sizes = Sizes { left_out: self.left_out_size, ..Sizes::default() };
        sizes::add(&mut core.sizes.events, &self.event_sizes);
        sizes::add(&mut core.sizes.saved, &self.saved_sizes);
        core.last_event_time = Timestamp(self.last_event_time);
        core.seq = self.seq;
        core.workflow_task = self.workflow_task.map(WorkflowTaskFields::into_task);
        core.workflow_task_problem = self.workflow_task_problem.map(|p| Problem {
            category: if p.timed_out { Problem::TIMED_OUT } else { Problem::FAILED },
            cause: p.cause,
            since: Timestamp(p.since),
            failure: p.failure.map(Arc::new),
            first_attempts: p.first_attempts,
        });
        core.workflow_task_attempt = self.workflow_task_attempt;
        core.previous_started_event_id = self.previous_started_event_id;
        core.last_completed_event_id = self.last_completed_event_id;
        core.sticky = self.sticky.map(|sticky| {
            Arc::new(workflow_task::Sticky {
                queue: sticky.queue.into(),
                timeout: span::from_nanos(sticky.timeout),
            })
        });
        core.sound_caches.after = Timestamp(self.caches_sound_after);
        core.sound_caches.queues = self.sound_caches.into_iter().map(Arc::from).collect();
        core.memo = Arc::new(self.memo.unwrap_or_default());
        core.search_attributes = Arc::new(self.search_attributes.unwrap_or_default());
        core.cancel_requested = self.cancel_requested;
        core.signal_count = self.signal_count;
        core.warnings = self.warnings.map(Arc::new);
        core.buffered_signals = self.buffered_signals;
        core.buffered_size = usize::try_from(self.buffered_size).ok()?;
        core.first_task = match (self.first_task_delayed, self.first_task_awaits_parent) {
            (Some(at), _) => FirstTask::Delayed(Timestamp(at)),
            (None, true) => FirstTask::AwaitsParent,
            (None, false) => FirstTask::Scheduled,
        };
        core.run_deadline = self.run_deadline.map(Timestamp);
        core.execution_deadline = self.execution_deadline.map(Timestamp);
        core.outbox_seq = self.outbox_seq;
        core.worker_version = self.worker_version.map(Arc::new);
        core.builds = (!self.builds.is_empty()).then(|| Arc::new(self.builds));
        core.reset_points = Arc::new(self.reset_points);
        core.versioning = self.versioning.map(|fields| Arc::new(fields.into_versioning()));
        core.time_skipping = self.time_skipping.map(|fields| Arc::new(fields.into_time_skipping()));
        core.parent_asked_at = Timestamp(self.parent_asked_at);
        core.pause = self.pause.map(|pause| Arc::new(pause.into_pause()));
        let pauses = Some(self.pause_requests).filter(|all| !all.is_empty());
        core.pause_requests = pauses.map(Arc::new);
        core.buffered_pauses = self.buffered_pauses;
        core.reset_run_id = Uuid::from_slice(&self.reset_run_id).ok();
        let request_id = Some(self.reset_request_id).filter(|id| !id.is_empty());
        core.reset_request_id = request_id.map(Arc::from);
        core.ended_by_reset = self.ended_by_reset;
        core.deleting = self.deleting;
        core.priority = self.priority.map(Arc::new);
        Some(())
    }
}
