//! A schedule and its workflows, which run until the test ends them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, RecurringAction, RecurringState, RecurringWork, RunOutcome,
};
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::{
    ScheduleOverlapPolicy as Overlap, WorkflowExecutionStatus as Status, WorkflowIdReusePolicy,
};
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{
    IntervalSpec, Schedule, ScheduleAction, SchedulePatch, SchedulePolicies, ScheduleSpec,
};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    CreateScheduleRequest, DescribeScheduleResponse, PatchScheduleRequest, UpdateScheduleRequest,
};
use uuid::Uuid;

use crate::machine::{
    ActionClosed, AddressedMessage, Effect, ExecutionState, IndexRow, Message, MessageAnswer,
    StartScheduled, StopAction,
};
use crate::search::search_attributes::value::Value;
use crate::tests::world::{self, Outcome, Tested};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::schedule::record::ChangeKind;
use crate::workflows::schedule::{self, Input, State, create};

pub(super) const SECOND: i64 = 1_000_000_000;
/// 2026-11-22T12:00:00Z.
pub(super) const NOON: i64 = 1_795_348_800 * SECOND;

pub(super) struct Workflow {
    pub(super) run_id: Uuid,
    pub(super) number: u64,
}

pub(super) struct World {
    schedule: world::World<State>,
    /// All changes so far.
    pub(super) changes: Vec<ChangeKind>,
    /// Messages that are not delivered yet.
    pub(super) sent: VecDeque<AddressedMessage>,
    pub(super) running: BTreeMap<String, Workflow>,
    /// Workflow ids that were used.
    used: BTreeSet<String>,
    /// The workflow of each start.
    pub(super) started: BTreeMap<u64, (String, Uuid)>,
    pub(super) log: Vec<String>,
}

impl Tested for State {
    const REWRITES_ROW: bool = true;
    const SHORT_JOURNAL: usize = 20;

    fn deadline() -> Input {
        Input::Deadline
    }

    fn may_follow_the_end(input: &Input) -> bool {
        matches!(input, Input::ActionClosed(_) | Input::MessageAnswered(..))
    }

    fn check(&self, _: &world::World<Self>, loaded: &Self) {
        // A step with much to do may have searched less far ahead.
        assert!(self.due_at() <= loaded.due_at());
        // Lists show what the journal contains.
        assert!(loaded.upcoming().starts_with(self.upcoming()));
        // One record can replace the journal. A load is slow, so only some steps try that.
        if self.core.seq.is_multiple_of(8) {
            let mut restarted = self.clone();
            let record = restarted.restart_journal();
            let folded: Self =
                crate::machine::load(self.id.clone(), self.run_id, None, [record]).unwrap();
            assert_eq!(folded.core, restarted.core);
        }
    }
}

/// A schedule that is due at this interval.
pub(super) fn every(seconds: i64, policy: Overlap) -> Schedule {
    let interval =
        IntervalSpec { interval: Some(proto::Duration { seconds, nanos: 0 }), phase: None };
    let start = NewWorkflowExecutionInfo {
        workflow_id: "w".to_owned(),
        workflow_type: Some(WorkflowType { name: "W".to_owned() }),
        task_queue: Some(TaskQueue { name: "q".to_owned(), ..TaskQueue::default() }),
        ..NewWorkflowExecutionInfo::default()
    };
    Schedule {
        spec: Some(ScheduleSpec { interval: vec![interval], ..ScheduleSpec::default() }),
        action: Some(ScheduleAction { action: Some(Action::StartWorkflow(start)) }),
        policies: Some(SchedulePolicies {
            overlap_policy: policy as i32,
            ..SchedulePolicies::default()
        }),
        state: None,
    }
}

/// Adds the option `catch-up=once`.
pub(super) fn catch_up_once(schedule: &mut Schedule) {
    let spec = schedule.spec.as_mut().expect("a spec");
    let seconds = spec.interval.remove(0).interval.expect("an interval").seconds;
    spec.cron_string = vec![format!("@every {seconds}s # steadfast: catch-up=once")];
    schedule::spec::canonicalize(spec).expect("valid");
}

impl World {
    pub(super) fn new(schedule: Schedule) -> Self {
        Self::with_patch(schedule, None)
    }

    pub(super) fn with_patch(schedule: Schedule, patch: Option<SchedulePatch>) -> Self {
        Self::with_clock_behind(schedule, patch, 0)
    }

    /// The wall clock was set back before the schedule is created at noon.
    pub(super) fn with_clock_behind(
        schedule: Schedule,
        patch: Option<SchedulePatch>,
        seconds: i64,
    ) -> Self {
        let mut world = Self {
            schedule: world::World::default(),
            changes: Vec::new(),
            sent: VecDeque::new(),
            running: BTreeMap::new(),
            used: BTreeSet::new(),
            started: BTreeMap::new(),
            log: Vec::new(),
        };
        world.schedule.now.time = Timestamp(NOON + seconds * SECOND);
        world.schedule.now.ahead = world.schedule.now.time.since(Timestamp(NOON));
        let request = CreateScheduleRequest {
            schedule_id: "s".to_owned(),
            request_id: "create".to_owned(),
            schedule: Some(schedule),
            initial_patch: patch,
            ..CreateScheduleRequest::default()
        };
        let (created, outcome) = world.schedule.start(create, request.clone());
        let created = created.expect("created");
        world.keep(outcome);
        // A repeated request finds the schedule. Another request is refused.
        let (again, _) = world.schedule.start(create, request.clone());
        assert!(again.is_some_and(|again| again.run_id == created.run_id && !again.started));
        let other = CreateScheduleRequest { request_id: "other".to_owned(), ..request };
        let (_, refused) = world.schedule.start(create, other);
        assert!(matches!(refused.reply, Some(Err(Rejection::ScheduleExists { .. }))));
        world
    }

    fn keep(&mut self, outcome: Outcome<State>) {
        self.changes.extend(outcome.changes.into_iter().filter_map(|change| change.kind));
        self.sent.extend(messages(outcome.effects));
    }

    pub(super) fn state(&self) -> &State {
        self.schedule.state.as_ref().expect("created")
    }

    /// The server's time, in nanoseconds.
    pub(super) fn time(&self) -> i64 {
        self.schedule.now.time.0
    }

    pub(super) fn input(&mut self, input: Input) -> Result<(), Rejection> {
        let mut outcome = self.schedule.step(input);
        let reply = outcome.reply.take();
        self.keep(outcome);
        reply.expect("one step").map(drop)
    }

    /// The server restarts, and repeats its messages.
    pub(super) fn crash(&mut self) {
        self.sent.clear();
        let outcome = self.schedule.crash();
        self.keep(outcome);
    }

    pub(super) fn patch(&mut self, patch: SchedulePatch) {
        let request =
            PatchScheduleRequest { patch: Some(patch), ..PatchScheduleRequest::default() };
        self.input(Input::Patch(Box::new(request))).expect("taken");
        self.deliver();
    }

    pub(super) fn update(&mut self, schedule: Schedule, token: Option<i64>) {
        self.try_update(schedule, token).expect("taken");
    }

    pub(super) fn try_update(
        &mut self,
        schedule: Schedule,
        token: Option<i64>,
    ) -> Result<(), Rejection> {
        let request = UpdateScheduleRequest {
            schedule: Some(schedule),
            conflict_token: token
                .map_or(Bytes::new(), |token| Bytes::copy_from_slice(&token.to_be_bytes())),
            request_id: format!("update-{}", self.changes.len()),
            ..UpdateScheduleRequest::default()
        };
        self.input(Input::Update(Box::new(request)))?;
        self.deliver();
        Ok(())
    }

    /// Time passes, and each deadline is processed.
    pub(super) fn pass(&mut self, seconds: i64) {
        let until = Timestamp(self.time() + seconds * SECOND);
        let mut rounds = 0;
        while let Some(due) = self.state().next_deadline().filter(|due| *due <= until) {
            self.schedule.now.time = due.max(self.schedule.now.time);
            self.input(Input::Deadline).expect("taken");
            self.deliver();
            rounds += 1;
            assert!(rounds < 10_000, "a deadline that stays");
        }
        self.schedule.now.time = until;
    }

    /// The wall clock is set forward or back.
    pub(super) fn set_clock(&mut self, seconds: i64) {
        let now = &mut self.schedule.now;
        let wall = Timestamp(now.wall().0 + seconds * SECOND);
        now.time = now.time.max(wall);
        now.ahead = now.time.since(wall);
        if seconds < 0 {
            now.set_back_to = wall;
        }
    }

    /// What the wall clock shows, in nanoseconds.
    pub(super) fn wall(&self) -> i64 {
        self.schedule.now.wall().0
    }

    /// The schedule has processed all times up to this one, or would do so now.
    pub(super) fn looked_to(&self) -> i64 {
        self.wall().max(self.state().core.processed_to)
    }

    /// Time passes, but no deadline is processed.
    pub(super) fn sleep(&mut self, seconds: i64) {
        self.schedule.now.time.0 += seconds * SECOND;
    }

    /// Delivers all messages.
    pub(super) fn deliver(&mut self) {
        while let Some(sent) = self.sent.pop_front() {
            let seq = sent.seq;
            let answer = self.take(sent);
            self.input(Input::MessageAnswered(seq, answer)).expect("taken");
        }
    }

    /// Delivers a message to its workflow.
    pub(super) fn take(&mut self, sent: AddressedMessage) -> MessageAnswer {
        match sent.message {
            Message::StartScheduled(action) => self.start(&sent.id, *action),
            Message::StopAction(given) => self.stop(&sent.id, &given),
            other => panic!("{other:?}"),
        }
    }

    fn start(&mut self, id: &str, action: StartScheduled) -> MessageAnswer {
        let number = action.watcher.number;
        if let Some((known, run_id)) = self.started.get(&number) {
            assert_eq!(known, id);
            return MessageAnswer::Started(run_id.to_string());
        }
        let reject = WorkflowIdReusePolicy::RejectDuplicate as i32;
        let taken = self.used.contains(id) && action.request.workflow_id_reuse_policy == reject;
        if taken || self.running.contains_key(id) {
            self.log.push(format!("refused {}", short(id)));
            return MessageAnswer::AlreadyExists(());
        }
        let run_id = Uuid::from_u128(u128::from(number) + 1000);
        self.log.push(format!("start {}", short(id)));
        self.used.insert(id.to_owned());
        self.started.insert(number, (id.to_owned(), run_id));
        self.running.insert(id.to_owned(), Workflow { run_id, number });
        MessageAnswer::Started(run_id.to_string())
    }

    fn stop(&mut self, id: &str, given: &StopAction) -> MessageAnswer {
        let running = self.running.get(id);
        if running.is_some_and(|w| w.run_id.to_string() == given.first_execution_run_id) {
            let how = if given.terminate { "terminate" } else { "cancel" };
            self.log.push(format!("{how} {}", short(id)));
        }
        MessageAnswer::Taken(())
    }

    /// A workflow ends. The result can be reported more than once.
    pub(super) fn end(&mut self, id: &str, status: Status) -> ActionClosed {
        let workflow = self.running.remove(id).expect(id);
        self.log.push(format!("end {}", short(id)));
        let failed = status == Status::Failed;
        let failure = proto::temporal::api::failure::v1::Failure {
            message: "boom".to_owned(),
            ..Default::default()
        };
        ActionClosed {
            number: workflow.number,
            first_execution_run_id: workflow.run_id.to_string(),
            status: status as i32,
            result: (status == Status::Completed).then(Default::default),
            failure: failed.then_some(failure),
            end_time: Some(self.time()),
            ..ActionClosed::default()
        }
    }

    /// The oldest workflow ends, and the schedule gets the result.
    pub(super) fn finish(&mut self, status: Status) {
        let oldest = self.running.iter().min_by_key(|(_, w)| w.number);
        let id = oldest.expect("one runs").0.clone();
        let closed = self.end(&id, status);
        self.input(Input::ActionClosed(Box::new(closed))).expect("taken");
        self.deliver();
    }

    pub(super) fn describe(&self) -> DescribeScheduleResponse {
        schedule::describe(self.state(), self.schedule.now.time).expect("it lives")
    }

    pub(super) fn change(&mut self, action: RecurringAction) -> Result<(), Rejection> {
        let request = ChangeRecurringWorkRequest {
            action: action.into(),
            request_id: format!("change-{}", self.changes.len()),
            ..ChangeRecurringWorkRequest::default()
        };
        // The repeat must do nothing.
        for _ in 0..2 {
            self.input(Input::Change(Box::new(request.clone())))?;
        }
        self.deliver();
        Ok(())
    }

    pub(super) fn row(&self) -> IndexRow {
        self.state().row(world::TestEnv::default().env().namespace)
    }

    /// Also checks that a list, and the search for problems, agree with the description.
    pub(super) fn work(&self) -> RecurringWork {
        let (now, row) = (Timestamp(self.wall()), self.row());
        let work = schedule::recurring_work(self.state(), now).expect("it lives");
        let listed = schedule::listed_work("s", &row.memo, now);
        assert_eq!((listed.state, &listed.health), (work.state, &work.health));
        let attention = row.attributes.iter().find(|(name, _)| name == schedule::ATTENTION_TIME);
        let Some((_, Value::Datetime(attention))) = attention else { panic!("{row:?}") };
        let health = work.health.as_ref().filter(|_| work.state() == RecurringState::Ok);
        let may_be_late = health.is_some_and(|it| crate::values::recurring::may_be_late(it, now));
        assert_eq!(*attention <= now.0, work.state().is_problem() || may_be_late);
        work
    }

    /// The oldest first: the due time in seconds after noon, the outcome, and for how many due times it stands.
    pub(super) fn runs(&self) -> Vec<(i64, RunOutcome, u64)> {
        let runs = self.work().runs.into_iter().rev();
        runs.map(|it| (it.due_time.unwrap().seconds - NOON / SECOND, it.outcome(), it.count.max(1)))
            .collect()
    }

    /// Actions; skipped, dropped, missed and buffered starts.
    pub(super) fn counts(&self) -> (i64, i64, i64, i64, i64) {
        let info = self.describe().info.expect("info");
        (
            info.action_count,
            info.overlap_skipped,
            info.buffer_dropped,
            info.missed_catchup_window,
            info.buffer_size,
        )
    }

    /// The events since the last call.
    pub(super) fn take_log(&mut self) -> Vec<String> {
        std::mem::take(&mut self.log)
    }
}

fn messages(effects: Vec<Effect>) -> impl Iterator<Item = AddressedMessage> {
    effects.into_iter().map(|effect| match effect {
        Effect::Send(message) => message,
        other => panic!("a schedule has no use for {other:?}"),
    })
}

/// The time at the end of a workflow id.
fn short(id: &str) -> &str {
    id.rsplit('T').next().unwrap_or(id).trim_end_matches('Z')
}
