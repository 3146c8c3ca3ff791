//! The top of the page: which workflow it is, how things stand, what people can do, and its facts.

use crate::kit::component::{copy, count, icon, markdown, payload, workflows_address};
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{span_text, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{Action, ActionKind, Condition, Explanation};

use super::Workflow;
use super::target::Target;

const VALUE_MAX: usize = 200;
/// Search attributes of the server itself begin like this. The page says the same in other places.
const OWN_ATTRIBUTES: [&str; 3] = ["Temporal", "Steadfast", "BuildIds"];

/// The names of actions, and their pages.
const RUNNING: [(&str, &str); 8] = [
    ("Signal…", "signal"),
    ("Update…", "update"),
    ("Pause…", "pause"),
    ("Cancel…", "cancel"),
    ("Start again…", "start-again"),
    ("Reset…", "reset"),
    ("Change version or priority…", "options"),
    ("Terminate…", "terminate"),
];
const CLOSED: [(&str, &str); 4] = [
    ("Reset…", "reset"),
    ("Start again…", "start-again"),
    ("Download history", "history.json"),
    ("Delete…", "delete"),
];

fn link_to(view: &View, target: &Target, page: &str) -> String {
    match page {
        "start-again" => start_again(view, target, ""),
        page => target.page(view, [page]),
    }
}

/// The form for a new workflow, filled in from this one. `queue` is another task queue, if this one was wrong.
fn start_again(view: &View, target: &Target, queue: &str) -> String {
    Values::of([("from", &target.id[..]), ("run", &target.run_id)])
        .with("queue", queue)
        .after(&view.link(["start-workflow"]))
}

pub(super) fn header(view: &View, workflow: &Workflow) -> Html {
    let target = &workflow.target;
    let kind = workflow.kind();
    let paused = workflow.condition() == Condition::Paused;
    let all: &[_] = if workflow.close.is_some() { &CLOSED } else { &RUNNING };
    let name = |name: &'static str, page: &'static str| match page {
        "pause" if paused => ("Resume…", "unpause"),
        page => (name, page),
    };
    let first = if workflow.close.is_some() { 2 } else { 3 };
    html! {
        header.flow {
            p.crumb {
                a href=(view.link(["workflows"])) { "Workflows" } " / "
                a href=(of_type(view, kind)) { (text::cut(kind, VALUE_MAX)) }
            }
            div.row {
                h1 { span.id { (target.id) } " " (copy(&target.id, "workflow id")) }
                span id="state" data-live {
                    (super::state::state(view, workflow.condition(), workflow.explanation.as_ref(), workflow.close))
                }
                div.row.end id="buttons" data-live {
                    @for (text, page) in all.iter().take(first) {
                        @let (text, page) = name(text, page);
                        a.btn.wideonly href=(link_to(view, target, page)) { (text) }
                    }
                    details.menu id="actions" {
                        summary.btn { "Actions " (icon("i-down")) }
                        ul {
                            @for (text, page) in all {
                                @let (text, page) = name(text, page);
                                li {
                                    a class=[matches!(page, "terminate" | "delete").then_some("c is-bad")]
                                        href=(link_to(view, target, page)) { (text) }
                                }
                            }
                        }
                    }
                }
            }
            (markdown::summary(workflow.user_metadata()))
        }
    }
}

/// All workflows of this type.
fn of_type(view: &View, kind: &str) -> String {
    workflows_address(view, &format!("WorkflowType = {}", quoted(kind)))
}

pub(super) fn facts(view: &View, workflow: &Workflow) -> Html {
    let info = &workflow.info;
    let attributes =
        info.search_attributes.iter().flat_map(|attributes| &attributes.indexed_fields);
    let attributes =
        attributes.filter(|(name, _)| !OWN_ATTRIBUTES.iter().any(|own| name.starts_with(own)));
    let versioning = info.versioning_info.as_ref();
    let version = versioning.and_then(|versioning| versioning.deployment_version.as_ref());
    let took = workflow.close.map(|close| close.duration_since(workflow.start));
    let delayed =
        time(info.execution_time.as_ref()).filter(|at| *at > view.now && workflow.close.is_none());
    html! {
        dl.facts id="facts" data-live {
            div {
                dt { "Task queue" }
                dd { a href=(view.link(["task-queues", &info.task_queue])) { (text::cut(&info.task_queue, VALUE_MAX)) } }
            }
            div {
                dt { "Started" }
                dd {
                    (view.when(workflow.start)) @if workflow.close.is_none() { ", " (count::ago(view, workflow.start)) }
                }
            }
            @if let Some(started) = workflow.started().filter(|started| !started.cron_schedule.is_empty()) {
                div {
                    dt { "Cron schedule" }
                    dd { a href=(view.link(["cron-workflows", &workflow.target.id])) { (text::cut(&started.cron_schedule, VALUE_MAX)) } }
                }
            }
            @if let Some(at) = delayed { div { dt { "Begins" } dd { (view.when(at)) ", " (count::until(view, at)) } } }
            @if let Some(took) = took.and_then(|took| std::time::Duration::try_from(took).ok()) {
                div { dt { "Took" } dd { (span_text(took)) } }
            }
            @if let Some(version) = version {
                div {
                    dt { "Build" }
                    dd {
                        a href=(view.link(["worker-deployments", &version.deployment_name])) {
                            (version.deployment_name) " " (version.build_id)
                        }
                    }
                }
            }
            div {
                dt { "Run" } dd { span.id { (workflow.target.run_id) } " " (copy(&workflow.target.run_id, "run id")) }
            }
            @for (name, value) in attributes { div { dt { (name) } dd { (text::cut(&payload::attribute(view, value), VALUE_MAX)) } } }
            @for (name, value) in info.memo.iter().flat_map(|memo| &memo.fields).take(10) {
                div { dt { (text::cut(name, VALUE_MAX)) } dd { (text::cut(&payload::attribute(view, value), VALUE_MAX)) } }
            }
        }
    }
}

/// The buttons for the next steps of the answer, in their order.
pub(super) fn buttons(view: &View, target: &Target, explanation: &Explanation) -> Vec<Html> {
    // If nothing is wrong, no button says "press me".
    let mut first = explanation.condition() != Condition::Waiting;
    let steps = explanation.next_steps.iter().map(|step| {
        let button = step
            .action
            .as_ref()
            .map(|action| button(view, target, action, if first { "btn go" } else { "btn" }));
        first = first && button.is_none();
        button.unwrap_or_default()
    });
    steps.collect()
}

fn button(view: &View, target: &Target, action: &Action, class: &str) -> Html {
    let other = action.execution.as_ref().map(|execution| Target {
        id: execution.workflow_id.clone(),
        run_id: execution.run_id.clone(),
    });
    let target = other.as_ref().unwrap_or(target);
    let name = action.name.as_str();
    let link = |address: String, text: &str| html! { a class=(class) href=(address) { (text) } };
    let post = |address: String, text: &str, title: &str| {
        html! { form method="post" action=(address) { button class=(class) title=(title) { (text) } } }
    };
    let activity = |page: &str| target.page(view, ["activities", name, page]);
    match action.kind() {
        ActionKind::UnpauseSchedule | ActionKind::TriggerSchedule => {
            link(view.link(["schedules", name]), "Open schedule")
        }
        ActionKind::RetryActivity => {
            post(activity("retry"), "Retry now", "Attempts count from 1 again")
        }
        ActionKind::ChangeActivityOptions if action.option == "task_queue" => link(
            Values::of([("only", "queue")])
                .with("queue", &*action.value)
                .after(&activity("options")),
            "Change its task queue…",
        ),
        ActionKind::ChangeActivityOptions => link(
            activity("options"),
            if action.option.starts_with("retry") {
                "Change retries…"
            } else {
                "Change timeouts…"
            },
        ),
        ActionKind::UnpauseActivity => post(activity("unpause"), "Resume activity", ""),
        ActionKind::UnpauseWorkflow => link(target.page(view, ["unpause"]), "Resume…"),
        ActionKind::SignalWorkflow => link(
            Values::default().with("name", name).after(&target.page(view, ["signal"])),
            &if name.is_empty() {
                "Signal…".to_owned()
            } else {
                format!("Send {}…", text::cut(name, 40).trim_end_matches('…'))
            },
        ),
        ActionKind::TerminateWorkflow => link(target.page(view, ["terminate"]), "Terminate…"),
        ActionKind::ResetWorkflow => {
            let event = action.event_id.to_string();
            let point = Values::default().with("event", event);
            let point =
                if action.without_signals { point.with("without", "signals") } else { point };
            link(point.after(&target.page(view, ["reset"])), "Reset to that step…")
        }
        ActionKind::ContinueWorkflow => {
            let query = format!("WorkflowId = {}", quoted(&target.id));
            link(crate::kit::component::bulk_link::for_workflows(view, &query), "Continue…")
        }
        ActionKind::StartAgain => link(start_again(view, target, &action.value), "Start again…"),
        ActionKind::ChangeVersion => link(target.page(view, ["options"]), "Change version…"),
        ActionKind::RetryJob
        | ActionKind::PromoteJob
        | ActionKind::ResumeJobQueue
        | ActionKind::RetryFailedJobs
        | ActionKind::ResumeFunction
        | ActionKind::RerunFunction
        | ActionKind::ContinueFunctionRun
        | ActionKind::CancelFunctionRun => {
            crate::kit::component::problem::action_button(view, action)
        }
        ActionKind::ExpectEvent | ActionKind::SetJobTimeout | ActionKind::Unspecified => html! {},
    }
}
