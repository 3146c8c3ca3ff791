//! The clients. They start workflows, signal them, and wait for their end.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use client::payload;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::{WorkflowIdConflictPolicy, WorkflowIdReusePolicy};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::{
    DeleteWorkflowExecutionRequest, SignalWithStartWorkflowExecutionRequest,
    StartWorkflowExecutionRequest, TerminateWorkflowExecutionRequest,
};
use tonic::{Code, Status};

use super::context::Context;
use super::decide::start;
use super::ledger::{ExpectedEnd, Signal, Workflow};
use super::plan::Plan;
use super::progress::NUMBER;
use crate::api;
use crate::random::Random;
use crate::world::is_retryable;

/// The name of signals that no plan waits for.
const STRAY: &str = "stray";

/// How many signals a hub gets. They are enough for a snapshot of its state.
const HUB_SIGNALS: u64 = 400;
/// How many clients send them at the same time.
const HUB_SENDERS: u64 = 4;

/// What a client does to a workflow in addition to its plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Intervention {
    None,
    Terminate,
    DeleteOpen,
    DeleteClosed,
}

impl Intervention {
    fn draw(plan: &Plan, random: &mut Random) -> Self {
        match random.below(100) {
            0..6 => Self::Terminate,
            // A deletion deletes only the current run. With several runs, the client does not know which one this is.
            6..10 if plan.has_one_run() => Self::DeleteOpen,
            10..13 if plan.has_one_run() => Self::DeleteClosed,
            _ => Self::None,
        }
    }
}

pub(super) async fn play(context: &Context, id: &str) {
    let mut random = Random::named(context.seed, id);
    let plan = Plan::draw(id, &mut random);
    let client = Client::register(context, &plan);
    if client.start(&mut random).await {
        let intervention = client.intervention(&mut random);
        let cut_short = matches!(intervention, Intervention::Terminate | Intervention::DeleteOpen);
        client.signal_some(&mut random, cut_short).await;
        match intervention {
            Intervention::Terminate => client.terminate().await,
            Intervention::DeleteOpen => client.delete().await,
            Intervention::DeleteClosed | Intervention::None => {}
        }
        client.await_end().await;
        if intervention == Intervention::DeleteClosed {
            client.delete().await;
        }
    }
    client.finish();
}

pub(super) async fn play_hub(context: &Context, id: &str) {
    let plan = Plan::hub(id);
    let client = Client::register(context, &plan);
    if client.start_until_answered().await {
        let senders = (0..HUB_SENDERS).map(|sender| {
            let random = Random::named(context.seed, &format!("{id}/{sender}"));
            client.send_to_hub(sender, random)
        });
        futures_util::future::join_all(senders).await;
        client.signal(0).await;
        client.await_end().await;
    }
    client.finish();
}

struct Client<'a> {
    context: &'a Context,
    plan: &'a Plan,
    /// A try of the start got no answer, so the network may still deliver it.
    start_may_arrive: AtomicBool,
}

impl<'a> Client<'a> {
    /// Records the workflow in the ledger.
    fn register(context: &'a Context, plan: &'a Plan) -> Self {
        let workflow = Workflow {
            plan: plan.clone(),
            run_id: None,
            signals: BTreeMap::new(),
            expected_end: ExpectedEnd::Planned,
            seen_closed: false,
        };
        context.ledger().workflows.insert(plan.id.clone(), workflow);
        Self { context, plan, start_may_arrive: AtomicBool::new(false) }
    }

    /// Records that the client has seen the end of the workflow.
    fn finish(self) {
        if let Some(known) = self.context.ledger().workflows.get_mut(&self.plan.id) {
            known.seen_closed = true;
        }
    }

    fn expect_end(&self, expected_end: ExpectedEnd) {
        if let Some(known) = self.context.ledger().workflows.get_mut(&self.plan.id) {
            known.expected_end = expected_end;
        }
    }

    fn expected_end(&self) -> ExpectedEnd {
        self.context.ledger().expected_end(&self.plan.id)
    }

    /// A start that arrives after a deletion begins a new run, so a workflow that may get one is not deleted.
    fn intervention(&self, random: &mut Random) -> Intervention {
        let start_may_arrive = self.start_may_arrive.load(Ordering::Relaxed);
        match Intervention::draw(self.plan, random) {
            Intervention::DeleteOpen if start_may_arrive => Intervention::Terminate,
            Intervention::DeleteClosed if start_may_arrive => Intervention::None,
            drawn => drawn,
        }
    }

    /// Starts the workflow in one of several ways. Returns whether it may exist.
    async fn start(&self, random: &mut Random) -> bool {
        match random.below(100) {
            0..10 => self.start_once().await,
            10..20 if self.plan.has_one_run() => self.signal_with_start().await,
            20..28 => self.start_rivals().await,
            _ => self.start_until_answered().await,
        }
    }

    fn request(&self) -> StartWorkflowExecutionRequest {
        StartWorkflowExecutionRequest {
            workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
            ..start(&self.context.namespace, self.plan)
        }
    }

    fn problem(&self, text: &str) {
        self.context.problem(format!("{}: {text}", self.plan.id));
    }

    fn started(&self, run_id: String) {
        self.context.count("starts");
        let mut ledger = self.context.ledger();
        let problem = ledger.workflows.get_mut(&self.plan.id).and_then(|workflow| {
            let before = workflow.run_id.replace(run_id.clone());
            before.filter(|before| *before != run_id)
        });
        if let Some(before) = problem {
            let id = &self.plan.id;
            self.context.problem(format!("{id}: one start returned run {before} and run {run_id}"));
        }
    }

    /// Repeats the same start request until the server answers.
    async fn start_until_answered(&self) -> bool {
        let request = self.request();
        let (answer, repeated) = self.context.call_until_answered(&self.plan.id, &request).await;
        self.start_may_arrive.store(repeated, Ordering::Relaxed);
        self.started_or_exists(answer.map(|answer| answer.run_id), repeated)
    }

    /// The server recognises a repeated request while the run that it started is the current one.
    fn started_or_exists(&self, answer: Result<String, Status>, repeated: bool) -> bool {
        match answer {
            Ok(run_id) => self.started(run_id),
            Err(status) if status.code() == Code::AlreadyExists => {
                if !repeated || self.plan.has_one_run() {
                    self.problem(&format!(
                        "the server did not recognise the repeated start: {status}"
                    ));
                }
            }
            Err(status) => {
                self.problem(&format!("start: {status}"));
                return false;
            }
        }
        true
    }

    /// Sends one start request, and only repeats it if the workflow does not exist.
    async fn start_once(&self) -> bool {
        let request = self.request();
        let answer = self.context.attempt(&self.plan.id, &request).await;
        match answer {
            Ok(answer) => self.started(answer.run_id),
            Err(status) if is_retryable(&status) => {
                self.start_may_arrive.store(true, Ordering::Relaxed);
                self.context.count("starts unanswered");
                // Otherwise the start could arrive after the signals that its workflow waits for.
                if self
                    .context
                    .call(&self.plan.id, &self.context.describe(&self.plan.id, ""))
                    .await
                    .is_err()
                {
                    let answer = self.context.call(&self.plan.id, &request).await;
                    return self.started_or_exists(answer.map(|answer| answer.run_id), true);
                }
            }
            Err(status) => self.problem(&format!("start: {status}")),
        }
        true
    }

    /// Sends two start requests with different request ids at the same time. Only one of them may succeed.
    async fn start_rivals(&self) -> bool {
        let rival = || {
            let request = self.request();
            async move { self.context.call_until_answered(&self.plan.id, &request).await }
        };
        let ((first, first_again), (second, second_again)) = tokio::join!(rival(), rival());
        self.start_may_arrive.store(first_again || second_again, Ordering::Relaxed);
        let won = [&first, &second].iter().filter(|answer| answer.is_ok()).count();
        if won > 1 {
            self.problem("two rival starts were both acknowledged");
        }
        if won == 0 && !first_again && !second_again {
            self.problem("neither of two rival starts was acknowledged");
        }
        for answer in [first, second] {
            match answer {
                Ok(answer) => self.started(answer.run_id),
                Err(status) if status.code() == Code::AlreadyExists => {}
                Err(status) => self.problem(&format!("rival start: {status}")),
            }
        }
        true
    }

    async fn signal_with_start(&self) -> bool {
        let start = self.request();
        let request = SignalWithStartWorkflowExecutionRequest {
            namespace: start.namespace,
            workflow_id: start.workflow_id,
            workflow_type: start.workflow_type,
            task_queue: start.task_queue,
            input: start.input,
            workflow_task_timeout: start.workflow_task_timeout,
            identity: start.identity,
            request_id: start.request_id.clone(),
            workflow_id_conflict_policy: WorkflowIdConflictPolicy::UseExisting.into(),
            workflow_id_reuse_policy: start.workflow_id_reuse_policy,
            signal_name: STRAY.to_owned(),
            ..Default::default()
        };
        self.sent(&start.request_id, false);
        let (answer, repeated) = self.context.call_until_answered(&self.plan.id, &request).await;
        self.start_may_arrive.store(repeated, Ordering::Relaxed);
        if answer.is_ok() {
            self.sent(&start.request_id, true);
        }
        match answer {
            // The server accepted the first try, and the workflow has ended already.
            Err(status) if status.code() == Code::AlreadyExists && repeated => true,
            answer => self.started_or_exists(answer.map(|answer| answer.run_id), false),
        }
    }

    fn sent(&self, request_id: &str, acknowledged: bool) {
        let mut ledger = self.context.ledger();
        if let Some(workflow) = ledger.workflows.get_mut(&self.plan.id) {
            workflow.signals.insert(request_id.to_owned(), Signal { acknowledged });
        }
    }

    /// Sends the signals that the plan waits for. If the client will end the workflow early, it may send only some of
    /// them.
    async fn signal_some(&self, random: &mut Random, cut_short: bool) {
        for number in self.plan.signals() {
            if cut_short && random.percent(50) {
                return;
            }
            self.signal(number).await;
            if random.percent(20) {
                self.signal_once(STRAY, None).await;
            }
        }
    }

    async fn send_to_hub(&self, sender: u64, mut random: Random) {
        for turn in 0..HUB_SIGNALS / HUB_SENDERS {
            if !self.context.goes_on().await {
                return;
            }
            let number = 1_000 + turn * HUB_SENDERS + sender;
            if random.percent(30) {
                self.signal_once(NUMBER, Some(payload::of_json(&number))).await;
            } else {
                self.signal(number).await;
            }
        }
    }

    /// Repeats the same signal until the server answers.
    async fn signal(&self, number: u64) {
        let request = self.context.signal(&self.plan.id, NUMBER, Some(payload::of_json(&number)));
        self.sent(&request.request_id, false);
        let answer = self.context.call(&self.plan.id, &request).await;
        self.signaled(&request.request_id, answer.map(drop)).await;
    }

    /// Sends one signal, and ignores whether it succeeds.
    async fn signal_once(&self, name: &str, input: Option<Payloads>) {
        let request = self.context.signal(&self.plan.id, name, input);
        self.sent(&request.request_id, false);
        let request_id = request.request_id.clone();
        let answer = self.context.attempt(&self.plan.id, &request).await;
        self.signaled(&request_id, answer.map(drop)).await;
    }

    async fn terminate(&self) {
        let request = TerminateWorkflowExecutionRequest {
            namespace: self.context.namespace.clone(),
            workflow_execution: api::execution(&self.plan.id, ""),
            reason: String::from("workload"),
            ..Default::default()
        };
        self.expect_end(ExpectedEnd::Unknown);
        let (answer, repeated) = self.context.call_until_answered(&self.plan.id, &request).await;
        match answer {
            Ok(_) => {
                self.context.count("terminations");
                self.expect_end(ExpectedEnd::Terminated);
            }
            Err(status) if status.code() != Code::NotFound => {
                self.problem(&format!("termination: {status}"));
            }
            Err(_) => {
                self.check_ended("a termination").await;
                if !repeated {
                    self.expect_end(ExpectedEnd::Planned);
                }
            }
        }
    }

    async fn delete(&self) {
        let request = DeleteWorkflowExecutionRequest {
            namespace: self.context.namespace.clone(),
            workflow_execution: api::execution(&self.plan.id, ""),
        };
        self.expect_end(ExpectedEnd::Unknown);
        let answer = self.context.call(&self.plan.id, &request).await;
        match answer {
            Ok(_) => {
                self.context.count("deletions");
                self.expect_end(ExpectedEnd::Deleted);
            }
            // The server accepted an earlier try.
            Err(status) if status.code() == Code::NotFound => {}
            Err(status) => self.problem(&format!("deletion: {status}")),
        }
    }

    async fn signaled(&self, request_id: &str, answer: Result<(), Status>) {
        match answer {
            Ok(()) => {
                self.context.count("signals");
                self.sent(request_id, true);
            }
            Err(status) if is_retryable(&status) => {}
            Err(status) if status.code() == Code::NotFound => self.check_ended("a signal").await,
            Err(status) => self.problem(&format!("signal: {status}")),
        }
    }

    /// Called after "not found". No workflow with a plan starts twice, so it must not be open now.
    async fn check_ended(&self, refused: &str) {
        let id = &self.plan.id;
        let described = self.context.call(id, &self.context.describe(id, "")).await;
        let info = described.ok().and_then(|it| it.workflow_execution_info);
        if info.is_some_and(|info| info.close_time.is_none()) {
            self.problem(&format!("it is open, but {refused} has not found it"));
        }
    }

    /// Waits until the last run of the chain ends, and checks its result.
    async fn await_end(&self) {
        let mut run_id = String::new();
        loop {
            let event = match self.context.close_event(&self.plan.id, &run_id).await {
                Ok(event) => event,
                Err(status) if status.code() == Code::NotFound && self.may_be_deleted() => return,
                Err(status) => {
                    return self.problem(&format!("the wait for its end failed: {status}"));
                }
            };
            match successor(&event) {
                Some(successor) => run_id = successor,
                None => return self.ended(&event),
            }
        }
    }

    fn may_be_deleted(&self) -> bool {
        matches!(self.expected_end(), ExpectedEnd::Deleted | ExpectedEnd::Unknown)
    }

    fn ended(&self, event: &HistoryEvent) {
        self.context.count("workflows ended");
        let result = match &event.attributes {
            Some(A::WorkflowExecutionTerminatedEventAttributes(_))
                if self.expected_end() != ExpectedEnd::Planned =>
            {
                return;
            }
            Some(A::WorkflowExecutionCompletedEventAttributes(a)) => {
                payload::to_json::<String>(a.result.as_ref())
            }
            other => return self.problem(&format!("it did not complete: {other:?}")),
        };
        let expected = self.plan.result();
        if result.as_deref() != Some(expected.as_str()) {
            self.problem(&format!("its result is {result:?}, not {expected}"));
        }
    }
}

/// The run that follows the run which this event closes.
pub(super) fn successor(event: &HistoryEvent) -> Option<String> {
    let id = match event.attributes.as_ref()? {
        A::WorkflowExecutionCompletedEventAttributes(a) => &a.new_execution_run_id,
        A::WorkflowExecutionFailedEventAttributes(a) => &a.new_execution_run_id,
        A::WorkflowExecutionTimedOutEventAttributes(a) => &a.new_execution_run_id,
        A::WorkflowExecutionContinuedAsNewEventAttributes(a) => &a.new_execution_run_id,
        _ => return None,
    };
    (!id.is_empty()).then(|| id.clone())
}
