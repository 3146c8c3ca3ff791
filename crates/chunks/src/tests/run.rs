//! A run whose records are stored as a shard stores them.

use std::time::Duration;

use bytes::Bytes;
use engine::execution::{
    ActivityTarget, Execution, JournalSeen, NewRun, Reply, Reset, StartActivityTask, WorkflowTask,
    token,
};
use engine::routing::deployment::Routing;
use engine::routing::matching::WorkerId;
use engine::values::ids::{EventId, Now};
use engine::values::limits::Limits;
use engine::values::time::{Timestamp, wire};
use engine::workflows::workflow::input::{
    ActivityCompleted, StartWorkflowTask, WorkflowTaskCompleted,
};
use engine::workflows::workflow::{Input, Record, StartInput, State, handle, start};
use engine::{Env, Namespace};
use prost::Message as _;
use proto::temporal::api::command::v1::command::Attributes;
use proto::temporal::api::command::v1::{
    Command, RecordMarkerCommandAttributes, ScheduleActivityTaskCommandAttributes,
};
use proto::temporal::api::common::v1::{ActivityType, Payload, Payloads, WorkflowType};
use proto::temporal::api::enums::v1::CommandType;
use proto::temporal::api::history::v1::{History, HistoryEvent};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::{
    ResetWorkflowExecutionRequest, RespondWorkflowTaskCompletedRequest,
    SignalWorkflowExecutionRequest, StartWorkflowExecutionRequest,
};
use store::{ExecutionKey, Snapshot};
use uuid::Uuid;

use crate::fold::at_once;
use crate::{Copier, Fold, LARGE, Packer, Reader, Records, View, fold, views};

pub(super) struct Run {
    pub(super) state: State,
    pub(super) limits: Limits,
    pub(super) journal: Records,
    /// The records as the engine has made them. A copy has only their events.
    pub(super) wholes: Vec<Bytes>,
    pub(super) snapshot: Option<Snapshot>,
    packer: Packer,
    /// How many records are copies.
    copied: usize,
    now: Now,
}

impl Run {
    pub(super) fn start(input: &[u8]) -> Self {
        let request = StartWorkflowExecutionRequest {
            workflow_id: "agent".to_owned(),
            workflow_type: Some(WorkflowType { name: "Agent".to_owned() }),
            task_queue: Some(queue()),
            input: Some(payloads(input)),
            ..Default::default()
        };
        let time = Timestamp(1_700_000_000_000_000_000);
        let mut now =
            Now { time, ahead: Duration::ZERO, set_back_to: Timestamp::MIN, seed: 1, task_id: 1 };
        let input = StartInput::Start(Box::new(request));
        let outcome = with_env(&Limits::default(), |env| start(None, input, &mut now, env));
        let new_run = outcome.unwrap().new_run.unwrap();
        let mut run = Self::of(new_run.state, now);
        run.append(&new_run.record);
        run
    }

    fn of(state: State, now: Now) -> Self {
        let (limits, packer) = (Limits::default(), Packer::default());
        Self {
            state,
            limits,
            journal: Vec::new(),
            wholes: Vec::new(),
            snapshot: None,
            packer,
            copied: 0,
            now,
        }
    }

    pub(super) fn key(&self) -> ExecutionKey {
        let State { namespace_id: namespace, run_id, .. } = self.state;
        ExecutionKey { slot: 0, namespace, kind: 0, id: self.state.workflow_id.clone(), run_id }
    }

    pub(super) fn stored_bytes(&self) -> usize {
        self.journal.iter().map(|(_, stored)| stored.len()).sum()
    }

    pub(super) fn pending_inputs(&self) -> Vec<Payloads> {
        self.state.activities.iter().filter_map(|(_, it)| it.scheduled.input.clone()).collect()
    }

    /// Checks the whole views, and the folds with and without the snapshot.
    pub(super) fn check(&self) {
        for (index, whole) in views(&self.journal, View::Whole).enumerate() {
            let whole = whole.unwrap();
            let found =
                if index < self.copied { Record::decode(whole).unwrap().history } else { whole };
            assert!(found == self.wholes[index], "record {} differs", index + 1);
        }
        for snapshot in [None, self.snapshot.as_ref()] {
            let folded = fold(&self.key(), snapshot, &self.journal).unwrap();
            let folded = folded.workflow().unwrap();
            assert_eq!(folded.core.sizes, self.state.core.sizes);
            assert!(folded.same_durable(&self.state));
        }
    }

    pub(super) fn take_snapshot(&mut self) {
        let bytes = self.packer.snapshot(&self.state).unwrap();
        self.snapshot = Some(Snapshot { seq: self.state.core.seq, bytes });
    }

    /// Goes on with what a load gives.
    pub(super) fn reload(&mut self) {
        let key = self.key();
        let (state, packer) = at_once(async {
            let reader = Reader::in_memory(&self.journal);
            let mut fold = Fold::begin(&key, reader, self.snapshot.as_ref()).await.unwrap();
            for (seq, stored) in &self.journal[fold.seq() as usize..] {
                fold.add(*seq, stored.clone()).await.unwrap();
            }
            fold.finish().await.unwrap()
        });
        (self.state, self.packer) = (state.workflow().unwrap().clone(), packer);
    }

    /// The run that a reset opens. `None` if it would take over more than `bytes_max`.
    pub(super) fn try_reset(&self, finish: EventId, bytes_max: usize) -> Option<Self> {
        let request = ResetWorkflowExecutionRequest {
            workflow_task_finish_event_id: finish,
            request_id: format!("reset-{}", self.now.task_id),
            ..Default::default()
        };
        let base = Execution::Workflow(self.state.clone());
        let mut reset = Reset::new(Box::new(request), JournalSeen::of(&base));
        let (mut copier, mut reader) = (Copier::new(finish - 1), Reader::in_memory(&self.journal));
        for ((seq, stored), lean) in self.journal.iter().zip(views(&self.journal, View::Lean)) {
            let lean = lean.unwrap();
            copier.add(*seq, stored, &lean).unwrap();
            reset.add(lean, &self.limits).unwrap();
        }
        for event_id in reset.missing_inputs().unwrap() {
            reset.supply_input(event_id, at_once(copier.input(event_id, &mut reader)).unwrap());
        }
        let mut copies = at_once(copier.finish(&mut reader, bytes_max)).unwrap()?;
        let mut now = Now { seed: self.now.seed + 1, ..self.now };
        let outcome = with_env(&self.limits, |env| reset.carry_out(&base, None, &mut now, env));
        let Some(NewRun::Workflow(new_run)) = outcome.unwrap().new_run else {
            panic!("no new run")
        };

        let mut run = Self::of(new_run.state, now);
        let mut events = self.events().into_iter();
        for (seq, lean) in (1..).zip(&new_run.copied) {
            let packed = copies.pack(seq, lean).inspect(|it| run.state.note_stored(&it.stored));
            run.journal.push((seq, packed.map_or_else(|| lean.encode(), |packed| packed.bytes)));
            let count = History::decode(lean.history.clone()).unwrap().events.len();
            run.wholes.push(
                History { events: events.by_ref().take(count).collect() }.encode_to_vec().into(),
            );
        }
        (run.copied, run.packer) = (run.journal.len(), copies.into_packer().unwrap_or_default());
        run.append(&new_run.record);
        Some(run)
    }

    fn events(&self) -> Vec<HistoryEvent> {
        let histories =
            self.wholes.iter().enumerate().map(|(index, whole)| match index < self.copied {
                true => whole.clone(),
                false => Record::decode(whole.clone()).unwrap().history,
            });
        histories.flat_map(|history| History::decode(history).unwrap().events).collect()
    }

    fn append(&mut self, record: &Record) {
        let (seq, mut stored) = (self.state.core.seq, record.encode());
        self.wholes.push(stored.clone());
        if stored.len() >= LARGE {
            let packed = self.packer.pack(seq, record);
            self.state.note_stored(&packed.stored);
            stored = packed.bytes;
        }
        self.journal.push((seq, stored));
    }

    /// `None` if the step has terminated the run.
    fn step(&mut self, input: Input) -> Option<Reply> {
        self.now.seed += 1;
        let transition =
            with_env(&self.limits, |env| handle(&mut self.state, input, &mut self.now, env));
        let transition = transition.unwrap();
        transition.record.iter().for_each(|record| self.append(record));
        assert!(transition.reply.is_ok() || !self.state.is_open(), "{:?}", transition.reply);
        transition.reply.ok()
    }

    pub(super) fn signal(&mut self, data: &[u8]) {
        let (signal_name, input) = ("message".to_owned(), Some(payloads(data)));
        let request = SignalWorkflowExecutionRequest { signal_name, input, ..Default::default() };
        self.step(Input::Signal(Box::new(request)));
    }

    pub(super) fn claim_task(&mut self) -> WorkflowTask {
        let task = self.state.core.workflow_task.as_ref().unwrap();
        let claim = StartWorkflowTask {
            worker: WorkerId::default(),
            scheduled_event_id: task.scheduled_event_id,
            attempt: task.attempt,
            request_id: self.now.seed.to_string(),
            identity: "worker".to_owned(),
            sticky: false,
            version: None,
            build: None,
            reserved: None,
            directive: None,
        };
        let Some(Reply::WorkflowTask(task)) = self.step(Input::StartWorkflowTask(claim)) else {
            panic!("no workflow task");
        };
        *task
    }

    pub(super) fn complete_task(&mut self, task: &WorkflowTask, commands: Vec<Command>) {
        let request = RespondWorkflowTaskCompletedRequest { commands, ..Default::default() };
        let (token, nexus_endpoints) = (task.token.clone(), Default::default());
        let completed =
            WorkflowTaskCompleted { token, request, nexus_endpoints, worker_started: None };
        self.step(Input::WorkflowTaskCompleted(Box::new(completed)));
    }

    pub(super) fn complete(&mut self, commands: Vec<Command>) {
        let task = self.claim_task();
        self.complete_task(&task, commands);
    }

    /// Starts the oldest pending activity.
    pub(super) fn claim_activity(&mut self) -> Bytes {
        let (id, activity) = self.state.activities.iter().next().unwrap();
        let claim = StartActivityTask {
            scheduled_event_id: *id,
            attempt: activity.attempt,
            stamp: activity.stamp,
            request_id: self.now.seed.to_string(),
            identity: "worker".to_owned(),
            version: None,
            directive: None,
            sdk: Default::default(),
            control_queue: String::new(),
        };
        let Some(Reply::ActivityTask(task)) = self.step(Input::StartActivityTask(claim)) else {
            panic!("no activity task");
        };
        task.task_token.clone()
    }

    pub(super) fn heartbeat(&mut self, attempt: &Bytes, data: &[u8]) {
        let target = ActivityTarget::Token(token::activity_task(attempt).unwrap());
        self.step(Input::ActivityTaskHeartbeat(target, Some(payloads(data)), String::new()));
    }

    pub(super) fn complete_activity(&mut self, attempt: &Bytes, data: &[u8]) {
        let target = ActivityTarget::Token(token::activity_task(attempt).unwrap());
        let result = Some(payloads(data));
        let completed = ActivityCompleted { result, identity: String::new(), worker_version: None };
        self.step(Input::ActivityTaskCompleted(target, Box::new(completed)));
    }

    pub(super) fn finish_activity(&mut self, result: &[u8]) {
        let attempt = self.claim_activity();
        self.complete_activity(&attempt, result);
    }
}

fn with_env<T>(limits: &Limits, decide: impl FnOnce(Env<'_>) -> T) -> T {
    let namespace = Namespace {
        id: Uuid::from_u128(7),
        name: "default".into(),
        retention: Duration::from_secs(86_400),
        is_archived: false,
        search_attributes: Default::default(),
    };
    decide(Env {
        namespace: &namespace,
        limits,
        routing: &Routing::default(),
        memory_is_full: false,
    })
}

/// Bytes that do not compress.
pub(super) fn noise(seed: u64, size: usize) -> Vec<u8> {
    let mut bytes = vec![0; size];
    fastrand::Rng::with_seed(seed).fill(&mut bytes);
    bytes
}

pub(super) fn payloads(data: &[u8]) -> Payloads {
    let metadata = [("encoding".to_owned(), Bytes::from_static(b"binary/plain"))].into();
    Payloads {
        payloads: vec![Payload { metadata, data: data.to_vec().into(), ..Default::default() }],
    }
}

fn queue() -> TaskQueue {
    TaskQueue { name: "q".to_owned(), ..Default::default() }
}

pub(super) fn activity(id: u64, input: &[u8]) -> Command {
    let attributes = ScheduleActivityTaskCommandAttributes {
        activity_id: id.to_string(),
        activity_type: Some(ActivityType { name: "model".to_owned() }),
        task_queue: Some(queue()),
        input: Some(payloads(input)),
        start_to_close_timeout: Some(wire(Duration::from_secs(60))),
        ..Default::default()
    };
    let attributes = Some(Attributes::ScheduleActivityTaskCommandAttributes(attributes));
    Command {
        command_type: CommandType::ScheduleActivityTask.into(),
        attributes,
        ..Default::default()
    }
}

pub(super) fn marker(data: &[u8]) -> Command {
    let attributes = RecordMarkerCommandAttributes {
        marker_name: "local".to_owned(),
        details: [("result".to_owned(), payloads(data))].into(),
        ..Default::default()
    };
    let attributes = Some(Attributes::RecordMarkerCommandAttributes(attributes));
    Command { command_type: CommandType::RecordMarker.into(), attributes, ..Default::default() }
}
