//! The clients. They start workflows, signal them, and wait for their end.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use client::{is_answer, payload};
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
use super::decide::{WORKFLOW_TASK_MILLIS, retry};
use super::ledger::{ExpectedEnd, Signal, Workflow};
use super::plan::Plan;
use super::progress::NUMBER;
use crate::api;
use crate::random::Random;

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

/// Runs one workflow after the other until the test stops.
pub(super) async fn run(context: Arc<Context>, name: String) {
    let mut number = 0;
    while context.goes_on().await {
        let id = format!("{name}-{number}");
        number += 1;
        let mut random = Random::named(context.seed, &id);
        let plan = Plan::draw(&id, &mut random);
        let caller = Caller::register(&context, &plan);
        if caller.start(&mut random).await {
            let intervention = Intervention::draw(&plan, &mut random);
            let cut_short =
                matches!(intervention, Intervention::Terminate | Intervention::DeleteOpen);
            caller.signal_some(&mut random, cut_short).await;
            match intervention {
                Intervention::Terminate => caller.terminate().await,
                Intervention::DeleteOpen => caller.delete().await,
                Intervention::DeleteClosed | Intervention::None => {}
            }
            caller.await_end().await;
            if intervention == Intervention::DeleteClosed {
                caller.delete().await;
            }
        }
        caller.finish();
    }
}

/// Runs one hub after the other. A hub is a workflow that gets many signals: it has a long history, events arrive while
/// a worker has its task, and the server makes snapshots of its state.
pub(super) async fn run_hubs(context: Arc<Context>, name: String) {
    let mut number = 0;
    while context.goes_on().await {
        let id = format!("{name}-{number}");
        number += 1;
        let plan = Plan::hub(&id);
        let caller = Caller::register(&context, &plan);
        if caller.start_until_answered().await {
            let senders = (0..HUB_SENDERS).map(|sender| {
                let random = Random::named(context.seed, &format!("{id}/{sender}"));
                caller.send_to_hub(sender, random)
            });
            futures_util::future::join_all(senders).await;
            caller.signal(0).await;
            caller.await_end().await;
        }
        caller.finish();
    }
}

struct Caller<'a> {
    context: &'a Context,
    plan: &'a Plan,
}

impl<'a> Caller<'a> {
    /// Records the workflow in the ledger.
    fn register(context: &'a Context, plan: &'a Plan) -> Self {
        let workflow = Workflow {
            plan: plan.clone(),
            run_id: None,
            signals: BTreeMap::new(),
            expected_end: ExpectedEnd::Planned,
            seen_closed: false,
        };
        context.ledger.facts().workflows.insert(plan.id.clone(), workflow);
        Self { context, plan }
    }

    /// Records that the client has seen the end of the workflow.
    fn finish(self) {
        if let Some(known) = self.context.ledger.facts().workflows.get_mut(&self.plan.id) {
            known.seen_closed = true;
        }
    }

    fn expect_end(&self, expected_end: ExpectedEnd) {
        if let Some(known) = self.context.ledger.facts().workflows.get_mut(&self.plan.id) {
            known.expected_end = expected_end;
        }
    }

    fn expected_end(&self) -> ExpectedEnd {
        self.context.ledger.facts().expected_end(&self.plan.id)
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
            workflow_task_timeout: api::millis_of(WORKFLOW_TASK_MILLIS),
            retry_policy: self.plan.fails_first.then(|| retry(3)).flatten(),
            workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
            ..api::start(&self.context.queue, &self.plan.id, Some(payload::of_json(self.plan)))
        }
    }

    fn finding(&self, text: &str) {
        self.context.ledger.finding(format!("{}: {text}", self.plan.id));
    }

    fn started(&self, run_id: String) {
        self.context.ledger.acknowledged("starts");
        let mut facts = self.context.ledger.facts();
        let problem = facts.workflows.get_mut(&self.plan.id).and_then(|workflow| {
            let before = workflow.run_id.replace(run_id.clone());
            before.filter(|before| *before != run_id)
        });
        if let Some(before) = problem {
            let id = &self.plan.id;
            facts.finding(format!("{id}: one start returned run {before} and run {run_id}"));
        }
    }

    /// Repeats the same start request until the server answers.
    async fn start_until_answered(&self) -> bool {
        let request = self.request();
        let (answer, repeated) = self.context.call_until_answered(&request).await;
        self.started_or_exists(answer.map(|answer| answer.run_id), repeated)
    }

    /// The server recognises a repeated request while the run that it started is the current one.
    fn started_or_exists(&self, answer: Result<String, Status>, repeated: bool) -> bool {
        match answer {
            Ok(run_id) => self.started(run_id),
            Err(status) if status.code() == Code::AlreadyExists => {
                if !repeated || self.plan.has_one_run() {
                    self.finding(&format!(
                        "the server did not recognise the repeated start: {status}"
                    ));
                }
            }
            Err(status) => {
                self.finding(&format!("start: {status}"));
                return false;
            }
        }
        true
    }

    /// Sends one start request, and ignores whether it succeeds.
    async fn start_once(&self) -> bool {
        let request = self.request();
        let answer = self.context.call_once(request).await;
        match answer {
            Ok(answer) => self.started(answer.run_id),
            Err(status) if !is_answer(&status) => self.context.ledger.count("starts unanswered"),
            Err(status) => self.finding(&format!("start: {status}")),
        }
        true
    }

    /// Sends two start requests with different request ids at the same time. Only one of them may succeed.
    async fn start_rivals(&self) -> bool {
        let rival = || {
            let request = self.request();
            async move { self.context.call_until_answered(&request).await }
        };
        let ((first, first_again), (second, second_again)) = tokio::join!(rival(), rival());
        let won = [&first, &second].iter().filter(|answer| answer.is_ok()).count();
        if won > 1 {
            self.finding("two rival starts were both acknowledged");
        }
        if won == 0 && !first_again && !second_again {
            self.finding("neither of two rival starts was acknowledged");
        }
        for answer in [first, second] {
            match answer {
                Ok(answer) => self.started(answer.run_id),
                Err(status) if status.code() == Code::AlreadyExists => {}
                Err(status) => self.finding(&format!("rival start: {status}")),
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
        let (answer, repeated) = self.context.call_until_answered(&request).await;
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
        let mut facts = self.context.ledger.facts();
        if let Some(workflow) = facts.workflows.get_mut(&self.plan.id) {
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
        let request = api::signal(&self.plan.id, NUMBER, Some(payload::of_json(&number)));
        self.sent(&request.request_id, false);
        let (answer, _) = self.context.call_until_answered(&request).await;
        self.signaled(&request.request_id, answer.map(drop));
    }

    /// Sends one signal, and ignores whether it succeeds.
    async fn signal_once(&self, name: &str, input: Option<Payloads>) {
        let request = api::signal(&self.plan.id, name, input);
        self.sent(&request.request_id, false);
        let request_id = request.request_id.clone();
        let answer = self.context.call_once(request).await;
        self.signaled(&request_id, answer.map(drop));
    }

    async fn terminate(&self) {
        let request = TerminateWorkflowExecutionRequest {
            namespace: api::NAMESPACE.to_owned(),
            workflow_execution: api::execution(&self.plan.id, ""),
            reason: String::from("crash-test"),
            ..Default::default()
        };
        self.expect_end(ExpectedEnd::Unknown);
        let (answer, repeated) = self.context.call_until_answered(&request).await;
        match answer {
            Ok(_) => {
                self.context.ledger.acknowledged("terminations");
                self.expect_end(ExpectedEnd::Terminated);
            }
            Err(status) if status.code() != Code::NotFound => {
                self.finding(&format!("termination: {status}"));
            }
            Err(_) if !repeated => self.expect_end(ExpectedEnd::Planned),
            Err(_) => {}
        }
    }

    async fn delete(&self) {
        let request = DeleteWorkflowExecutionRequest {
            namespace: api::NAMESPACE.to_owned(),
            workflow_execution: api::execution(&self.plan.id, ""),
        };
        self.expect_end(ExpectedEnd::Unknown);
        let (answer, _) = self.context.call_until_answered(&request).await;
        match answer {
            Ok(_) => {
                self.context.ledger.acknowledged("deletions");
                self.expect_end(ExpectedEnd::Deleted);
            }
            // The server accepted an earlier try, or the workflow was never started.
            Err(status) if status.code() == Code::NotFound => {}
            Err(status) => self.finding(&format!("deletion: {status}")),
        }
    }

    fn signaled(&self, request_id: &str, answer: Result<(), Status>) {
        match answer {
            Ok(()) => {
                self.context.ledger.acknowledged("signals");
                self.sent(request_id, true);
            }
            // The workflow may never have started. A repeated or stray signal may also come too late: after the close,
            // or while the workflow tries to close and the server refuses signals.
            Err(status)
                if !is_answer(&status)
                    || matches!(status.code(), Code::NotFound | Code::ResourceExhausted) => {}
            Err(status) => self.finding(&format!("signal: {status}")),
        }
    }

    /// Waits until the last run of the chain ends, and checks its result.
    async fn await_end(&self) {
        let mut run_id = String::new();
        let mut token = Bytes::new();
        loop {
            let (id, run) = (self.plan.id.as_str(), run_id.as_str());
            let page = match self.context.call_once(api::await_close(id, run, &token)).await {
                Ok(page) => page,
                // The call got no answer. The token is still valid.
                Err(status) if !is_answer(&status) => continue,
                Err(status) if status.code() == Code::NotFound => return self.absent(&status),
                Err(status) => {
                    return self.finding(&format!("the wait for its end failed: {status}"));
                }
            };
            token = page.next_page_token;
            let Some(event) = page.history.unwrap_or_default().events.pop() else { continue };
            match successor(&event) {
                Some(successor) => {
                    run_id = successor;
                    token.clear();
                }
                None => return self.ended(&event),
            }
        }
    }

    fn absent(&self, status: &Status) {
        if matches!(self.expected_end(), ExpectedEnd::Deleted | ExpectedEnd::Unknown) {
            return;
        }
        let facts = self.context.ledger.facts();
        let known = facts.workflows.get(&self.plan.id).and_then(|known| known.run_id.clone());
        drop(facts);
        if let Some(run_id) = known {
            self.finding(&format!("run {run_id} was acknowledged, but does not exist: {status}"));
        }
    }

    fn ended(&self, event: &HistoryEvent) {
        self.context.ledger.count("workflows ended");
        let result = match &event.attributes {
            Some(A::WorkflowExecutionTerminatedEventAttributes(_))
                if self.expected_end() != ExpectedEnd::Planned =>
            {
                return;
            }
            Some(A::WorkflowExecutionCompletedEventAttributes(a)) => {
                payload::to_json::<String>(a.result.as_ref())
            }
            other => return self.finding(&format!("it did not complete: {other:?}")),
        };
        let expected = self.plan.result();
        if result.as_deref() != Some(expected.as_str()) {
            self.finding(&format!("its result is {result:?}, not {expected}"));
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
