//! A world of a few runs: does what a server does around the machine, without waiting for anything. Each step is
//! checked (`check.rs`, `audit.rs`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use proto::temporal::api::enums::v1::{TaskQueueType, WorkflowExecutionStatus};
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;
use uuid::Uuid;

use super::audit::Audit;
use super::check;
use super::reasons::{self, CanceledChains, Excuses, Retry};
use crate::machine::{
    ActivityTaskOffer, AddressedMessage, Effect, ExecutionState as _, Message, MessageAnswer,
    Observation, Reply, UpdateNews, WorkflowTask, WorkflowTaskOffer,
};
use crate::routing::deployment::{Deployment, Directive, Routing};
use crate::search::search_attributes::SearchAttributeType;
use crate::values::downtime::Downtime;
use crate::values::ids::{EventId, Now};
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::workflow::input::Input;
use crate::workflows::workflow::record::Record;
use crate::workflows::workflow::step::Step;
use crate::workflows::workflow::transition::{NewRun, Transition};
use crate::workflows::workflow::{
    self, StartInput, StartReply, State, ready, server_came_back, snapshot, start,
};
use crate::{Env, Namespace};

pub(super) struct World {
    pub(super) now: Timestamp,
    /// When the database has last lost commits.
    pub(super) commits_lost_at: Option<Timestamp>,
    /// How far `now` is ahead of the wall clock.
    pub(super) ahead: std::time::Duration,
    seed: u64,
    task_id: i64,
    pub(super) namespace: Namespace,
    pub(super) limits: Limits,
    pub(super) memory_is_full: bool,
    /// The routing of the namespace's deployments.
    pub(super) routing: Routing,
    pub(super) deployments: BTreeMap<String, Deployment>,
    /// In the order in which they were opened.
    pub(super) runs: Vec<Run>,
    /// Messages and answers on their way between runs.
    pub(super) deliveries: VecDeque<Delivery>,
    pub(super) jobs: super::jobs::Jobs,
    canceled_chains: CanceledChains,
    /// What has happened and was not shown yet.
    pub(super) happened: Vec<Happened>,
}

/// A run, as a shard and a store know it.
pub(super) struct Run {
    /// `order-1` for the first run of its workflow id, then `order-1/2`.
    pub(super) label: String,
    pub(super) state: State,
    pub(super) journal: Vec<Bytes>,
    /// The fold of the journal, record by record.
    folded: Option<State>,
    /// A snapshot, and how many records it covers.
    snapshot: Option<(usize, Bytes)>,
    pub(super) audit: Audit,
    /// The last offer of a workflow task, and of each activity's attempt.
    pub(super) workflow_offer: Option<WorkflowTaskOffer>,
    pub(super) activity_offers: BTreeMap<EventId, ActivityTaskOffer>,
    /// Scheduled events whose last offer a worker has claimed, successfully or not: the offer has left its queue.
    pub(super) claimed_offers: BTreeSet<EventId>,
    /// The last workflow task that a worker got.
    pub(super) task: Option<WorkflowTask>,
    /// The last token that a worker got for each activity id.
    pub(super) activity_tokens: BTreeMap<String, Bytes>,
    /// The deadline as it was last shown.
    pub(super) shown_deadline: Option<Timestamp>,
    /// How often its start was observed.
    observed_starts: usize,
    /// The status of each close that was observed.
    observed_closes: Vec<WorkflowExecutionStatus>,
    /// Its retention has passed when the world had this many runs. It cannot be found any more.
    pub(super) gone_at: Option<usize>,
    pub(super) retry: Retry,
}

/// A message or an answer on its way between runs.
#[derive(Clone, Debug)]
pub(super) enum Delivery {
    Message { from: usize, sent: Box<AddressedMessage> },
    Answer { to: usize, seq: u64, answer: MessageAnswer },
}

/// What one step did to one run.
#[derive(Debug)]
pub(super) struct Happened {
    pub(super) run: usize,
    pub(super) record: Option<Record>,
    pub(super) effects: Vec<Effect>,
    pub(super) updates: Vec<UpdateNews>,
}

/// Why a step broke an invariant.
pub(super) type Broken = String;

impl World {
    pub(super) fn new(seed: u64) -> Self {
        let namespace = Namespace {
            id: Uuid::from_u128(0x5f),
            name: "default".into(),
            retention: std::time::Duration::from_secs(24 * 3600),
            is_archived: false,
            search_attributes: [
                ("CustomKeyword".to_owned(), SearchAttributeType::Keyword),
                ("CustomInt".to_owned(), SearchAttributeType::Int),
            ]
            .into(),
        };
        Self {
            // 2024-01-01T00:00:00Z: a full minute, for crons.
            now: Timestamp(1_704_067_200_000_000_000),
            commits_lost_at: None,
            ahead: std::time::Duration::ZERO,
            seed,
            task_id: 1000,
            namespace,
            limits: Limits::default(),
            memory_is_full: false,
            routing: Routing::default(),
            deployments: BTreeMap::new(),
            runs: Vec::new(),
            deliveries: VecDeque::new(),
            jobs: BTreeMap::new(),
            canceled_chains: CanceledChains::default(),
            happened: Vec::new(),
        }
    }

    /// A random number. It is independent of the numbers that steps draw.
    fn draw(&mut self) -> u64 {
        self.seed = self.seed.wrapping_add(1);
        let mut z = self.seed.wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn moment(&mut self) -> Now {
        Now {
            time: self.now,
            ahead: self.ahead,
            set_back_to: Timestamp::MIN,
            seed: self.draw(),
            task_id: self.task_id,
        }
    }

    /// The current run of a workflow id.
    pub(super) fn current(&self, workflow_id: &str) -> Option<usize> {
        self.runs
            .iter()
            .rposition(|run| *run.state.workflow_id == *workflow_id)
            .filter(|run| self.runs[*run].gone_at.is_none())
    }

    pub(super) fn by_run_id(&self, run_id: Uuid) -> Option<usize> {
        let is_it = |run: &Run| run.state.run_id == run_id && run.gone_at.is_none();
        self.runs.iter().position(is_it)
    }

    /// The retention of a run passes, if the run has closed and has no messages left.
    pub(super) fn expire(&mut self, run: usize) -> Result<(), &'static str> {
        let (count, run) = (self.runs.len(), &mut self.runs[run]);
        if run.state.is_open() || !run.state.outbox.is_empty() {
            return Err("it is still needed");
        }
        run.gone_at.get_or_insert(count);
        Ok(())
    }

    /// One input to one run.
    pub(super) fn step(
        &mut self,
        run: usize,
        input: Input,
    ) -> Result<Result<Reply, Rejection>, Broken> {
        let mut now = self.moment();
        let env = Env {
            namespace: &self.namespace,
            limits: &self.limits,
            routing: &self.routing,
            memory_is_full: self.memory_is_full,
        };
        let before = self.runs[run].state.clone();
        let row_before = check::listed(&before, &self.namespace);
        let claimed = self.runs[run].claimed_offer(&input, &self.routing);
        self.runs[run].claimed_offers.extend(claimed);
        super::stub::steps_alike(&before, &input, &now, env)?;
        let excuses = Excuses::of(&self.runs[run], &input, &self.limits);
        self.canceled_chains.note_request(&before, &input);
        let outcome = workflow::handle(&mut self.runs[run].state, input, &mut now, env);
        self.task_id = now.task_id;
        let answer = outcome.as_ref().and_then(|transition| transition.reply.as_ref());
        excuses.check(answer, &self.runs[run].state)?;
        match outcome {
            Ok(transition) => {
                let row = check::listed(&self.runs[run].state, &self.namespace);
                if row != row_before && !transition.row_changed {
                    return Err(format!("the row changed: {row_before} to {row}"));
                }
                self.committed(run, transition)
            }
            Err(rejection) => {
                check::unchanged(&before, &self.runs[run].state)
                    .map_err(|e| format!("{rejection} changed something: {e}"))?;
                if claimed.is_some() {
                    self.runs[run].check(self.now)?;
                }
                Ok(Err(rejection))
            }
        }
    }

    /// Writes an event as a reset does when it copies the event, and schedules the workflow task that follows.
    pub(super) fn reapply(&mut self, run: usize, attributes: Attributes) -> Result<(), Broken> {
        let mut now = self.moment();
        let env = Env {
            namespace: &self.namespace,
            limits: &self.limits,
            routing: &self.routing,
            memory_is_full: self.memory_is_full,
        };
        let mut step = Step::begin(&mut self.runs[run].state, &mut now, env);
        step.write(attributes);
        step.ensure_workflow_task();
        let transition = step.finish(Reply::Done);
        self.task_id = now.task_id;
        self.committed(run, transition).map(drop)
    }

    /// A start, a signal with start, or the start of a child.
    pub(super) fn start(
        &mut self,
        workflow_id: &str,
        input: StartInput,
    ) -> Result<Result<StartReply, Rejection>, Broken> {
        let mut now = self.moment();
        let env = Env {
            namespace: &self.namespace,
            limits: &self.limits,
            routing: &self.routing,
            memory_is_full: self.memory_is_full,
        };
        let current = self.current(workflow_id);
        let before = current.map(|run| self.runs[run].state.clone());
        super::stub::starts_alike(before.as_ref(), &input, &now, env)?;
        let state = current.map(|run| &mut self.runs[run].state);
        let outcome = start(state, input, &mut now, env);
        self.task_id = now.task_id;
        match outcome {
            Ok(outcome) => {
                if let (Some(run), Some(transition)) = (current, outcome.current) {
                    let _ = self.committed(run, transition)?;
                }
                if let Some(new_run) = outcome.new_run {
                    self.opened(*new_run)?;
                }
                Ok(Ok(outcome.reply))
            }
            Err(rejection) => {
                if let (Some(run), Some(before)) = (current, before) {
                    check::unchanged(&before, &self.runs[run].state)
                        .map_err(|e| format!("{rejection} changed something: {e}"))?;
                }
                Ok(Err(rejection))
            }
        }
    }

    fn committed(
        &mut self,
        run: usize,
        transition: Transition,
    ) -> Result<Result<Reply, Rejection>, Broken> {
        if let Some(record) = &transition.record {
            self.runs[run].append(record)?;
        }
        let Run { state, retry, .. } = &mut self.runs[run];
        *retry = retry.after(state, transition.reply.as_ref());
        reasons::check_updates(state, transition.reply.as_ref(), &transition.updates)?;
        self.canceled_chains.note_end(state, &transition.effects);
        let updates = transition.updates;
        self.carry_out(run, transition.record, transition.effects, updates);
        if let Some(new_run) = transition.successor {
            self.opened(*new_run)?;
        }
        self.note_reply(run, &transition.reply);
        self.runs[run].check(self.now)?;
        check::one_open_run(&self.runs)?;
        Ok(transition.reply)
    }

    fn opened(&mut self, new_run: NewRun) -> Result<(), Broken> {
        let id = &new_run.state.workflow_id;
        let earlier = self.runs.iter().filter(|r| r.state.workflow_id == *id);
        let label = match earlier.count() {
            0 => id.to_string(),
            count => format!("{id}/{}", count + 1),
        };
        let mut run = Run::new(label, new_run.state);
        run.audit.copying = true;
        for record in &new_run.copied {
            run.append(record)?;
        }
        run.audit.copying = false;
        run.append(&new_run.record)?;
        check::spaced(&self.runs, &run, &self.limits)?;
        self.canceled_chains.check(&run)?;
        self.runs.push(run);
        let index = self.runs.len() - 1;
        self.carry_out(index, Some(new_run.record), new_run.effects, Vec::new());
        self.runs[index].check(self.now)?;
        check::one_open_run(&self.runs)
    }

    /// A reset, as a shard carries it out.
    pub(super) fn reset(
        &mut self,
        base: usize,
        request: ResetWorkflowExecutionRequest,
    ) -> Result<Result<Uuid, Rejection>, Broken> {
        let mut now = self.moment();
        let workflow_id = self.runs[base].state.workflow_id.clone();
        let current = self.current(&workflow_id);
        let mut chain = vec![base];
        while let Some(next) = self.continued(chain[chain.len() - 1]) {
            chain.push(next);
        }
        let last = chain[1..].last().map(|run| &self.runs[*run].state);
        let waiting = last.map_or_else(Vec::new, |last| last.buffered_events().cloned().collect());
        let mut successors = Vec::new();
        for run in &chain[1..] {
            let events = self.runs[*run].audit.history.clone();
            match workflow::taken_over(events, &request) {
                Ok(events) => successors.extend(events),
                Err(rejection) => return Ok(Err(rejection)),
            }
        }
        let journal = self.runs[base].journal.iter();
        let input = workflow::ResetInput {
            successors,
            base: journal
                .map(|bytes| Record::decode(bytes.clone()).map_err(|error| error.to_string()))
                .collect::<Result<_, _>>()?,
            inputs: Vec::new(),
            waiting,
            stream_marks: None,
            is_continuation: false,
            request: Box::new(request),
        };
        let env = Env {
            namespace: &self.namespace,
            limits: &self.limits,
            routing: &self.routing,
            memory_is_full: self.memory_is_full,
        };
        let (base, current) = (&self.runs[base].state, current.map(|run| &self.runs[run].state));
        let outcome = workflow::reset(base, current, input, &mut now, env);
        self.task_id = now.task_id;
        let workflow::ResetOutcome { steps, new_run } = match outcome {
            Ok(outcome) => outcome,
            Err(rejection) => return Ok(Err(rejection)),
        };
        for (run_id, input) in steps {
            let run = self.by_run_id(run_id).ok_or("no such run")?;
            let _ = self.step(run, input)?;
        }
        let run_id = new_run.state.run_id;
        self.opened(*new_run)?;
        Ok(Ok(run_id))
    }

    fn continued(&self, run: usize) -> Option<usize> {
        let state = &self.runs[run].state;
        let continued = state.core.status == WorkflowExecutionStatus::ContinuedAsNew;
        let next = state.successor_run_id().filter(|_| continued)?;
        self.by_run_id(Uuid::parse_str(next).ok()?)
    }

    /// Remembers what a worker got.
    fn note_reply(&mut self, run: usize, reply: &Result<Reply, Rejection>) {
        let run = &mut self.runs[run];
        match reply {
            Ok(Reply::WorkflowTask(task)) => run.task = Some((**task).clone()),
            Ok(Reply::WorkflowTaskCompleted(reply)) => {
                run.task = reply.workflow_task.clone().or(run.task.take());
                for task in &reply.activity_tasks {
                    run.activity_tokens.insert(task.activity_id.clone(), task.task_token.clone());
                }
            }
            Ok(Reply::ActivityTask(task)) => {
                run.activity_tokens.insert(task.activity_id.clone(), task.task_token.clone());
            }
            _ => {}
        }
    }

    fn carry_out(
        &mut self,
        run: usize,
        record: Option<Record>,
        effects: Vec<Effect>,
        updates: Vec<UpdateNews>,
    ) {
        for effect in &effects {
            match effect {
                Effect::OfferWorkflowTask(offer) => {
                    let run = &mut self.runs[run];
                    run.claimed_offers.remove(&offer.scheduled_event_id);
                    run.workflow_offer = Some(offer.clone());
                }
                Effect::OfferActivityTask(offer) => {
                    let run = &mut self.runs[run];
                    run.claimed_offers.remove(&offer.scheduled_event_id);
                    run.activity_offers.insert(offer.scheduled_event_id, offer.clone());
                }
                Effect::Withdraw(id) => {
                    let run = &mut self.runs[run];
                    run.workflow_offer.take_if(|offer| offer.scheduled_event_id == *id);
                    run.activity_offers.remove(id);
                }
                Effect::WithdrawAll => {
                    self.runs[run].workflow_offer = None;
                    self.runs[run].activity_offers.clear();
                }
                Effect::Send(sent) => self
                    .deliveries
                    .push_back(Delivery::Message { from: run, sent: Box::new(sent.clone()) }),
                Effect::Observe(Observation::RunStarted { .. }) => {
                    self.runs[run].observed_starts += 1;
                }
                Effect::Observe(Observation::RunClosed { status, .. }) => {
                    self.runs[run].observed_closes.push(*status);
                }
                // Stories give these answers in their own lines.
                Effect::Call(_) | Effect::Observe(_) => {}
                Effect::RunBatchOperation | Effect::CheckStream => panic!("of another kind"),
                Effect::OfferFunctionCall(_) => panic!("a run is no function run"),
            }
        }
        self.happened.push(Happened { run, record, effects, updates });
    }

    /// Delivers something. The answer to a message is then on its way.
    pub(super) fn deliver(&mut self, delivery: Delivery) -> Result<Delivered, Broken> {
        match delivery {
            Delivery::Message { from, sent } => {
                let seq = sent.seq;
                let answer = self.receive(*sent)?;
                let read = MessageAnswer::from_bytes(answer.to_bytes());
                let answer = read.ok_or("an answer cannot be read")?;
                if answer != MessageAnswer::TooEarly(()) {
                    self.deliveries.push_back(Delivery::Answer {
                        to: from,
                        seq,
                        answer: answer.clone(),
                    });
                }
                Ok(Delivered::Message(answer))
            }
            Delivery::Answer { to, seq, answer } => {
                // Rejected when it exceeds the run's limits. The next delivery then finds the run closed.
                let _ = self.step(to, Input::MessageAnswered(seq, answer))?;
                Ok(Delivered::Answer)
            }
        }
    }

    fn receive(&mut self, sent: AddressedMessage) -> Result<MessageAnswer, Broken> {
        // As if it came from another node.
        let message =
            Message::from_bytes(sent.message.to_bytes()).ok_or("a message cannot be read")?;
        if message != sent.message {
            return Err(format!("{message:?} was {:?}", sent.message));
        }
        if let Message::JobRequest(request) = &message {
            return Ok(self.request_job(request));
        }
        if let Message::StartChild(child) = message {
            let started = self.start(&sent.id, StartInput::Child(child))?;
            return Ok(match started {
                Ok(reply) => MessageAnswer::Started(reply.run_id.to_string()),
                Err(Rejection::AlreadyStarted { .. }) => MessageAnswer::AlreadyExists(()),
                Err(Rejection::InvalidArgument(_) | Rejection::FailedPrecondition(_)) => {
                    MessageAnswer::OverrideRefused(())
                }
                Err(rejection) => return Err(format!("a child's start was refused: {rejection}")),
            });
        }
        let to = match sent.run_id {
            Some(run_id) => {
                self.by_run_id(run_id).filter(|run| *self.runs[*run].state.workflow_id == *sent.id)
            }
            None => self.current(&sent.id),
        };
        let Some(mut to) = to else {
            return Ok(message.answer_for_missing());
        };
        while let Some(run_id) = super::stub::forwards_alike(&self.runs[to].state, &message)? {
            let Some(next) = self.by_run_id(run_id) else {
                return Ok(message.answer_for_missing());
            };
            to = next;
        }
        match self.step(to, Input::Message(message))? {
            Ok(Reply::MessageAnswer(answer)) => Ok(answer),
            other => Err(format!("a message was answered with {other:?}")),
        }
    }

    /// The next deadline of all runs.
    pub(super) fn next_deadline(&self) -> Option<(Timestamp, usize)> {
        let due = |(index, run): (usize, &Run)| Some((run.state.next_deadline()?, index));
        self.runs.iter().enumerate().filter_map(due).min()
    }

    /// The server crashes and starts again, perhaps with a clock that is behind. What was only in memory is lost.
    pub(super) fn crash(&mut self, back: std::time::Duration) -> Result<(), Broken> {
        let back = i64::try_from(back.as_nanos()).map_err(|error| error.to_string())?;
        self.now = Timestamp(self.now.0 - back);
        self.deliveries.clear();
        for index in 0..self.runs.len() {
            let run = &mut self.runs[index];
            run.state = run.load()?;
            run.retry = Retry::None;
            run.workflow_offer = None;
            run.activity_offers.clear();
            run.claimed_offers.clear();
            server_came_back(&mut run.state, Downtime::restart(self.now));
            workflow::note_lost_commits(&mut run.state, self.commits_lost_at);
            let effects = ready(&mut run.state, self.now);
            self.carry_out(index, None, effects, Vec::new());
            self.runs[index].check(self.now)?;
        }
        Ok(())
    }

    /// Every message that is not answered is sent once more.
    pub(super) fn resend(&mut self) {
        for index in 0..self.runs.len() {
            let state = &self.runs[index].state;
            let sent = state.outbox.iter().filter_map(|(seq, _)| state.message(*seq));
            let sent = sent.map(|sent| Delivery::Message { from: index, sent: Box::new(sent) });
            self.deliveries.extend(sent);
        }
    }
}

/// The result of a delivery.
#[derive(Debug)]
pub(super) enum Delivered {
    Message(MessageAnswer),
    Answer,
}

impl Run {
    fn new(label: String, state: State) -> Self {
        Self {
            label,
            state,
            journal: Vec::new(),
            folded: None,
            snapshot: None,
            audit: Audit::default(),
            workflow_offer: None,
            activity_offers: BTreeMap::new(),
            claimed_offers: BTreeSet::new(),
            task: None,
            activity_tokens: BTreeMap::new(),
            shown_deadline: None,
            observed_starts: 0,
            observed_closes: Vec::new(),
            gone_at: None,
            retry: Retry::None,
        }
    }

    /// The offer that this input claims, if it can have reached the worker.
    fn claimed_offer(&self, input: &Input, routing: &Routing) -> Option<EventId> {
        let route = |kind, queue: &str, directive: &Directive| {
            routing.route(kind, queue, &self.state.workflow_id, directive)
        };
        match input {
            Input::StartActivityTask(claim) => {
                let offer = self.activity_offers.get(&claim.scheduled_event_id)?;
                let kind = TaskQueueType::Activity;
                let reaches = (offer.attempt, offer.stamp) == (claim.attempt, claim.stamp)
                    && claim.directive.as_ref() == Some(&offer.directive)
                    && route(kind, &offer.task_queue, &offer.directive) == claim.version;
                reaches.then_some(offer.scheduled_event_id)
            }
            Input::StartWorkflowTask(claim) => {
                // Each offer that leaves its queue gets a new request id, so a repetition of a claim takes none.
                let started =
                    self.state.core.workflow_task.as_ref().and_then(|task| task.started.as_ref());
                let is_repetition =
                    started.is_some_and(|started| *started.request_id == claim.request_id);
                let offer = self.workflow_offer.as_ref().filter(|_| !is_repetition)?;
                let to = if claim.sticky {
                    offer.sticky_queue.as_ref()?;
                    self.state.effective_version()
                } else {
                    route(TaskQueueType::Workflow, &offer.task_queue, &offer.directive)
                };
                let reaches = offer.scheduled_event_id == claim.scheduled_event_id
                    && offer.attempt == claim.attempt
                    && offer.reserved == claim.reserved
                    && claim.directive.as_ref() == Some(&offer.directive)
                    && to == claim.version;
                reaches.then_some(offer.scheduled_event_id)
            }
            _ => None,
        }
    }

    fn append(&mut self, record: &Record) -> Result<(), Broken> {
        self.journal.push(record.encode_to_vec().into());
        match &mut self.folded {
            Some(state) => state.apply_record(record, false).map_err(|error| error.to_string())?,
            None => self.folded = Some(self.load()?),
        }
        self.audit.record(record)
    }

    /// The state from the journal alone.
    fn load(&self) -> Result<State, Broken> {
        self.load_from(None)
    }

    fn load_from(&self, snapshot: Option<&(usize, Bytes)>) -> Result<State, Broken> {
        let (skip, bytes) = snapshot.map_or((0, None), |(seq, b)| (*seq, Some(b.clone())));
        workflow::load(
            Arc::clone(&self.state.workflow_id),
            self.state.run_id,
            bytes,
            self.journal.iter().skip(skip).cloned(),
        )
        .map_err(|error| error.to_string())
    }

    /// The invariants of one run.
    fn check(&mut self, now: Timestamp) -> Result<(), Broken> {
        let state = &self.state;
        if state.core.seq != self.journal.len() as u64 {
            return Err(format!("seq {} of {} records", state.core.seq, self.journal.len()));
        }
        let folded = self.folded.clone().ok_or("no record")?;
        check::same(&folded, state).map_err(|e| format!("the fold differs: {e}"))?;
        let bytes = snapshot(state).ok_or("no snapshot")?;
        let taken = (self.journal.len(), bytes);
        let decoded = self.load_from(Some(&taken))?;
        check::same(&decoded, state).map_err(|e| format!("the snapshot differs: {e}"))?;
        // From the beginning, and from an old snapshot. Only now and then, because each reads all records since.
        if self.journal.len().is_multiple_of(8) {
            let loaded = self.load()?;
            check::same(&loaded, state).map_err(|e| format!("from the journal: {e}"))?;
            if self.snapshot.is_some() {
                let loaded = self.load_from(self.snapshot.as_ref())?;
                check::same(&loaded, state).map_err(|e| format!("from a snapshot: {e}"))?;
            }
            check::attempts(state, &self.journal)?;
            self.snapshot = Some(taken);
        }
        self.audit.agrees_with(state)?;
        let (starts, closes) = (self.observed_starts, &self.observed_closes);
        let status = state.core.status;
        if starts != 1 || closes.as_slice() != (!state.is_open()).then_some(status).as_slice() {
            return Err(format!(
                "{status:?}, but observed {starts} starts and the closes {closes:?}"
            ));
        }
        check::nothing_is_forgotten(self, folded, now)
    }
}
