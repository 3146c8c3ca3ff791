//! Starts a workflow: a new one, or one like another.

use crate::kit::api::Failure;
use crate::kit::component::coloured_icon;
use crate::kit::component::form::{Typed, buttons, once, request_id, span_field};
use crate::kit::view::View;
use crate::kit::words::counted;
use axum::response::Response;
use maud::{Html, html};
use proto::temporal::api::common::v1::{Payload, WorkflowType};
use proto::temporal::api::enums::v1::WorkflowIdConflictPolicy;
use proto::temporal::api::history::v1::WorkflowExecutionStartedEventAttributes;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;

use super::{done, page};
use crate::pages::workflow::load;
use crate::pages::workflow::target::Target;

const NAME_MAX: usize = 200;

/// How another workflow was started.
#[derive(Default)]
struct Source {
    target: Option<Target>,
    started: WorkflowExecutionStartedEventAttributes,
}

impl Source {
    /// Without a source, the form is empty.
    async fn read(view: &View, typed: &Typed) -> Result<Self, Failure> {
        if typed.raw("from").is_empty() {
            return Ok(Self::default());
        }
        let target =
            Target { id: typed.raw("from").to_owned(), run_id: typed.raw("run").to_owned() };
        let first = load::range(view, &target.execution(), 1, 1, 1).await?.into_iter().next();
        let started = match first.and_then(|event| event.attributes) {
            Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) => started,
            _ => WorkflowExecutionStartedEventAttributes::default(),
        };
        Ok(Self { target: Some(target), started })
    }

    fn input(&self) -> &[Payload] {
        self.started.input.as_ref().map_or(&[], |input| &input.payloads)
    }

    /// What the new workflow gets besides what the form has.
    fn extras(&self) -> Vec<String> {
        let count = |count: usize, one: &str| (count > 0).then(|| counted(count as i64, one));
        let attributes =
            self.started.search_attributes.as_ref().map_or(0, |it| it.indexed_fields.len());
        let memo = self.started.memo.as_ref().map_or(0, |memo| memo.fields.len());
        let retries = self.started.retry_policy.as_ref().map(|_| "the retry policy".to_owned());
        [count(attributes, "search attribute"), count(memo, "memo field"), retries]
            .into_iter()
            .flatten()
            .collect()
    }
}

pub(super) async fn form(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let source = Source::read(&view, &typed).await?;
    let started = &source.started;
    let timeout = started.workflow_execution_timeout.filter(|timeout| timeout.seconds > 0);
    let of_source = [
        ("id", source.target.as_ref().map(|target| &target.id)),
        ("type", started.workflow_type.as_ref().map(|kind| &kind.name)),
        ("queue", started.task_queue.as_ref().map(|queue| &queue.name)),
        ("timeout", Some(&span_field(timeout.as_ref()))),
        ("extras", Some(&"on".to_owned())),
    ];
    for (name, value) in of_source {
        typed.preset(name, value.cloned().unwrap_or_default());
    }
    Ok(show(&view, &source, &typed).await)
}

async fn show(view: &View, source: &Source, typed: &Typed) -> Response {
    let extras = source.extras();
    let arguments = view.decoded(source.input()).await;
    let back = match &source.target {
        Some(target) => target.address(view),
        None => view.link(["workflows"]),
    };
    let is_open = ["timeout", "delay"].iter().any(|name| !typed.get(name).is_empty());
    let title = if source.target.is_some() { "Start again" } else { "Start a workflow" };
    let running = open_run(view, typed.get("id")).await;
    let form = html! {
        form.cols.main method="post" {
            (once(typed))
            (typed.hidden(&["from", "run"]))
            div.flow { (typed.arguments(&arguments)) }
            div.box.flow {
                (typed.text("id", "Workflow id", ""))
                (typed.text("type", "Type", ""))
                div { (typed.text("queue", "Task queue", "")) (pollers(view, typed.get("queue")).await) }
                details open[is_open] {
                    summary { "Timeout and delay" }
                    div.flow.pad {
                        (typed.text("timeout", "Execution timeout", "Such as 2 days."))
                        (typed.text("delay", "Start delay", "Such as 5 min. Leave it empty to start now."))
                    }
                }
                @if !extras.is_empty() {
                    (typed.tick("extras", &format!("Also as before: {}", extras.join(", ")), ""))
                }
                @match &running {
                    Some(running) => (replace(view, running, &back)),
                    None => (buttons("", "Start workflow", &back)),
                }
            }
        }
    };
    page(view, source.target.as_ref(), title, &effect(view, source), typed, &form).await
}

fn effect(view: &View, source: &Source) -> Html {
    html! {
        @match &source.target {
            Some(target) => p.note {
                "Everything is filled in from " a.id href=(target.address(view)) { (text::cut(&target.id, NAME_MAX)) }
                ". Every step runs again, including those that were completed. To keep them, "
                a href=(target.page(view, ["reset"])) { "reset it instead" } "."
            },
            None => p.note { "A worker that polls the task queue runs it. If none does, it waits for one." },
        }
    }
}

/// The run that has this workflow id now, if it has not closed.
async fn open_run(view: &View, id: &str) -> Option<Target> {
    if id.is_empty() {
        return None;
    }
    let latest = Target { id: id.to_owned(), run_id: String::new() };
    let info = load::describe(view, &latest).await.ok()?.workflow_execution_info?;
    let run_id = info.execution?.run_id;
    info.close_time.is_none().then_some(Target { run_id, ..latest })
}

/// The buttons for an id that is in use. The harmless one comes first, so the Enter key never terminates.
fn replace(view: &View, running: &Target, back: &str) -> Html {
    html! {
        p.note.is-bad {
            b { a.id href=(running.address(view)) { (text::cut(&running.id, NAME_MAX)) } " is still running." }
            " Write another id above, or replace the open run. Then it stops immediately and cannot clean up."
            " This cannot be undone."
        }
        p.row {
            button.btn { "Start with another id" }
            button.btn.go.kill name="replace" value=(running.run_id) { "Terminate it and start again" }
            a.btn href=(back) { "Back" }
        }
    }
}

async fn pollers(view: &View, queue: &str) -> Html {
    if queue.is_empty() {
        return html! {};
    }
    let Ok(workers) = load::workers(view, queue).await else { return html! {} };
    html! {
        small {
            @match workers {
                0 => { (coloured_icon("s-stuck", "is-warn")) " No worker polls it now." },
                1 => { (coloured_icon("s-ok", "is-ok")) " 1 worker polls it." },
                count => { (coloured_icon("s-ok", "is-ok")) " " (counted(count.into(), "worker")) " poll it." },
            }
        }
    }
}

pub(super) async fn act(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let source = Source::read(&view, &typed).await?;
    if typed.has("more") {
        return Ok(show(&view, &source, &typed).await);
    }
    let no_id = "A workflow needs an id, such as the number of the order that it is about.";
    let id = typed.needed("id", no_id);
    let kind = typed.needed("type", "Write the name of the workflow in its code.");
    let queue = typed.needed("queue", "Write the task queue that its workers poll.");
    let mut request = StartWorkflowExecutionRequest {
        namespace: view.namespace.clone(),
        workflow_id: id.clone(),
        workflow_type: Some(WorkflowType { name: kind }),
        task_queue: Some(TaskQueue { name: queue, ..TaskQueue::default() }),
        input: typed.payloads(&view, source.input()).await,
        workflow_execution_timeout: typed.span("timeout"),
        workflow_start_delay: typed.span("delay"),
        identity: view.identity(),
        request_id: request_id(&typed),
        ..StartWorkflowExecutionRequest::default()
    };
    // The visitor has agreed to terminate the run that the form showed. The API cannot name this run, so a run that
    // starts between these two calls would be terminated instead.
    if open_run(&view, &id).await.is_some_and(|running| running.run_id == typed.get("replace")) {
        request.set_workflow_id_conflict_policy(WorkflowIdConflictPolicy::TerminateExisting);
    }
    if typed.has("extras") {
        let started = source.started.clone();
        request.search_attributes = started.search_attributes;
        request.memo = started.memo;
        request.retry_policy = started.retry_policy;
    }
    match typed.send(&view, request, Typed::refused).await {
        Some(started) => Ok(done(&view, &Target { id, run_id: started.run_id }, "")),
        None => Ok(show(&view, &source, &typed).await),
    }
}
