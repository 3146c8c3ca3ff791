//! Beside the history: details, relations and queries.

use crate::kit::component::{
    coloured_icon, icon, markdown, style, workflow_address, workflows_address,
};
use crate::kit::listing::filter::quoted;
use crate::kit::view::View;
use crate::kit::words::counted;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;

use super::Workflow;
use super::steps::{Kind, Step, Steps};

const CHILDREN_MAX: usize = 10;
const ID_MAX: usize = 200;

pub(super) fn side(view: &View, workflow: &Workflow, steps: &Steps<'_>, related: &Html) -> Html {
    html! {
        div.flow id="side" data-live {
            (markdown::details(workflow.user_metadata()))
            (related)
            (relations(view, workflow, steps))
        }
    }
}

/// The run that took over, if one did.
fn next_run(event: &HistoryEvent) -> &str {
    match &event.attributes {
        Some(Attributes::WorkflowExecutionContinuedAsNewEventAttributes(end)) => {
            &end.new_execution_run_id
        }
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(end)) => {
            &end.new_execution_run_id
        }
        Some(Attributes::WorkflowExecutionFailedEventAttributes(end)) => &end.new_execution_run_id,
        Some(Attributes::WorkflowExecutionTimedOutEventAttributes(end)) => {
            &end.new_execution_run_id
        }
        _ => "",
    }
}

fn relations(view: &View, workflow: &Workflow, steps: &Steps<'_>) -> Html {
    let info = &workflow.info;
    let target = &workflow.target;
    let children: Vec<_> = steps.all.iter().filter(|step| step.kind == Kind::Child).collect();
    let parent = info.parent_execution.as_ref();
    let root = info
        .root_execution
        .as_ref()
        .filter(|root| Some(*root) != parent && root.run_id != target.run_id);
    let started = workflow.started();
    let previous = started.map_or("", |started| &started.continued_execution_run_id);
    let next = workflow.last_event().map_or("", next_run);
    let reset =
        workflow.description.workflow_extended_info.as_ref().map_or("", |info| &info.reset_run_id);
    let runs = [
        ("Previous run", previous),
        ("Next run", next),
        ("Reset from run", steps.code.reset_from.unwrap_or_default()),
        ("Reset to run", reset),
    ];
    let runs = runs.into_iter().filter(|(_, run)| !run.is_empty());
    let parent_namespace = started.map_or("", |started| &started.parent_workflow_namespace);
    let other = |execution: &WorkflowExecution| {
        let mut view = view.clone();
        if !parent_namespace.is_empty() {
            parent_namespace.clone_into(&mut view.namespace);
        }
        workflow_address(&view, &execution.workflow_id, &execution.run_id)
    };
    let filter = format!("ParentWorkflowId = {}", quoted(&target.id));
    let this = html! {
        li {
            @let style = style(workflow.condition());
            (coloured_icon(style.icon, style.class)) " " a aria-current="true" { (text::cut(&target.id, ID_MAX)) } " "
            span.soft { "this one" }
            @if !children.is_empty() {
                ul {
                    @for child in children.iter().take(CHILDREN_MAX) { (child_line(view, child)) }
                    @if children.len() > CHILDREN_MAX {
                        li {
                            a href=(workflows_address(view, &filter)) {
                                "All " (counted(children.len() as i64, "child workflow"))
                            }
                        }
                    }
                }
            }
        }
    };
    let above = |execution: &WorkflowExecution, word: &str, below: Html| {
        html! {
            li {
                (icon("k-child")) " " a href=(other(execution)) { (text::cut(&execution.workflow_id, ID_MAX)) } " "
                span.soft { (word) }
                ul { (below) }
            }
        }
    };
    let tree = match parent {
        Some(parent) => above(parent, "parent", this),
        None => this,
    };
    let tree = match root {
        Some(root) => above(root, "root", tree),
        None => tree,
    };
    let alone = parent.is_none() && children.is_empty() && runs.clone().next().is_none();
    html! {
        section id="relations" {
            h2 { "Relations" }
            @if alone { p.soft { "No parent and no children." } } @else { ul.tree { (tree) } }
            @if runs.clone().next().is_some() {
                dl.list {
                    @for (name, run) in runs {
                        dt { (name) } dd { a.id href=(workflow_address(view, &target.id, run)) { (run) } }
                    }
                }
            }
        }
    }
}

fn child_line(view: &View, child: &Step<'_>) -> Html {
    let style = style(if child.condition == Condition::Unspecified {
        Condition::Running
    } else {
        child.condition
    });
    html! {
        li {
            (coloured_icon(style.icon, style.class)) " "
            a href=(workflow_address(view, child.id, child.run_id)) { (text::cut(child.id, ID_MAX)) }
            " " span.soft { (text::cut(&child.name, ID_MAX)) }
        }
    }
}

/// Buttons that ask the workflow's code. The script replaces them with what the code itself offers.
pub(super) fn queries(view: &View, workflow: &Workflow) -> Html {
    let page = workflow.target.page(view, ["query"]);
    html! {
        section id="queries" data-load=[workflow.has_workers.then_some(&page)] {
            h2 { "Queries" }
            p.row {
                a.btn href={ (page) "?name=__stack_trace" } { "Call stack" }
                a.btn href=(page) { "Query the workflow…" }
            }
            @if !workflow.has_workers { p.soft { "No worker polls its task queue, so nobody can answer now." } }
        }
    }
}
