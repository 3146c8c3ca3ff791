//! The input of a run, and its result or the cause of its failure.

use maud::{Html, html};
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;

use super::Workflow;
use crate::kit::component::execution_failure;
use crate::kit::component::payload::{Room, empty_figure, figures};
use crate::kit::view::View;

const ROOM: usize = 16_000;

pub(super) fn section(view: &View, workflow: &Workflow) -> Html {
    let room = Room::new(ROOM);
    let input = workflow
        .started()
        .and_then(|started| started.input.as_ref())
        .filter(|input| !input.payloads.is_empty());
    let last = workflow.last_event();
    html! {
        div.cols id="data" data-live {
            @match input {
                Some(input) => (data(view, workflow, "Input", input, 1, &room)),
                None => section { (empty_figure("Input", "none", "It was started without arguments.")) },
            }
            (result(view, workflow, last, &room))
            @if let Some(failure) = last.and_then(failure_of) {
                section { h2 { "Cause" } ul.tree { (execution_failure::causes(failure, 0)) } }
            }
        }
    }
}

fn data(
    view: &View,
    workflow: &Workflow,
    title: &str,
    data: &Payloads,
    event_id: i64,
    room: &Room,
) -> Html {
    let address = workflow.target.data(view, event_id, &title.to_lowercase());
    html! { section { div.flow { (figures(title, &data.payloads, &address, room)) } } }
}

fn result(view: &View, workflow: &Workflow, last: Option<&HistoryEvent>, room: &Room) -> Html {
    let none = |note, text| html! { section { (empty_figure("Result", note, text)) } };
    match last.and_then(|event| Some((event.event_id, event.attributes.as_ref()?))) {
        Some((id, Attributes::WorkflowExecutionCompletedEventAttributes(done))) => {
            match done.result.as_ref().filter(|result| !result.payloads.is_empty()) {
                Some(result) => data(view, workflow, "Result", result, id, room),
                None => none("none", "It returned nothing."),
            }
        }
        _ if workflow.close.is_none() => none("none yet", "The workflow is still running."),
        _ => html! {},
    }
}

fn failure_of(event: &HistoryEvent) -> Option<&Failure> {
    match event.attributes.as_ref()? {
        Attributes::WorkflowExecutionFailedEventAttributes(failed) => failed.failure.as_ref(),
        _ => None,
    }
}
