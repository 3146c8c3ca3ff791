//! A probe is a workflow task that makes a worker replay the first events of a run, and do nothing else
//! (docs/internals/replay.md#probes).

use std::sync::Arc;

use prost::Message as _;
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{
    History, HistoryEvent, WorkflowExecutionSignaledEventAttributes,
    WorkflowTaskCompletedEventAttributes, WorkflowTaskScheduledEventAttributes,
    WorkflowTaskStartedEventAttributes,
};
use proto::temporal::api::query::v1::WorkflowQuery;

use crate::history::{Run, event_after, is_of_task};
use crate::sentinel::REPLAY;
use crate::{api, sentinel};

/// Below the 4 MiB that gRPC accepts by default.
const PAGE_BYTES_MAX: usize = 3 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// A [sentinel] and an empty task, for the core that the SDKs for Python and TypeScript share.
    CoreSentinel,
    /// The same for Go, which compares all commands at the end of the task, before it starts local activities.
    GoSentinel,
    /// An empty completed task, and one that is only scheduled. Java starts local activities only in a task that has started.
    UnstartedTask,
    /// An ordinary empty task. A new local activity runs.
    PlainTask,
    /// The small SDK answers this query with what it would commit.
    ReplayQuery,
    /// The query for a stack trace. It runs no local activity in any SDK, but some SDKs compare less in it.
    TraceQuery,
}

pub(crate) struct Probe {
    pub(crate) run: Arc<Run>,
    length: usize,
    query: Option<&'static str>,
    /// What follows the run's own events.
    added: Vec<HistoryEvent>,
}

impl Probe {
    pub(crate) fn new(run: &Arc<Run>, length: usize, form: Form) -> Self {
        let mut probe = Self::in_replay_mode(run, length, form);
        match form {
            Form::CoreSentinel | Form::GoSentinel => probe.end_with_sentinel(),
            Form::UnstartedTask => {
                probe.complete_task();
                probe.schedule_task();
            }
            Form::PlainTask => probe.start_task(),
            Form::ReplayQuery => probe.query = Some(REPLAY),
            Form::TraceQuery => probe.query = Some(sdk_failures::TRACE_QUERY),
        }
        probe
    }

    /// A query after all events. `form` is that of the SDK.
    pub(crate) fn query(run: &Arc<Run>, form: Form, name: &'static str) -> Self {
        Self { query: Some(name), ..Self::in_replay_mode(run, run.events.len(), form) }
    }

    /// The core keeps a run in its cache after a query, and would apply the next probe to that state. This task continues the query's
    /// history and fails, which evicts the run. Its signal causes an activation first: the core may not report a failure without one.
    pub(crate) fn eviction(run: &Arc<Run>) -> Self {
        let mut probe = Self::in_replay_mode(run, run.events.len(), Form::CoreSentinel);
        let signal_name = REPLAY.to_owned();
        probe.add(WorkflowExecutionSignaledEventAttributes { signal_name, ..Default::default() });
        probe.complete_task();
        probe.end_with_sentinel();
        probe
    }

    /// The run as a probe has it, so that commands can follow.
    pub(crate) fn with_completed_task(run: &Arc<Run>, form: Form) -> Run {
        let probe = Self::in_replay_mode(run, run.events.len(), form);
        run.with_events(probe.events().cloned().collect())
    }

    fn of(run: &Arc<Run>, length: usize) -> Self {
        Self { run: Arc::clone(run), length, query: None, added: Vec::new() }
    }

    /// A completed task is run in replay mode, in which code has no side effects and writes no log.
    fn in_replay_mode(run: &Arc<Run>, length: usize, form: Form) -> Self {
        let mut probe = Self::of(run, length);
        if length > run.recorded() && form != Form::ReplayQuery {
            probe.complete_task();
        }
        probe
    }

    /// A probe for the core, with a [`sentinel::decoy`].
    pub(crate) fn with_decoy(run: &Arc<Run>, length: usize, decoy: Attributes) -> Self {
        let mut probe = Self::of(run, length);
        probe.add(decoy);
        probe.end_with_sentinel();
        probe
    }

    /// The task, without its token and its events.
    pub(crate) fn task(&self) -> api::PollWorkflowTaskQueueResponse {
        api::PollWorkflowTaskQueueResponse {
            workflow_execution: Some(self.run.execution.clone()),
            workflow_type: Some(WorkflowType { name: self.run.workflow_type.clone() }),
            workflow_execution_task_queue: client::parts::queue(&self.run.task_queue),
            previous_started_event_id: self.replayed_through().unwrap_or(0),
            started_event_id: if self.query.is_some() { 0 } else { self.last_id() },
            // SDKs report only the failure of a first attempt.
            attempt: 1,
            query: self
                .query
                .map(|name| WorkflowQuery { query_type: name.to_owned(), ..Default::default() }),
            scheduled_time: self.time(),
            started_time: self.time(),
            ..Default::default()
        }
    }

    /// The events from this offset, and the offset of the next page.
    pub(crate) fn page(&self, offset: usize) -> (History, Option<usize>) {
        let (mut events, mut bytes) = (Vec::new(), 0);
        for event in self.events().skip(offset) {
            bytes += event.encoded_len();
            if bytes > PAGE_BYTES_MAX && !events.is_empty() {
                let next = offset + events.len();
                return (History { events }, Some(next));
            }
            events.push(event.clone());
        }
        (History { events }, None)
    }

    fn replayed_through(&self) -> Option<i64> {
        self.last(EventType::WorkflowTaskCompleted)?.attributes.as_ref()?.started_event_id()
    }

    fn events(&self) -> impl DoubleEndedIterator<Item = &HistoryEvent> {
        self.run.events[..self.length].iter().chain(&self.added)
    }

    fn last(&self, kind: EventType) -> Option<&HistoryEvent> {
        self.events().rfind(|event| event.event_type() == kind)
    }

    fn last_id(&self) -> i64 {
        self.events().next_back().map_or(0, |event| event.event_id)
    }

    fn time(&self) -> Option<proto::Timestamp> {
        self.run.events[..self.length].last()?.event_time
    }

    fn add(&mut self, attributes: impl Into<Attributes>) {
        let event = event_after(self.events().next_back(), attributes.into());
        self.added.push(event);
    }

    /// Returns the id of the event that schedules the task. The run may have one already.
    fn schedule_task(&mut self) -> i64 {
        let last = self.events().rfind(|event| is_of_task(event));
        if let Some(open) = last.filter(|it| it.event_type() == EventType::WorkflowTaskScheduled) {
            return open.event_id;
        }
        self.add(WorkflowTaskScheduledEventAttributes {
            task_queue: client::parts::queue(&self.run.task_queue),
            attempt: 1,
            ..Default::default()
        });
        self.last_id()
    }

    /// The code can read the attributes of a task, so they stay those of the last one.
    fn start_task(&mut self) {
        let scheduled_event_id = self.schedule_task();
        let last = self.last(EventType::WorkflowTaskStarted).and_then(|it| it.attributes.clone());
        let last: Option<WorkflowTaskStartedEventAttributes> = last.and_then(Into::into);
        self.add(WorkflowTaskStartedEventAttributes {
            scheduled_event_id,
            ..last.unwrap_or_default()
        });
    }

    fn complete_task(&mut self) {
        let scheduled_event_id = self.schedule_task();
        self.start_task();
        self.add(WorkflowTaskCompletedEventAttributes {
            scheduled_event_id,
            started_event_id: self.last_id(),
            ..Default::default()
        });
    }

    fn end_with_sentinel(&mut self) {
        for event in sentinel::events() {
            self.add(event);
        }
        self.start_task();
    }
}
