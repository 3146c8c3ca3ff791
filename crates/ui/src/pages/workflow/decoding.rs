//! Chooses what the codec server decodes for the page of a workflow: the data that the page shows, and not thousands of
//! events.

use std::collections::HashSet;

use crate::kit::payloads::AnyMessage;
use crate::kit::values::Values;
use crate::kit::view::View;
use proto::steadfast::api::v1::Explanation;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;

use super::Workflow;
use super::history::History;
use super::steps::{Row, steps};

/// Local activities have their names in payloads, and timers their summaries. These decide which rows there are.
fn has_name(event: &HistoryEvent) -> bool {
    event.event_type() == EventType::MarkerRecorded || event.user_metadata.is_some()
}

fn any<M: AnyMessage>(message: &mut M) -> &mut dyn AnyMessage {
    message
}

/// Decodes what the page shows, in one call if possible. `older` has the events of its history, if they are not the latest
/// ones.
pub(super) async fn shown(
    view: &View,
    workflow: &mut Workflow,
    older: &mut Option<Vec<HistoryEvent>>,
    options: &Values,
) {
    if !view.has_codec() {
        return;
    }
    decode(view, workflow, older, options).await;
    // With their names, other steps may have rows of their own. Usually, nothing is left to decode.
    if view.decoding().missing == 0 {
        decode(view, workflow, older, options).await;
    }
}

async fn decode(
    view: &View,
    workflow: &mut Workflow,
    older: &mut Option<Vec<HistoryEvent>>,
    options: &Values,
) {
    let explanation = workflow.explanation.clone();
    let in_steps = events_of_steps(workflow, options);
    let in_history = events_of_history(workflow, older.as_deref(), options, explanation.as_ref());
    // A search in the history is also for text in the data.
    let searched = !options.get("find").is_empty();
    let (first, last) = (1, workflow.info.history_length);
    let is_shown = |event: &&mut HistoryEvent| {
        let refers_to = event.attributes.as_ref().and_then(|attributes| {
            attributes.scheduled_event_id().or_else(|| attributes.initiated_event_id())
        });
        let ids = [Some(event.event_id), refers_to].into_iter().flatten();
        searched
            || has_name(event)
            || [first, last].contains(&event.event_id)
            || in_history.contains(&event.event_id)
            || ids.into_iter().any(|id| in_steps.contains(&id))
    };
    let events =
        workflow.events.iter_mut().chain(&mut workflow.first).chain(older.iter_mut().flatten());
    let events = events.filter(is_shown).map(any);
    let activities = workflow.description.pending_activities.iter_mut().map(any);
    view.decode(events.chain(activities).chain([any(&mut workflow.info)])).await;
}

/// The events of the steps that have rows of their own.
fn events_of_steps(workflow: &Workflow, options: &Values) -> HashSet<i64> {
    let found = steps(&workflow.events, Some(&workflow.description));
    let (rows, _) = super::rows(&found, options);
    let steps = rows.iter().filter_map(Row::one);
    steps.flat_map(|step| [step.event_id, step.result_event_id]).filter(|id| *id > 0).collect()
}

fn events_of_history(
    workflow: &Workflow,
    older: Option<&[HistoryEvent]>,
    options: &Values,
    explanation: Option<&Explanation>,
) -> HashSet<i64> {
    let events = older.unwrap_or(&workflow.events);
    History::choose(events, &[], options, explanation).event_ids().collect()
}
