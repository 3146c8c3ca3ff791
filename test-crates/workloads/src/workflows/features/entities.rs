//! Entities: workflows that stay open until their client ends them, while their runs end in one of all possible ways. Clients and
//! other workflows send messages meanwhile. None may get "not found", and the entity must have each one once.

use std::collections::BTreeMap;

use client::payload;
use futures_util::future::{join, join_all, join3};
use proto::temporal::api::enums::v1::{EventType, UpdateWorkflowExecutionLifecycleStage as Stage};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::*;
use tonic::Code;

use super::decide::result_of;
use super::entity_types::{ENTITY, SENDER, Sender};
use super::{ended, request, resets, updates};
use crate::api;
use crate::workflows::context::Context;
use crate::workflows::decide::retry;
use crate::workflows::ledger::{Ending, Entity};
use crate::workflows::{Histories, Runs};
use crate::world::{Millis, is_failing_task};

const SENDERS: usize = 2;
/// How many messages each sender and each client has.
const MESSAGES: usize = 4;

pub(super) async fn play(context: &Context, mark: &str) -> Option<()> {
    let id = format!("entity-{mark}");
    let ending = context.one_of(&Ending::ALL);
    let mut start = request(context, ENTITY, &id, Some(payload::of_json(&ending)));
    match ending {
        Ending::Retry => start.retry_policy = retry(0),
        Ending::Cron => start.cron_schedule = String::from("@every 1s"),
        Ending::ContinueAsNew | Ending::Reset | Ending::Pause => {}
    }
    let run_id = context.must(&id, &start).await?.run_id;
    let senders = join_all((0..SENDERS).map(|number| send_from_workflow(context, &id, number)));
    let clients = join(send_signals(context, &id), send_updates(context, &id, ending));
    let (sent, (signals, updates), reset_to) =
        join3(senders, clients, disturb(context, &id, run_id, ending)).await;
    let signals = sent.into_iter().chain([signals]).collect::<Option<Vec<_>>>()?.concat();
    let entity = Entity { ending, signals, updates: updates?, reset_to: reset_to? };
    context.ledger().entities.insert(id.clone(), entity);
    context.count("entities");
    let end = TerminateWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_execution: api::execution(&id, ""),
        ..Default::default()
    };
    context.once(&id, &end, Code::NotFound).await
}

fn marks(prefix: &str) -> Vec<String> {
    (0..MESSAGES).map(|number| format!("{prefix}.{number}")).collect()
}

/// The time between two messages. Each task of the entity takes about as long, so that messages meet its closes.
fn gap(context: &Context) -> Millis {
    50 + context.below(500)
}

async fn send_from_workflow(context: &Context, to: &str, number: usize) -> Option<Vec<String>> {
    let id = format!("sender-{number}-{to}");
    let marks = marks(&format!("sender-{number}"));
    let signals = marks.iter().map(|mark| (gap(context), mark.clone())).collect();
    let input = payload::of_json(&Sender { to: to.to_owned(), signals });
    context.must(&id, &request(context, SENDER, &id, Some(input))).await?;
    match ended(context, &id).await?.event_type() {
        EventType::WorkflowExecutionCompleted => Some(marks),
        _ => context.fail(&id, "its signal to an open workflow has failed"),
    }
}

async fn send_signals(context: &Context, id: &str) -> Option<Vec<String>> {
    let marks = marks("client");
    for mark in &marks {
        context.sleep(gap(context)).await;
        context.must(id, &context.signal(id, mark, None)).await?;
    }
    Some(marks)
}

async fn send_updates(context: &Context, id: &str, ending: Ending) -> Option<Vec<String>> {
    let marks = marks("update");
    for mark in &marks {
        context.sleep(gap(context)).await;
        let request = updates::request(context, id, mark, Stage::Completed);
        let mut backoff = context.backoff();
        let outcome = loop {
            match context.call(id, &request).await {
                Ok(UpdateWorkflowExecutionResponse { outcome: Some(outcome), .. }) => {
                    break outcome;
                }
                Ok(_) => {}
                Err(status) if is_failing_task(&status) && !context.is_gentle() => {}
                Err(status) if ending == Ending::Pause && status.message().contains("paused") => {}
                Err(status) => {
                    return context.refused::<UpdateWorkflowExecutionRequest, _>(id, &status);
                }
            }
            backoff.wait().await;
        };
        context.check(
            result_of(&outcome).as_ref() == Some(mark),
            id,
            format_args!("{mark} has {outcome:?}"),
        );
    }
    Some(marks)
}

/// Resets or pauses the entity twice. Returns the last run that a reset has opened.
async fn disturb(
    context: &Context,
    id: &str,
    mut run_id: String,
    ending: Ending,
) -> Option<Option<String>> {
    for _ in 0..2 {
        context.sleep(2 * gap(context)).await;
        match ending {
            Ending::Reset => {
                let at = resets::first_completion(context, id).await?;
                run_id = resets::reset(context, id, &run_id, at).await?;
            }
            Ending::Pause => pause(context, id).await?,
            Ending::ContinueAsNew | Ending::Retry | Ending::Cron => {}
        }
    }
    Some((ending == Ending::Reset).then_some(run_id))
}

async fn pause(context: &Context, id: &str) -> Option<()> {
    let pause = PauseWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_id: id.to_owned(),
        request_id: api::request_id(),
        ..Default::default()
    };
    context.must(id, &pause).await?;
    context.count("pauses of workflows");
    context.sleep(gap(context)).await;
    let unpause = UnpauseWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_id: id.to_owned(),
        request_id: api::request_id(),
        ..Default::default()
    };
    context.must(id, &unpause).await.map(drop)
}

pub(super) fn verify(context: &Context, histories: &Histories) {
    for (id, entity) in &context.ledger().entities {
        context.report(id, &compare(entity, histories.get(id).unwrap_or(&Runs::new())));
    }
}

/// The last run of a reset has all messages again. Other runs share them.
fn compare(entity: &Entity, runs: &Runs) -> Vec<String> {
    let counts = |run_id: &String| entity.reset_to.as_ref().is_none_or(|last| last == run_id);
    let events = runs.iter().filter(|(run_id, _)| counts(run_id)).flat_map(|(_, events)| events);
    let mut seen = BTreeMap::<&str, usize>::new();
    events.filter_map(mark_of).for_each(|mark| *seen.entry(mark).or_default() += 1);
    // A retry and the next run of a cron begin anew, so they carry a repeated update out again.
    let repeats_updates = matches!(entity.ending, Ending::Retry | Ending::Cron);
    let signals = entity.signals.iter().map(|mark| (mark, false));
    let marks = signals.chain(entity.updates.iter().map(|mark| (mark, repeats_updates)));
    let wrong = marks.filter_map(|(mark, may_repeat)| {
        let times = seen.get(mark.as_str()).copied().unwrap_or(0);
        (times == 0 || times > 1 && !may_repeat).then(|| format!("it has {mark} {times} times"))
    });
    wrong.collect()
}

/// An update that a reset has carried over is admitted by an event. It may still wait for a worker.
fn mark_of(event: &HistoryEvent) -> Option<&str> {
    match event.attributes.as_ref()? {
        A::WorkflowExecutionSignaledEventAttributes(a) => Some(&a.signal_name),
        A::WorkflowExecutionUpdateAdmittedEventAttributes(a) => {
            Some(&a.request.as_ref()?.meta.as_ref()?.update_id)
        }
        A::WorkflowExecutionUpdateAcceptedEventAttributes(a) => {
            Some(&a.accepted_request.as_ref()?.meta.as_ref()?.update_id)
        }
        _ => None,
    }
}
