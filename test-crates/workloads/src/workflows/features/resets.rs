//! Resets. Each opens one run, even if the request is repeated, and loses no signal.

use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;

use super::decide::SLEEPER;
use super::{END, ended, send, start_workflow};
use crate::api;
use crate::workflows::Histories;
use crate::workflows::context::Context;

const PREFIX: &str = "reset-";
/// A client sends this signal before each reset.
const KEPT: &str = "kept";
/// The number of resets of one workflow.
const RESETS: usize = 2;

/// Runs a workflow that is reset.
pub(super) async fn play(context: &Context, mark: &str) -> Option<()> {
    let id = format!("{PREFIX}{mark}");
    let mut run_id = start_workflow(context, SLEEPER, &id).await?;
    for _ in 0..RESETS {
        send(context, &id, KEPT).await;
        let at = first_completion(context, &id).await?;
        run_id = reset(context, &id, &run_id, at).await?;
        context.ledger().resets.entry(id.clone()).or_default().push(run_id.clone());
    }
    send(context, &id, END).await;
    let end = ended(context, &id).await?.event_type();
    context.check(
        end == EventType::WorkflowExecutionCompleted,
        &id,
        format_args!("it ended with {end:?}"),
    );
    Some(())
}

/// Waits until the current run has a completed workflow task, and returns the event of the first one.
pub(super) async fn first_completion(context: &Context, id: &str) -> Option<i64> {
    let mut backoff = context.backoff();
    loop {
        let events = context.history(&context.namespace, id, "").await?;
        let completed =
            events.iter().find(|event| event.event_type() == EventType::WorkflowTaskCompleted);
        if let Some(event) = completed {
            return Some(event.event_id);
        }
        backoff.wait().await;
    }
}

/// The request names its run. Otherwise a try that arrives after the next reset would be a new request.
pub(super) async fn reset(context: &Context, id: &str, run_id: &str, at: i64) -> Option<String> {
    let request = ResetWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_execution: api::execution(id, run_id),
        reason: String::from("workload"),
        workflow_task_finish_event_id: at,
        request_id: api::request_id(),
        ..Default::default()
    };
    let opened = context.must(id, &request).await?.run_id;
    context.count("resets");
    Some(opened)
}

/// Compares the acknowledged resets with the runs on the server.
pub(super) fn verify(context: &Context, histories: &Histories) {
    for (id, opened) in &context.ledger().resets {
        let runs = histories.get(id);
        let there = Vec::from_iter(runs.into_iter().flatten().map(|(run_id, _)| run_id.as_str()));
        context.report(id, &compare(opened, &there));
        let Some(events) = opened.last().and_then(|last| runs?.get(last)) else { continue };
        let kept = signals(events, KEPT);
        if kept != opened.len() {
            let text = format!("{id}: {kept} of {} signals are in the last run", opened.len());
            context.problem(text);
        }
    }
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
