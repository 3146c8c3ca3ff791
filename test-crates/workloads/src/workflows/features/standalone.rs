//! Standalone activities. Each must end with the result that the server has acknowledged, and workers may get no
//! attempt twice.

use client::payload;
use proto::temporal::api::activity::v1::activity_execution_outcome::Value;
use proto::temporal::api::common::v1::ActivityType;
use proto::temporal::api::enums::v1::ActivityExecutionStatus as Status;
use proto::temporal::api::workflowservice::v1::{
    DeleteActivityExecutionRequest, ListActivityExecutionsRequest, PollActivityExecutionRequest,
    PollActivityTaskQueueResponse, RespondActivityTaskFailedRequest, StartActivityExecutionRequest,
};
use tonic::Code;

use crate::api;
use crate::workflows::context::Context;
use crate::workflows::decide::{TASK_TIME, retry};
use crate::workflows::ledger::ExpectedEnd;

const QUEUE: &str = "standalone";

/// Runs an activity. Some are deleted, before or after their end.
pub(super) async fn play(context: &Context, mark: &str) -> Option<()> {
    let id = format!("standalone-{mark}");
    let once = context.percent(25);
    start(context, &id, once).await?;
    let is_cut_short = context.percent(10);
    if !is_cut_short {
        outcome(context, &id, once).await;
    }
    if is_cut_short || context.percent(10) {
        delete(context, &id).await;
    }
    Some(())
}

async fn start(context: &Context, id: &str, once: bool) -> Option<()> {
    let request = StartActivityExecutionRequest {
        namespace: context.namespace.clone(),
        identity: String::from("starter"),
        request_id: api::request_id(),
        activity_id: id.to_owned(),
        activity_type: Some(ActivityType { name: String::from("Do") }),
        task_queue: api::queue(QUEUE),
        start_to_close_timeout: api::millis_of(TASK_TIME),
        retry_policy: retry(i32::from(once)),
        ..Default::default()
    };
    let (answer, repeated) = context.call_until_answered(id, &request).await;
    if repeated {
        context.ledger().standalone_repeats.insert(id.to_owned());
    }
    match answer {
        Ok(answer) => {
            context.count("standalone activities started");
            let activity = (answer.run_id, ExpectedEnd::Planned);
            context.ledger().standalone.insert(id.to_owned(), activity);
            Some(())
        }
        Err(status) => context.fail(id, format_args!("start: {status}")),
    }
}

fn expect_end(context: &Context, id: &str, expected_end: ExpectedEnd) {
    if let Some(activity) = context.ledger().standalone.get_mut(id) {
        activity.1 = expected_end;
    }
}

async fn delete(context: &Context, id: &str) {
    expect_end(context, id, ExpectedEnd::Unknown);
    let request = DeleteActivityExecutionRequest {
        namespace: context.namespace.clone(),
        activity_id: id.to_owned(),
        run_id: String::new(),
    };
    let (answer, repeated) = context.call_until_answered(id, &request).await;
    match answer {
        Ok(_) => context.count("standalone activities deleted"),
        // The server accepted an earlier try.
        Err(status) if repeated && status.code() == Code::NotFound => {}
        Err(status) => return context.problem(format!("{id}: deletion: {status}")),
    }
    expect_end(context, id, ExpectedEnd::Deleted);
}

/// Waits for the outcome, and compares it with the acknowledged completions.
async fn outcome(context: &Context, id: &str, once: bool) {
    let request = PollActivityExecutionRequest {
        namespace: context.namespace.clone(),
        activity_id: id.to_owned(),
        run_id: String::new(),
    };
    loop {
        let answer = context.call(id, &request).await;
        let answer = match answer {
            Ok(answer) => answer,
            Err(status) => {
                return context.problem(format!("{id} was acknowledged, but: {status}"));
            }
        };
        let Some(outcome) = answer.outcome else {
            continue;
        };
        context.count("standalone activities ended");
        let result = match outcome.value {
            Some(Value::Result(result)) => payload::to_json::<String>(Some(&result)),
            _ => None,
        };
        let attempts: Vec<(String, bool)> = {
            let ledger = context.ledger();
            let of_run = ledger.standalone_attempts.iter();
            let of_run = of_run.filter(|((run_id, _), _)| *run_id == answer.run_id);
            of_run.map(|(_, attempt)| attempt.clone()).collect()
        };
        for problem in check(result.as_deref(), &attempts, once) {
            context.problem(format!("{id}: {problem}"));
        }
        return;
    }
}

/// Checks the result of an activity. Each attempt has its nonce, and whether the server has acknowledged its completion.
fn check(result: Option<&str>, attempts: &[(String, bool)], once: bool) -> Vec<String> {
    let mut problems = Vec::new();
    for (nonce, _) in attempts.iter().filter(|(_, taken)| *taken) {
        if result != Some(nonce) {
            problems.push(format!(
                "its acknowledged result {nonce} is lost, and the result is {result:?}"
            ));
        }
    }
    match result {
        Some(result) if !attempts.iter().any(|(nonce, _)| nonce == result) => {
            problems.push(String::from("its result is not from any worker"));
        }
        None if !once => problems.push(String::from("it can be retried, but has no result")),
        _ => {}
    }
    if once && attempts.len() > 1 {
        problems.push(format!("it was handed out {} times", attempts.len()));
    }
    problems
}

/// Polls for activities and executes them, without end.
pub(super) async fn run_worker(context: &Context) {
    while let Some(task) = context.next_activity(QUEUE).await {
        handle(context, task).await;
    }
}

async fn handle(context: &Context, task: PollActivityTaskQueueResponse) {
    let id = &task.activity_id;
    let key = (task.activity_run_id.clone(), task.attempt);
    let nonce = context.mark("attempt");
    let before = context.ledger().standalone_attempts.insert(key.clone(), (nonce.clone(), false));
    if before.is_some() {
        let attempt = task.attempt;
        context.problem(format!("{id}: attempt {attempt} was handed out twice"));
    }
    // With this pause, some activities are running when the server is killed.
    context.sleep(context.below(30)).await;
    // An activity that cannot be retried must not fail.
    let may_fail = task.retry_policy.as_ref().is_none_or(|policy| policy.maximum_attempts != 1);
    if may_fail && context.percent(15) {
        let request = RespondActivityTaskFailedRequest {
            namespace: context.namespace.clone(),
            task_token: task.task_token,
            failure: Some(api::application_failure("as planned")),
            ..Default::default()
        };
        // If the server is killed before it answers, the attempt times out.
        let answer = context.attempt(id, &request).await;
        if answer.is_ok() {
            context.count("standalone activities' attempts failed");
        }
        return;
    }
    let request = context.activity_completion(task.task_token, &nonce);
    let answer = context.call(id, &request).await;
    match answer {
        Ok(_) => {
            context.count("standalone activities completed");
            context.ledger().standalone_attempts.insert(key, (nonce, true));
        }
        // The attempt has timed out, the activity is deleted, or the server accepted an earlier try.
        Err(status) if status.code() == Code::NotFound => {}
        Err(status) => {
            context.problem(format!("{id}: completion: {status}"));
        }
    }
}

/// Compares the activities with the server's list.
pub(super) async fn verify(context: &Context) -> Option<()> {
    let mut request = ListActivityExecutionsRequest {
        namespace: context.namespace.clone(),
        ..Default::default()
    };
    let mut there = Vec::new();
    loop {
        let page = context.must(QUEUE, &request).await?;
        for info in page.executions {
            let is_open = info.status() == Status::Running;
            there.push((info.activity_id, info.run_id, is_open));
        }
        if page.next_page_token.is_empty() {
            break;
        }
        request.next_page_token = page.next_page_token;
    }
    let activities = context.ledger().standalone.clone();
    let repeats = context.ledger().standalone_repeats.clone();
    for (id, (run_id, expected_end)) in &activities {
        let runs: Vec<_> = there.iter().filter(|(other, ..)| other == id).collect();
        let is_well = match expected_end {
            ExpectedEnd::Planned => runs.len() == 1 && runs[0].1 == *run_id && !runs[0].2,
            ExpectedEnd::Unknown | ExpectedEnd::Terminated => runs.len() <= 1,
            // An unanswered try may arrive after the deletion has erased its request id, and start another run.
            ExpectedEnd::Deleted if repeats.contains(id) => runs.iter().all(|run| run.1 != *run_id),
            ExpectedEnd::Deleted => runs.is_empty(),
        };
        if !is_well {
            let text = format!(
                "{id}: run {run_id}, {expected_end:?}, but the list has (id, run, open): {runs:?}"
            );
            context.problem(text);
        }
    }
    for (id, ..) in there.iter().filter(|(id, ..)| !activities.contains_key(id)) {
        context.problem(format!("{id}: no client has started it"));
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acknowledged_result_is_the_outcome() {
        let attempts = [("x".to_owned(), false), ("y".to_owned(), true)];
        assert_eq!(check(Some("y"), &attempts, false), Vec::<String>::new());
        assert_eq!(
            check(Some("z"), &attempts, true),
            [
                "its acknowledged result y is lost, and the result is Some(\"z\")",
                "its result is not from any worker",
                "it was handed out 2 times"
            ]
        );
        assert_eq!(check(None, &attempts[..1], false), ["it can be retried, but has no result"]);
    }
}
