//! Updates. An accepted update must get an outcome, the outcome may not change, and the workflow may accept the update
//! only once.

use std::collections::BTreeMap;

use proto::temporal::api::enums::v1::UpdateWorkflowExecutionLifecycleStage as Stage;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::update::v1::{Input, Meta, Request, UpdateRef, WaitPolicy};
use proto::temporal::api::workflowservice::v1::{
    PollWorkflowExecutionUpdateRequest, UpdateWorkflowExecutionRequest,
};

use super::decide::{TALLY, result_of};
use super::{END, ended, runs_of, send, start_workflow};
use crate::api;
use crate::workflows::Histories;
use crate::workflows::context::Context;
use crate::world::is_failing_task;

const PREFIX: &str = "tally-";

/// Runs a workflow that gets `count` updates.
pub(super) async fn play(context: &Context, mark: &str, count: u64) -> Option<()> {
    let id = format!("{PREFIX}{mark}");
    start_workflow(context, TALLY, &id).await?;
    for number in 0..count {
        let stage = context.one_of(&[Stage::Accepted, Stage::Completed]);
        update(context, &id, &format!("u{number}"), stage).await;
    }
    for number in 0..count {
        poll(context, &id, &format!("u{number}")).await;
    }
    send(context, &id, END).await;
    ended(context, &id).await.map(drop)
}

pub(super) fn request(
    context: &Context,
    id: &str,
    update_id: &str,
    stage: Stage,
) -> UpdateWorkflowExecutionRequest {
    UpdateWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_execution: api::execution(id, ""),
        wait_policy: wait(stage),
        request: Some(Request {
            meta: Some(Meta { update_id: update_id.to_owned(), identity: String::from("updater") }),
            input: Some(Input { name: String::from("add"), ..Default::default() }),
            ..Default::default()
        }),
        ..Default::default()
    }
}

/// Sends an update until it has reached `stage`, then waits for its outcome.
async fn update(context: &Context, id: &str, update_id: &str, stage: Stage) {
    let request = request(context, id, update_id, stage);
    let mut backoff = context.backoff();
    loop {
        let answer = context.call(id, &request).await;
        match answer {
            Ok(answer) if answer.stage >= stage as i32 => {
                context.count("updates");
                note(context, id, update_id, answer.outcome.as_ref().and_then(result_of));
                break;
            }
            Ok(_) => {}
            Err(status) if is_failing_task(&status) && !context.is_gentle() => backoff.wait().await,
            Err(status) => return context.problem(format!("{id} {update_id}: {status}")),
        }
    }
    poll(context, id, update_id).await;
}

/// Waits for the outcome of an accepted update.
async fn poll(context: &Context, id: &str, update_id: &str) {
    let request = PollWorkflowExecutionUpdateRequest {
        namespace: context.namespace.clone(),
        update_ref: Some(UpdateRef {
            workflow_execution: api::execution(id, ""),
            update_id: update_id.to_owned(),
        }),
        wait_policy: wait(Stage::Completed),
        ..Default::default()
    };
    loop {
        let answer = context.call(id, &request).await;
        match answer {
            Ok(answer) => match answer.outcome.as_ref().and_then(result_of) {
                Some(outcome) => return note(context, id, update_id, Some(outcome)),
                None if answer.outcome.is_some() => {
                    let text = format!("{id} {update_id}: its outcome is {:?}", answer.outcome);
                    return context.problem(text);
                }
                None => {}
            },
            Err(status) => {
                return context.problem(format!("{id} {update_id} was accepted, but: {status}"));
            }
        }
    }
}

fn wait(stage: Stage) -> Option<WaitPolicy> {
    Some(WaitPolicy { lifecycle_stage: stage.into() })
}

fn note(context: &Context, id: &str, update_id: &str, outcome: Option<String>) {
    let key = (id.to_owned(), update_id.to_owned());
    let mut ledger = context.ledger();
    let before = ledger.updates.entry(key).or_default();
    let changed = match (&before, &outcome) {
        (Some(before), Some(outcome)) => before != outcome,
        _ => false,
    };
    let text = format!("{id} {update_id}: its outcome was {before:?} and is {outcome:?}");
    *before = outcome.or(before.take());
    drop(ledger);
    if changed {
        context.problem(text);
    }
}

/// Compares the acknowledged updates with the histories.
pub(super) fn verify(context: &Context, histories: &Histories) {
    let mut recorded = BTreeMap::new();
    for (id, events) in runs_of(histories, PREFIX) {
        context.report(id, &read(id, events, &mut recorded));
    }
    let acknowledged = context.ledger().updates.clone();
    for problem in compare(&acknowledged, &recorded) {
        context.problem(problem);
    }
}

type Outcomes = BTreeMap<(String, String), Option<String>>;

/// Reads the updates of a run.
fn read(id: &str, events: &[HistoryEvent], recorded: &mut Outcomes) -> Vec<String> {
    let mut problems = Vec::new();
    for event in events {
        match &event.attributes {
            Some(A::WorkflowExecutionUpdateAcceptedEventAttributes(a)) => {
                let key = (id.to_owned(), a.protocol_instance_id.clone());
                if recorded.insert(key, None).is_some() {
                    let id = &a.protocol_instance_id;
                    problems.push(format!("update {id} was accepted twice"));
                }
            }
            Some(A::WorkflowExecutionUpdateCompletedEventAttributes(a)) => {
                let update_id = a.meta.clone().unwrap_or_default().update_id;
                let outcome = a.outcome.as_ref().and_then(result_of);
                match recorded.get_mut(&(id.to_owned(), update_id.clone())) {
                    Some(known @ None) => *known = outcome,
                    Some(Some(_)) => problems.push(format!("update {update_id} completed twice")),
                    None => problems.push(format!("update {update_id} was not accepted")),
                }
            }
            _ => {}
        }
    }
    problems
}

/// Checks that the histories have all acknowledged updates with the same outcomes.
fn compare(acknowledged: &Outcomes, recorded: &Outcomes) -> Vec<String> {
    let differing = acknowledged.iter().filter(|(key, outcome)| match recorded.get(*key) {
        None | Some(None) => true,
        Some(recorded) => outcome.is_some() && recorded != *outcome,
    });
    differing
        .map(|((id, update_id), outcome)| {
            let there = recorded.get(&(id.clone(), update_id.clone()));
            format!("{id} {update_id}: acknowledged {outcome:?}, but the history has {there:?}")
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acknowledged_outcome_must_be_in_the_history() {
        let key = |id: &str| ("w".to_owned(), id.to_owned());
        let acknowledged = Outcomes::from([
            (key("a"), Some("a#0".to_owned())),
            (key("b"), None),
            (key("c"), Some("c#2".to_owned())),
            (key("d"), None),
        ]);
        let recorded = Outcomes::from([
            (key("a"), Some("a#0".to_owned())),
            (key("b"), Some("b#1".to_owned())),
            (key("c"), Some("c#1".to_owned())),
        ]);
        assert_eq!(
            compare(&acknowledged, &recorded),
            [
                "w c: acknowledged Some(\"c#2\"), but the history has Some(Some(\"c#1\"))",
                "w d: acknowledged None, but the history has None"
            ]
        );
    }
}
