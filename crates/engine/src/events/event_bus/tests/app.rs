//! An app that answers as an SDK does. A program is a list of steps, and a list in it is a group of parallel steps.
//!
//! A step is an operation of the protocol. One without `op` runs code: it `takes` this many seconds, `fails` this many times first, and
//! `returns` a value, or else the number of its attempt.

use serde_json::{Value, json};

use crate::events::function_run::answer::{Answer, Response};

pub(super) struct Reaction {
    pub(super) answer: Answer,
    pub(super) seconds: u64,
    /// The step whose code has run.
    pub(super) ran: Option<String>,
}

/// When all steps have ended, the function returns their results.
pub(super) fn react(program: &Value, call: &Value) -> Reaction {
    let (results, context) = (&call["steps"], &call["ctx"]);
    let groups = program.as_array().unwrap().iter();
    let mut groups = groups.map(|group| group.as_array().cloned().unwrap_or(vec![group.clone()]));
    let is_open = |step: &Value| results.get(step["id"].as_str().unwrap()).is_none();
    let Some(mut open) = groups.find(|group| group.iter().any(is_open)) else {
        return answer(200, results);
    };
    open.retain(is_open);
    let runs_at_once = open.len() == 1 && context["disable_immediate_execution"] == false;
    let is_due = |step: &&Value| runs_at_once || step["id"] == context["step_id"];
    let Some(step) = open.iter().filter(|step| step["op"].is_null()).find(is_due) else {
        for step in open.iter_mut().filter(|step| step["op"].is_null()) {
            step["op"] = json!("StepPlanned");
        }
        return answer(206, &open.into());
    };
    let operation = match context["attempt"].as_u64() < step["fails"].as_u64() {
        true => json!({"id": step["id"], "op": "StepError", "error": {"message": "boom"}}),
        false => {
            json!({"id": step["id"], "op": "StepRun", "data": step.get("returns").unwrap_or(&context["attempt"])})
        }
    };
    Reaction {
        seconds: step["takes"].as_u64().unwrap_or_default(),
        ran: step["id"].as_str().map(str::to_owned),
        ..answer(206, &operation)
    }
}

fn answer(status: u16, body: &Value) -> Reaction {
    let body = body.to_string().into();
    let response =
        Response { status, no_retry: false, retry_after: String::new(), version: Some(2), body };
    Reaction { answer: response.read(), seconds: 0, ran: None }
}
