//! An app that answers calls as an SDK of Inngest does, and records what it runs and what the server shows it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::StatusCode;
use proto::steadfast::api::v1::CheckpointFunctionRunRequest;
use serde::Deserialize;
use serde_json::{Value, json};

use super::events;
use super::plan::{CONCURRENCY, PLAIN, Plan, REPLY, SAME_MARK, Step, function_id};
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, Millis, is_retryable, lock};

/// The step id of a call that asks what the function does next.
const DISCOVERY: &str = "step";

pub(in crate::scenarios) struct App {
    caller: Caller,
    pub(super) ledger: Mutex<Ledger>,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// By the id of the run and of the step.
    pub(super) steps: BTreeMap<(String, String), StepRecord>,
    /// When the first call for each mark came.
    pub(super) first_calls: BTreeMap<String, Millis>,
    /// The marks of the events whose functions have returned.
    pub(super) returned: BTreeSet<String>,
    /// The marks that have begun [`Step::Gather`], by key.
    gathered: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Debug, Default)]
pub(super) struct StepRecord {
    /// Of the executions that have succeeded: the result, which no other has, and the time.
    pub(super) executions: Vec<(Value, Range<Millis>)>,
    failures: usize,
    /// The result that the server has shown or acknowledged.
    pub(super) result: Option<Value>,
    /// The results whose checkpoints the server has refused, because their calls were over.
    pub(super) refused: Vec<Value>,
    /// When the app first asked the server for it.
    asked: Option<Millis>,
}

#[derive(Deserialize)]
struct Call {
    ctx: Context,
    event: Event,
    /// All events of a batch.
    events: Vec<Event>,
    /// The results so far.
    steps: BTreeMap<String, Value>,
    /// How many runs in a row lead to the events that this call sends.
    #[serde(skip)]
    depth: u32,
}

#[derive(Deserialize)]
struct Context {
    run_id: String,
    step_id: String,
    qi_id: String,
    disable_immediate_execution: bool,
}

#[derive(Deserialize)]
pub(super) struct Event {
    pub(super) data: Plan,
}

impl App {
    pub(super) fn new(caller: Caller) -> Arc<Self> {
        Arc::new(Self { caller, ledger: Mutex::default() })
    }

    pub(in crate::scenarios) async fn answer(
        &self,
        request: http::Request<Bytes>,
    ) -> http::Response<Bytes> {
        let state = request.headers().get("tracestate").and_then(|value| value.to_str().ok());
        let depth = state
            .and_then(|state| state.strip_prefix("steadfast=")?.parse().ok())
            .unwrap_or_default();
        let (status, body) = match serde_json::from_slice(request.body()) {
            Ok(call) => self.carry_out(&Call { depth, ..call }).await,
            Err(error) => {
                self.caller.problem(format!("the app cannot read a call: {error}"));
                (StatusCode::BAD_REQUEST, Value::Null)
            }
        };
        let response = http::Response::builder()
            .status(status)
            .header("x-inngest-sdk", "inngest-js:v4.0.0")
            .header("x-inngest-req-version", "2");
        response.body(body.to_string().into()).unwrap_or_default()
    }

    /// Goes through the plan, up to the first step that needs the server.
    async fn carry_out(&self, call: &Call) -> (StatusCode, Value) {
        let (plan, Context { run_id, step_id, .. }) = (&call.event.data, &call.ctx);
        self.caller
            .note(&format_args!("the app is called for {} in {run_id}, at {step_id}", plan.mark));
        lock(&self.ledger).first_calls.entry(plan.mark.clone()).or_insert(self.caller.now());
        for (place, step) in plan.steps.iter().enumerate() {
            let mut open = step.ids(place);
            open.retain(|id| !self.has_result(call, id, step));
            if open.is_empty() {
                continue;
            }
            if let Some(operations) = self.go_on(call, step, &open).await {
                return report(plan, operations);
            }
        }
        lock(&self.ledger).returned.extend(call.events.iter().map(|event| event.data.mark.clone()));
        if plan.deferred.is_empty() {
            return (StatusCode::OK, plan.mark.clone().into());
        }
        self.caller.count("runs that have deferred a function");
        report(plan, vec![json!({ "op": "RunComplete", "data": plan.mark })])
    }

    /// Returns the operations for the answer, or `None` if the step has ended with a checkpoint.
    async fn go_on(&self, call: &Call, step: &Step, open: &[String]) -> Option<Vec<Value>> {
        let (id, asked) = (&open[0], &call.ctx.step_id);
        if let Some(operation) = self.ask_server(call, id, step) {
            return Some(vec![operation]);
        }
        if open.contains(asked) {
            return Some(vec![self.execute(call, asked, step).await]);
        }
        if asked != DISCOVERY || open.len() > 1 || call.ctx.disable_immediate_execution {
            return Some(open.iter().map(|id| json!({ "id": id, "op": "StepPlanned" })).collect());
        }
        let operation = self.execute(call, id, step).await;
        let wants_checkpoint = operation["op"] == "StepRun" && self.caller.percent(40);
        if wants_checkpoint && self.checkpoint(call, id, &operation).await {
            return None;
        }
        Some(vec![operation])
    }

    /// The operation of a step that the server carries out.
    fn ask_server(&self, call: &Call, id: &str, step: &Step) -> Option<Value> {
        let (op, options) = match step {
            Step::Sleep(time) => ("Sleep", json!({ "duration": format!("{time}ms") })),
            Step::Wait { .. } => {
                ("WaitForEvent", json!({ "event": REPLY, "if": SAME_MARK, "timeout": "24h" }))
            }
            Step::Invoke(child) => (
                "InvokeFunction",
                json!({ "function_id": function_id(PLAIN), "payload": { "data": child } }),
            ),
            _ => return None,
        };
        let now = self.caller.now();
        let is_first = self.with_record(call, id, |record| {
            let is_first = record.asked.is_none();
            record.asked.get_or_insert(now);
            is_first
        });
        if is_first && matches!(step, Step::Wait { is_answered: true }) {
            // The step before has ended, so the wait must get this event, even if it arrives first.
            tokio::spawn(events::reply(self.caller.clone(), call.event.data.mark.clone()));
        }
        Some(json!({ "id": id, "op": op, "opts": options }))
    }

    /// Runs the code of a step.
    async fn execute(&self, call: &Call, id: &str, step: &Step) -> Value {
        let (caller, began) = (&self.caller, self.caller.now());
        match step {
            Step::Run { time, failures } => {
                caller.sleep(*time).await;
                if self.with_record(call, id, |record| record.fails_again(*failures)) {
                    caller.count("retries of steps");
                    let error = json!({ "name": "Error", "message": "as planned" });
                    return json!({ "id": id, "op": "StepError", "error": error });
                }
            }
            Step::Send(child) => {
                let mut request = events::with_ids(PLAIN, std::slice::from_ref(child));
                request.depth = call.depth;
                caller.must(&child.mark, &request).await;
                caller.count("events that steps have sent");
            }
            Step::Ask => {
                events::reply(caller.clone(), call.event.data.mark.clone()).await;
                caller.sleep(caller.one_of(&[1, 100])).await;
            }
            Step::Gather => self.gather(&call.event.data).await,
            _ => caller.sleep(caller.one_of(&[1, 100])).await,
        }
        let result = Value::from(caller.mark("result"));
        caller.note(&format_args!("{id} of {} has run, with {result}", call.event.data.mark));
        let execution = (json!({ "data": result }), began..caller.now());
        self.with_record(call, id, |record| record.executions.push(execution));
        json!({ "id": id, "op": "StepRun", "data": result })
    }

    async fn gather(&self, plan: &Plan) {
        let arrive = || {
            let mut ledger = lock(&self.ledger);
            let marks = ledger.gathered.entry(plan.key.clone()).or_default();
            marks.insert(plan.mark.clone());
            marks.len()
        };
        let mut backoff = self.caller.backoff();
        while arrive() < CONCURRENCY {
            backoff.wait().await;
        }
    }

    /// Returns whether the call may go on. Otherwise its answer has the result.
    async fn checkpoint(&self, call: &Call, id: &str, operation: &Value) -> bool {
        let request = CheckpointFunctionRunRequest {
            namespace: NAMESPACE.to_owned(),
            function_run_id: call.ctx.run_id.clone(),
            token: call.ctx.qi_id.clone(),
            steps_json: json!([operation]).to_string(),
            ..Default::default()
        };
        let response = match self.caller.attempt(&call.event.data.mark, &request).await {
            Ok(response) => response,
            Err(status) if is_retryable(&status) => return false,
            Err(_) => {
                let result = json!({ "data": operation["data"] });
                self.with_record(call, id, |record| record.refused.push(result));
                return false;
            }
        };
        self.caller.count("checkpoints");
        self.learn(call, id, &json!({ "data": operation["data"] }));
        !response.is_draining
    }

    /// Whether the call has the result of a step. Checks that result.
    fn has_result(&self, call: &Call, id: &str, step: &Step) -> bool {
        let Some(result) = call.steps.get(id) else { return false };
        let (caller, mark) = (&self.caller, &call.event.data.mark);
        self.learn(call, id, result);
        let is_right = self.with_record(call, id, |record| match step {
            Step::Sleep(time) => {
                caller.check_not_early(mark, caller.now(), record.asked.unwrap_or_default() + time);
                true
            }
            Step::Wait { .. } => result["data"]["mark"] == **mark,
            Step::Invoke(child) => result["data"] == *child.mark,
            _ => record.executions.iter().any(|(own, _)| own == result),
        });
        caller.check(is_right, mark, format_args!("{id} has the wrong result {result}"));
        true
    }

    /// A result that is on disk never changes.
    fn learn(&self, call: &Call, id: &str, result: &Value) {
        let known = self.with_record(call, id, |record| {
            record.result.get_or_insert_with(|| result.clone()).clone()
        });
        let mark = &call.event.data.mark;
        self.caller.check(
            known == *result,
            mark,
            format_args!("{id} had {known}, and now has {result}"),
        );
    }

    fn with_record<T>(
        &self,
        call: &Call,
        id: &str,
        change: impl FnOnce(&mut StepRecord) -> T,
    ) -> T {
        change(
            lock(&self.ledger).steps.entry((call.ctx.run_id.clone(), id.to_owned())).or_default(),
        )
    }
}

impl StepRecord {
    fn fails_again(&mut self, planned: usize) -> bool {
        let fails = self.failures < planned;
        self.failures += usize::from(fails);
        fails
    }
}

/// Each answer repeats what the function has deferred.
fn report(plan: &Plan, operations: Vec<Value>) -> (StatusCode, Value) {
    let deferred = plan.deferred.iter().map(|later| {
        let options = json!({ "fn_slug": function_id(PLAIN), "input": later });
        json!({ "id": later.mark, "op": "DeferAdd", "opts": options })
    });
    (StatusCode::PARTIAL_CONTENT, deferred.chain(operations).collect())
}
