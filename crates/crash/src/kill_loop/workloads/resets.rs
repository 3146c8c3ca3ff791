//! Resets. Each opens one run, even if the request is repeated, and loses no signal.

use std::sync::Arc;
use std::time::Duration;

use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;

use super::decide::SLEEPER;
use super::{END, ended, runs_of, send, start_workflow};
use crate::api;
use crate::error::Error;
use crate::kill_loop::context::Context;

const PREFIX: &str = "reset-";
/// A client sends this signal before each reset.
const KEPT: &str = "kept";
/// The number of resets of one workflow.
const RESETS: usize = 2;

/// Runs one workflow after the other.
pub(super) async fn run(context: Arc<Context>) {
    let mut number = 0;
    while context.goes_on().await {
        let id = format!("{PREFIX}{number}");
        number += 1;
        if start_workflow(&context, SLEEPER, &id).await.is_none() {
            continue;
        }
        for _ in 0..RESETS {
            send(&context, &id, KEPT).await;
            let at = first_completion(&context, &id).await;
            reset(&context, &id, at).await;
        }
        send(&context, &id, END).await;
        if let Some(end) = ended(&context, &id).await
            && end.event_type() != EventType::WorkflowExecutionCompleted
        {
            context.ledger.finding(format!("{id}: it ended with {:?}", end.event_type()));
        }
    }
}

/// Waits until the current run has a completed workflow task, and returns the event of the first one.
async fn first_completion(context: &Context, id: &str) -> i64 {
    loop {
        let events = context.history(id, "").await.unwrap_or_default();
        let completed =
            events.iter().find(|event| event.event_type() == EventType::WorkflowTaskCompleted);
        if let Some(event) = completed {
            return event.event_id;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn reset(context: &Context, id: &str, at: i64) {
    let request = ResetWorkflowExecutionRequest {
        namespace: api::NAMESPACE.to_owned(),
        workflow_execution: api::execution(id, ""),
        reason: String::from("crash-test"),
        workflow_task_finish_event_id: at,
        request_id: api::request_id(),
        ..Default::default()
    };
    let (answer, _) = context.call_until_answered(&request).await;
    match answer {
        Ok(answer) => {
            context.ledger.acknowledged("resets");
            let mut facts = context.ledger.facts();
            let runs = facts.resets.entry(id.to_owned()).or_default();
            runs.push(answer.run_id);
        }
        Err(status) => context.ledger.finding(format!("{id}: reset: {status}")),
    }
}

/// Compares the acknowledged resets with the runs on the server.
pub(super) async fn verify(context: &Context) -> Result<(), Error> {
    let resets = context.ledger.facts().resets.clone();
    let runs = runs_of(context, PREFIX).await?;
    for (id, opened) in &resets {
        let there: Vec<&str> = runs
            .iter()
            .filter(|(other, _)| other == id)
            .map(|(_, run_id)| run_id.as_str())
            .collect();
        for problem in compare(opened, &there) {
            context.ledger.finding(format!("{id}: {problem}"));
        }
        let Some(last) = opened.last().filter(|last| there.contains(&last.as_str())) else {
            continue;
        };
        let events = context.history(id, last).await?;
        let kept = signals(&events, KEPT);
        if kept != opened.len() {
            let text = format!("{id}: {kept} of {} signals are in the last run", opened.len());
            context.ledger.finding(text);
        }
    }
    Ok(())
}

/// Counts the signals with this name in a history.
pub(super) fn signals(events: &[HistoryEvent], name: &str) -> usize {
    let is_one = |event: &&HistoryEvent| {
        matches!(&event.attributes,
            Some(A::WorkflowExecutionSignaledEventAttributes(a)) if a.signal_name == name)
    };
    events.iter().filter(is_one).count()
}

/// Checks that each acknowledged reset has opened its run, and that there are no other runs.
fn compare(opened: &[String], there: &[&str]) -> Vec<String> {
    let mut problems = Vec::new();
    for run_id in opened {
        if !there.contains(&run_id.as_str()) {
            problems.push(format!("run {run_id} was opened by a reset, but does not exist"));
        }
    }
    if there.len() != opened.len() + 1 {
        problems.push(format!("{} runs after {} resets", there.len(), opened.len()));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reset_opens_one_run() {
        let opened = ["b".to_owned(), "c".to_owned()];
        assert_eq!(compare(&opened, &["a", "b", "c"]), Vec::<String>::new());
        assert_eq!(
            compare(&opened, &["a", "b", "d", "e"]),
            ["run c was opened by a reset, but does not exist", "4 runs after 2 resets"]
        );
    }
}
