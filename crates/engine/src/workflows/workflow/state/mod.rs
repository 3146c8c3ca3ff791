//! A run's mutable state: a fold of its journal. One file per pending thing; `apply.rs` is the fold.

pub mod activity;
pub(crate) mod apply;
mod apply_change;
mod apply_nexus;
mod apply_operator;
pub mod callback;
pub mod child;
mod create;
pub mod external;
pub mod job;
pub mod journal;
pub(crate) mod marks;
pub mod nexus_operation;
pub mod outbox;
mod preconditions;
mod problem;
pub mod sizes;
pub mod sound_caches;
pub mod table;
pub mod time_skipping;
pub mod timer;
pub mod update;
pub mod versioning;
pub mod warnings;
pub(crate) mod worker_builds;
pub mod workflow_task;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use proto::temporal::api::common::v1::{Memo, Priority, SearchAttributes};
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{HistoryEvent, WorkflowExecutionStartedEventAttributes};
use proto::temporal::api::sdk::v1::UserMetadata;
use uuid::Uuid;

use crate::machine::{Message, NexusCompletion, Origin, Watcher};
use crate::routing::matching::{Reserved, WorkerId};
use crate::values::earlier_starts::EarlierStart;
pub use crate::values::formats::workflow::PauseRequest;
use crate::values::ids::EventId;
use crate::values::retry::doubled;
use crate::values::time::Timestamp;
use crate::workflows::workflow::record::{CronLog, ResetFrom, TakenUpdate};
use activity::{Activity, Pause};
use callback::Callback;
use child::Child;
use external::{ExternalCancel, ExternalSignal};
use nexus_operation::NexusOperation;
use outbox::OutboxEntry;
pub use problem::Problem;
use table::Table;
use time_skipping::TimeSkipping;
use timer::UserTimer;
use update::{AdmittedUpdate, CompletedUpdate, PendingUpdate};
use workflow_task::{PendingWorkflowTask, Sticky};

/// How long a child waits for `ParentReady` before it asks its parent whether it is still wanted. A
/// late or duplicate start message may have opened a child that the parent will never confirm.
const ASK_PARENT_AFTER: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub struct State {
    pub workflow_id: Arc<str>,
    pub run_id: Uuid,
    pub namespace_id: Uuid,
    /// The run's single-valued fields, as opposed to the tables below.
    pub core: Core,
    /// Pending activities by scheduled event.
    pub activities: Table<EventId, Activity>,
    /// Scheduled event of each pending activity by the workflow's own id for it.
    pub activity_ids: Table<Arc<str>, ScheduledActivity>,
    /// The jobs that pending activities wait for, by scheduled event.
    pub jobs: Table<EventId, job::RequestedJob>,
    /// Pending timers by the workflow's own id.
    pub timers: Table<Arc<str>, UserTimer>,
    /// Pending children by initiated event.
    pub children: Table<EventId, Child>,
    /// Pending signals to other workflows by initiated event.
    pub external_signals: Table<EventId, ExternalSignal>,
    /// Pending cancel requests to other workflows by initiated event.
    pub external_cancels: Table<EventId, ExternalCancel>,
    /// Pending Nexus operations by scheduled event.
    pub nexus_operations: Table<EventId, NexusOperation>,
    /// Completion callbacks, in the order in which they came.
    pub callbacks: Table<u64, Callback>,
    /// Messages not yet answered, by number.
    pub outbox: Table<u64, OutboxEntry>,
    /// For deduplication: the ids of the requests that this run accepted, and the latest ones of
    /// earlier runs, each with the event that it caused.
    pub request_ids: Table<Arc<str>, RequestIdSeen>,
    /// Events that wait for the started workflow task to end, in the order in which they came.
    pub buffered: Table<u64, BufferedEvent>,
    /// Updates that are in history and have no outcome yet, by the caller's id.
    pub updates: Table<Arc<str>, PendingUpdate>,
    /// Updates that have an outcome, by the caller's id.
    pub completed_updates: Table<Arc<str>, CompletedUpdate>,
    /// What is known in memory only, and may be lost in a crash.
    pub volatile: Volatile,
}

/// The scheduled event of an activity id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScheduledActivity(pub EventId);

impl table::Entry for ScheduledActivity {
    fn due(&self) -> Option<Timestamp> {
        None
    }
    fn ready(&self) -> bool {
        false
    }
}

/// An event without an id yet.
#[derive(Clone, Debug, PartialEq)]
pub struct BufferedEvent(pub Arc<HistoryEvent>);

impl table::Entry for BufferedEvent {
    fn due(&self) -> Option<Timestamp> {
        None
    }
    fn ready(&self) -> bool {
        false
    }
}

/// The last event that a request id caused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestIdSeen {
    /// The event's type, as its protobuf number.
    pub event_type: i32,
    /// The event's id, or 0 while it is buffered. Negative if an earlier run accepted the request:
    /// -1 is the latest such request, -2 the one before it.
    pub event_id: EventId,
    /// A signal with this id was accepted, even if it was not the last request: callers may use one id for several
    /// requests.
    pub signaled: bool,
    /// A start with this id attached itself to the run.
    pub attached: bool,
}

impl table::Entry for RequestIdSeen {
    fn due(&self) -> Option<Timestamp> {
        None
    }
    fn ready(&self) -> bool {
        false
    }
}

/// The single-valued fields of a run's state. Each step clones them so that it can roll back, which
/// is why large values are behind an `Arc`.
#[derive(Clone, Debug, PartialEq)]
pub struct Core {
    /// Event 1 and what goes with it.
    pub start: Arc<Start>,
    pub status: WorkflowExecutionStatus,
    /// The close event, once there is one.
    pub close: Option<Arc<HistoryEvent>>,
    /// The id that the next event gets.
    pub next_event_id: EventId,
    /// Bytes of all events.
    pub history_size: i64,
    pub sizes: sizes::Sizes,
    /// The latest time of any event.
    pub last_event_time: Timestamp,
    /// Records in the journal.
    pub seq: u64,
    /// The workflow task that is scheduled or started.
    pub workflow_task: Option<PendingWorkflowTask>,
    /// Why the latest workflow task failed or timed out. `None` again once a task completes.
    pub workflow_task_problem: Option<Problem>,
    /// Attempt of the next workflow task: above 1 after failures.
    pub workflow_task_attempt: i32,
    /// Started event of the last completed workflow task; 0 before the first.
    pub previous_started_event_id: EventId,
    /// Completed event of the last completed workflow task; 0 before the first.
    pub last_completed_event_id: EventId,
    pub sticky: Option<Arc<Sticky>>,
    pub sound_caches: sound_caches::SoundCaches,
    pub memo: Arc<Memo>,
    pub search_attributes: Arc<SearchAttributes>,
    /// A cancel request was recorded or waits in the buffer.
    pub cancel_requested: bool,
    /// Signals received, without those that are buffered.
    pub signal_count: i64,
    /// The latest warnings that the small SDK has recorded as markers. `None` if there are none.
    pub warnings: Option<Arc<warnings::Warnings>>,
    /// Bytes of the events that wait for the started workflow task to end.
    pub buffered_size: usize,
    /// How many of the buffered events are signals.
    pub buffered_signals: i64,
    /// Why there is no first workflow task yet.
    pub first_task: FirstTask,
    /// When this child last asked its parent whether it is still wanted; at first, the child's
    /// start time. The wait before the next question counts from here.
    pub parent_asked_at: Timestamp,
    /// When the run times out, if ever.
    pub run_deadline: Option<Timestamp>,
    /// When the chain times out, if ever.
    pub execution_deadline: Option<Timestamp>,
    /// The next message's number.
    pub outbox_seq: u64,
    /// The worker version of the last completed workflow task, as on the wire.
    pub worker_version: Option<Arc<proto::temporal::api::common::v1::WorkerVersionStamp>>,
    /// The build ids that workers have reported, oldest first. `None` while there is at most one,
    /// which `worker_version` then holds.
    pub builds: Option<Arc<Vec<String>>>,
    /// The priority of this run's own tasks.
    pub priority: Option<Arc<Priority>>,
    /// The run that a reset opened in place of this one.
    pub reset_run_id: Option<Uuid>,
    /// The request id of the reset that opened `reset_run_id`, for deduplication.
    pub reset_request_id: Option<Arc<str>>,
    /// Whether a reset terminated this run and continues its chain in a new run. The close is then
    /// not reported to the parent, the children or the callbacks.
    pub ended_by_reset: bool,
    /// The run will be deleted once every execution that must know of its close has been told.
    pub deleting: bool,
    /// Since when, by whom and why the run is paused.
    pub pause: Option<Arc<Pause>>,
    /// The latest pause and unpause requests, for deduplication: a retried pause must not undo a
    /// later unpause, or the reverse.
    pub pause_requests: Option<Arc<Vec<PauseRequest>>>,
    /// How many buffered events pause the run or end a pause. They have taken effect already.
    pub buffered_pauses: u32,
    /// Pending activities that an operator has paused.
    pub paused_activities: usize,
    /// One reset point for each build id or binary checksum: the first workflow task that it
    /// completed.
    pub reset_points: Arc<Vec<proto::temporal::api::workflow::v1::ResetPointInfo>>,
    /// The run's version. `None` for a run that was never versioned.
    pub versioning: Option<Arc<versioning::Versioning>>,
    /// How far the run's own time is ahead. `None` for a run that never had time skipping.
    pub time_skipping: Option<Arc<TimeSkipping>>,
    /// The health and the recent runs of the cron. `None` without a cron, or while the status can
    /// still be derived from event 1.
    pub cron: Option<Arc<CronLog>>,
}

impl TaskFailures {
    /// The backoff after the second failure in a row. It doubles with each further failure.
    const PAUSE_MIN: Duration = Duration::from_millis(100);
    const PAUSE_MAX: Duration = Duration::from_secs(600);

    /// When the backoff after failed workflow tasks ends, so that any worker may take the next
    /// task. It counts from the start of the last failed attempt.
    pub(crate) fn rest_until(&self) -> Timestamp {
        let Some(doublings) = self.count.checked_sub(2 + self.exempt) else {
            return self.started_time;
        };
        let pause = doubled(Self::PAUSE_MIN, doublings, Self::PAUSE_MAX);
        self.started_time.after(pause)
    }

    /// Rebuilds the in-memory failure count from the pending task when a run is loaded. The task
    /// records when the last attempt ended, but not when it started, so the backoff is longer by
    /// the duration of that attempt.
    pub(crate) fn before(task: &PendingWorkflowTask) -> Self {
        Self {
            count: u32::try_from(task.attempt - 1).unwrap_or(0),
            exempt: 0,
            started_time: task.scheduled_time,
            worker: task.failed_with,
            offer_again_at: None,
        }
    }

    /// Restricts who may take the next task during the backoff, and notes when to offer it to all
    /// workers. Until then only workers that arrived after the failed one may take it, since they
    /// may run other code, unless the failed worker shuts down. `None` if the backoff is over.
    pub(crate) fn reserve_next(&mut self, now: Timestamp) -> Option<Reserved> {
        let until = self.rest_until();
        self.offer_again_at = (until > now).then_some(until);
        self.offer_again_at.map(|_| Reserved { worker: self.worker, newcomers: true })
    }

    /// When the task became available to workers: its scheduled time or the end of the backoff,
    /// whichever is later. A backoff that still runs counts up to `now`.
    pub(crate) fn ready_since(&self, task: &PendingWorkflowTask, now: Timestamp) -> Timestamp {
        task.scheduled_time.max(self.rest_until().min(now))
    }
}

/// Why the first workflow task is not scheduled, if it is not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstTask {
    /// It was scheduled.
    Scheduled,
    /// It waits for a start delay, a cron time or a retry interval to pass.
    Delayed(Timestamp),
    /// It waits until the parent has recorded this child's start (docs/reference/behaviour.md#first-workflow-task).
    AwaitsParent,
}

/// Event 1, and what belongs to it.
#[derive(Clone, Debug, PartialEq)]
pub struct Start {
    /// When the run was created.
    pub time: Timestamp,
    /// The time of event 1: an earlier one, when the run was opened by a reset.
    pub original_time: Timestamp,
    /// Set if a reset opened this run: its time, its request, and the runs whose events it copied.
    pub reset: Option<ResetFrom>,
    /// The attributes of event 1.
    pub attributes: WorkflowExecutionStartedEventAttributes,
    /// The user metadata of event 1.
    pub user_metadata: Option<UserMetadata>,
    pub request_id: Arc<str>,
    pub workflow_type: Arc<str>,
    pub task_queue: Arc<str>,
    /// The default start-to-close timeout of this run's workflow tasks.
    pub workflow_task_timeout: Duration,
    /// The timeout of this run. Zero means no timeout.
    pub run_timeout: Duration,
    /// The timeout of the whole chain of runs. Zero means no timeout.
    pub execution_timeout: Duration,
    pub namespace: Arc<str>,
    /// The schedule that is told how the chain ends, if any.
    pub watcher: Option<Watcher>,
    /// The last updates that earlier runs of the chain completed, the latest first.
    pub taken_updates: Vec<TakenUpdate>,
    /// The starts of earlier chains of this workflow id, the latest first, so that a late retry of
    /// such a start is deduplicated.
    pub earlier_starts: Vec<EarlierStart>,
    /// The start attributes from before a continue-as-new, which the cron's next run uses. `None`
    /// if that run starts like this one.
    pub cron_start: Option<Box<WorkflowExecutionStartedEventAttributes>>,
}

/// Known in memory only.
#[derive(Clone, Debug, Default)]
pub struct Volatile {
    /// Whether a close command was refused because events were buffered. The next workflow task
    /// that starts consumes this flag as its `is_closing`.
    pub close_refused: bool,
    /// Whether a query was sent to the sticky queue, without the history. Such a query can make a
    /// worker overlook updates, so the next unanswered updates are resent once instead of being
    /// rejected.
    pub had_sticky_query: bool,
    /// Updates that wait to be accepted or rejected, in the order in which they came.
    pub admitted: Vec<AdmittedUpdate>,
    /// The workflow tasks that failed since the last completed one.
    pub failures: TaskFailures,
    /// When the database may have lost commits of this run.
    pub commits_lost_at: Option<Timestamp>,
}

/// Workflow tasks that failed or timed out in a row.
///
/// The next task follows after a backoff, which doubles from the second failure on. The backoff
/// counts from the start of the failed attempt, so a long attempt uses up some or all of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TaskFailures {
    pub count: u32,
    /// How many of the failures do not count towards the backoff.
    pub exempt: u32,
    /// When the last failed task was started.
    pub started_time: Timestamp,
    /// The worker that ran the last failed task.
    pub worker: WorkerId,
    /// When the pending task is offered again, to more workers than before.
    pub offer_again_at: Option<Timestamp>,
}

impl State {
    /// Whether the run can still change.
    pub fn is_open(&self) -> bool {
        matches!(
            self.core.status,
            WorkflowExecutionStatus::Running | WorkflowExecutionStatus::Paused
        )
    }

    /// Whether an operator has paused the run. A paused run accepts requests, but gives no tasks to workers.
    pub(crate) fn is_paused(&self) -> bool {
        self.core.status == WorkflowExecutionStatus::Paused
    }

    /// Whether the run has a cron schedule.
    pub fn has_cron(&self) -> bool {
        !self.core.start.attributes.cron_schedule.is_empty()
    }

    /// The types of its paused activities, each once.
    pub(crate) fn paused_activity_types(&self) -> BTreeSet<&str> {
        let paused = self.activities.iter().filter(|(_, a)| a.pause.is_some());
        paused.map(|(_, activity)| activity.type_name()).collect()
    }

    /// The started workflow task, if one is with a worker.
    pub(crate) fn started_workflow_task(
        &self,
    ) -> Option<(&PendingWorkflowTask, &workflow_task::TaskStarted)> {
        let task = self.core.workflow_task.as_ref()?;
        Some((task, task.started.as_ref()?))
    }

    /// Whether the started workflow task is the retry of a close that was refused because of
    /// buffered events. Signals and updates are refused until that task ends, or a steady stream of
    /// them would starve the close (docs/reference/behaviour.md#signals).
    pub(crate) fn is_closing(&self) -> bool {
        self.started_workflow_task().is_some_and(|(_, started)| started.is_closing)
    }

    /// When this run must be processed next: the earliest of all its timers and timeouts
    /// (docs/internals/architecture.md#invariants). `None` when only a request or a message can change it.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        let callback = self.callbacks.first_due().map(|(at, _)| at);
        if !self.is_open() {
            return callback.map(|at| self.clock_time(at));
        }
        let core = &self.core;
        let delayed = match core.first_task {
            FirstTask::Delayed(_) if self.is_paused() => None,
            FirstTask::Delayed(at) => Some(at),
            FirstTask::Scheduled => None,
            FirstTask::AwaitsParent => self.ask_parent_at(),
        };
        [
            core.run_deadline,
            core.execution_deadline,
            delayed,
            core.workflow_task.as_ref().and_then(PendingWorkflowTask::due),
            self.activities.first_due().map(|(at, _)| at),
            self.timers.first_due().map(|(at, _)| at),
            self.nexus_operations.first_due().map(|(at, _)| at),
            self.volatile.failures.offer_again_at,
            self.fast_forward_due(),
        ]
        .into_iter()
        .flatten()
        .min()
        .map(|at| self.clock_time(at))
    }

    /// When a child that still waits for `ParentReady` asks its parent whether it is wanted. `None`
    /// if it does not wait, or if the question is in flight: before the first workflow task, the
    /// outbox holds no other message.
    pub(crate) fn ask_parent_at(&self) -> Option<Timestamp> {
        (self.core.first_task == FirstTask::AwaitsParent && self.outbox.is_empty())
            .then(|| self.core.parent_asked_at.after(ASK_PARENT_AFTER))
    }

    /// When a restarted server must load this run: at once if something waits for a worker or for delivery, else at the
    /// next deadline.
    pub fn wake_at(&self) -> Option<Timestamp> {
        let stored = |task: &PendingWorkflowTask| !task.speculative;
        let task_ready = self.is_open() && self.core.workflow_task.as_ref().is_some_and(stored);
        let activity_ready = self.is_open() && self.activities.any_ready();
        let asked =
            (self.is_open() && self.nexus_operations.any_ready()) || self.callbacks.any_ready();
        if task_ready || activity_ready || asked || self.outbox.any_ready() {
            return Some(Timestamp::MIN);
        }
        self.next_deadline()
    }

    /// How many workers and receivers work for this run, or should: one for its workflow task and
    /// for each ready or running activity, and one each for Nexus requests, callbacks and
    /// unanswered messages. With none, the run only waits for time or for inputs.
    pub fn at_work(&self, now: Timestamp) -> usize {
        let now = self.own_time(now);
        let is_waiting = |activity: &Activity| {
            activity.started.is_none()
                && (activity.held || activity.pause.is_some() || activity.scheduled_time > now)
        };
        let with_worker = |task: &PendingWorkflowTask| task.started.is_some() || !self.is_paused();
        let outside =
            usize::from(!self.outbox.is_empty()) + usize::from(self.callbacks.any_ready());
        if !self.is_open() {
            return outside;
        }
        let activities = self.activities.iter();
        outside
            + usize::from(self.core.workflow_task.as_ref().is_some_and(with_worker))
            + usize::from(self.nexus_operations.any_ready())
            + activities.filter(|(_, activity)| !activity.closing && !is_waiting(activity)).count()
    }

    pub fn priority(&self) -> Option<&Priority> {
        self.core.priority.as_deref()
    }

    pub fn first_execution_run_id(&self) -> &str {
        &self.core.start.attributes.first_execution_run_id
    }

    pub(crate) fn buffered_events(&self) -> impl Iterator<Item = &HistoryEvent> {
        self.buffered.iter().map(|(_, event)| &*event.0)
    }

    /// Bytes that the run holds outside its history: progress, failures and buffered events.
    pub(crate) fn size_beside_history(&self) -> usize {
        self.activities.size()
            + self.nexus_operations.size()
            + self.callbacks.size()
            + self.core.buffered_size
    }

    /// Bytes that wait in memory for a worker: updates that are not accepted, and events behind a started workflow task.
    pub(crate) fn size_waiting(&self) -> usize {
        let admitted: usize = self.volatile.admitted.iter().map(|u| u.size).sum();
        let is_started = self.started_workflow_task().is_some();
        admitted + if is_started { self.core.buffered_size } else { 0 }
    }

    pub fn close_time(&self) -> Option<Timestamp> {
        let event = self.core.close.as_ref()?;
        event.event_time.as_ref().map(Timestamp::from_proto)
    }

    /// When the first workflow task may run: the start plus the delay.
    pub fn execution_time(&self) -> Timestamp {
        if self.core.start.reset.is_some() {
            return self.core.start.time;
        }
        let backoff = self.core.start.attributes.first_workflow_task_backoff.as_ref();
        self.core.start.time.after(crate::values::time::duration(backoff))
    }

    /// The run that recorded an event: this one, or an earlier one whose events a reset has copied.
    pub(crate) fn origin_of(&self, event_id: EventId) -> String {
        let origin = Origin::of(self.origins(), event_id);
        origin.map_or_else(|| self.run_id.to_string(), str::to_owned)
    }

    /// Which earlier runs recorded the events that a reset copied into this run. Empty if no reset
    /// opened the run.
    pub(crate) fn origins(&self) -> &[Origin] {
        let reset = self.core.start.reset.as_ref();
        reset.map_or(&[][..], |reset| &reset.origins)
    }

    /// Whether this request has opened the run: by a reset, or by the original start.
    pub(crate) fn was_opened_by(&self, request_id: &str) -> bool {
        let start = &self.core.start;
        let reset = start.reset.as_ref();
        *start.request_id == *request_id
            || reset.is_some_and(|reset| reset.request_id == request_id)
    }

    /// The run that a reset by this request has opened in place of this one.
    pub(crate) fn was_reset_by(&self, request_id: &str) -> Option<Uuid> {
        let known = self.core.reset_request_id.as_deref() == Some(request_id);
        self.core.reset_run_id.filter(|_| known)
    }

    /// The run that must get a message instead of this one, if any.
    pub fn forwards(&self, message: &Message) -> Option<Uuid> {
        match message {
            // A reset has put another run in place of the parent.
            Message::ChildAwaits(_) if !self.is_open() => self.core.reset_run_id,
            Message::ParentAwaits(first) => {
                if self.first_execution_run_id() != first {
                    // The workflow id now belongs to another chain.
                    return Uuid::parse_str(first).ok().filter(|first| *first != self.run_id);
                }
                let successor = || Uuid::parse_str(self.successor_run_id()?).ok();
                self.core.reset_run_id.or_else(successor)
            }
            Message::NexusOperationCompleted(completion) => self.forwards_result(completion),
            _ => None,
        }
    }

    /// The run to which the result of a Nexus operation must be forwarded: the run that scheduled
    /// the operation, if this run does not know it. Operations do not follow a continue-as-new, and
    /// the closed run keeps their results for a later reset.
    pub fn forwards_result(&self, completion: &NexusCompletion) -> Option<Uuid> {
        let request_id = completion.request_id.as_str();
        let operation = self.nexus_operations.get(&completion.scheduled_event_id);
        let is_known = operation.is_some_and(|o| o.scheduled.request_id == request_id)
            || self.request_ids.contains(request_id);
        let caller = Uuid::parse_str(&completion.caller_run_id).ok();
        caller.filter(|caller| !is_known && *caller != self.run_id)
    }

    /// The id of the last stored event.
    pub fn last_event_id(&self) -> EventId {
        self.core.next_event_id - 1
    }

    /// The run id of the successor, from the close event, if the chain continues.
    pub fn successor_run_id(&self) -> Option<&str> {
        successor_run_id(self.core.close.as_ref()?)
    }

    /// Equality of everything durable: what a fold of the journal must reproduce
    /// (docs/internals/architecture.md#invariants).
    pub fn same_durable(&self, other: &Self) -> bool {
        let forget = |state: &Self| {
            let mut core = state.core.clone();
            core.sizes = core.sizes.durable();
            core.workflow_task.take_if(|task| task.speculative);
            if let Some(task) = &mut core.workflow_task {
                task.started = None;
                task.sticky_offered = None;
            }
            core
        };
        self.workflow_id == other.workflow_id
            && self.run_id == other.run_id
            && self.namespace_id == other.namespace_id
            && forget(self) == forget(other)
            && self.activities == other.activities
            && self.activity_ids == other.activity_ids
            && self.timers == other.timers
            && self.children == other.children
            && self.external_signals == other.external_signals
            && self.external_cancels == other.external_cancels
            && self.nexus_operations == other.nexus_operations
            && self.callbacks == other.callbacks
            && self.jobs == other.jobs
            && self.outbox == other.outbox
            && self.request_ids == other.request_ids
            && self.buffered_events().eq(other.buffered_events())
            && self.updates == other.updates
            && self.completed_updates == other.completed_updates
    }
}

/// The run that follows the run with this close event, if the chain continues.
pub fn successor_run_id(close: &HistoryEvent) -> Option<&str> {
    let id = match close.attributes.as_ref()? {
        Attributes::WorkflowExecutionCompletedEventAttributes(a) => &a.new_execution_run_id,
        Attributes::WorkflowExecutionFailedEventAttributes(a) => &a.new_execution_run_id,
        Attributes::WorkflowExecutionTimedOutEventAttributes(a) => &a.new_execution_run_id,
        Attributes::WorkflowExecutionContinuedAsNewEventAttributes(a) => &a.new_execution_run_id,
        _ => return None,
    };
    (!id.is_empty()).then_some(id)
}
