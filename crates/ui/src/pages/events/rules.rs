//! The rules by which events start and signal workflows.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::{name, none};
use crate::kit::values::Values;
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{
    DeleteEventRuleRequest, EventRule, ListEventRulesRequest, SetEventRuleRequest,
};

use crate::frame::{MenuItem, Page};

async fn all(view: &View) -> Result<Vec<EventRule>, Failure> {
    Ok(view.call(ListEventRulesRequest { namespace: view.namespace.clone() }).await?.rules)
}

pub(super) async fn page(view: View) -> Result<Response, Failure> {
    let (rules, path) = (all(&view).await?, view.link(["event-rules"]));
    let main = html! {
        p.crumb { a href=(view.link(["events"])) { "Events" } }
        div.row { h1 { "Rules for workflows" } div.row.end { a.btn href={ (path) "/edit" } { "Add a rule…" } } }
        @if rules.is_empty() {
            (none("No rules yet", "A rule starts or signals a workflow for each event that matches."))
        } @else {
            table.cards {
                thead { tr { th { "Rule" } th { "Event" } th { "What happens" } th { span.sr { "Actions" } } } }
                tbody { @for rule in &rules { (row(&path, rule)) } }
            }
        }
    };
    Ok(Page::new(MenuItem::Events, "Rules for workflows", main).show(&view).await)
}

fn row(path: &str, rule: &EventRule) -> Html {
    let address = |verb| Values::of([("name", &*rule.name)]).after(&format!("{path}/{verb}"));
    let code = |text| html! { code { (text::cut(text, 200)) } };
    html! {
        tr {
            td.all { b { (name::shown(&rule.name, 200)) } }
            td.all { (name::shown(&rule.event, 200)) @if !rule.condition.is_empty() { " if " (code(&rule.condition)) } }
            td.all {
                @if !rule.workflow_type.is_empty() { "Starts " (code(&rule.workflow_type)) " on " (code(&rule.task_queue)) ". " }
                @if !rule.signal.is_empty() { "Sends the signal " (code(&rule.signal)) ". " }
                @if !rule.workflow_id.is_empty() { "The workflow id is " (code(&rule.workflow_id)) "." }
            }
            td.r.nw { a.btn.bare href=(address("edit")) { "Edit…" } a.btn.bare href=(address("delete")) { "Delete…" } }
        }
    }
}

pub(super) async fn form(view: View, values: Values) -> Result<Response, Failure> {
    let known = all(&view).await?.into_iter().find(|rule| rule.name == values.raw("name"));
    let rule = known.unwrap_or_default();
    let typed = Typed::new([
        ("name", rule.name),
        ("event", rule.event),
        ("condition", rule.condition),
        ("workflow_id", rule.workflow_id),
        ("workflow_type", rule.workflow_type),
        ("task_queue", rule.task_queue),
        ("signal", rule.signal),
        ("input", rule.input),
    ]);
    Ok(show(&view, &typed).await)
}

async fn show(view: &View, typed: &Typed) -> Response {
    let back = view.link(["event-rules"]);
    let main = html! {
        h1 { "A rule for workflows" }
        form.box.flow method="post" action={ (back) "/edit" } {
            (typed.problem())
            (typed.text("name", "Name", "It replaces a rule of the same name."))
            (typed.text("event", "Event", "A name, such as shop/order.paid, or shop/* for many."))
            (typed.text("condition", "Only if", "An expression, such as event.data.total > 100. Empty: always."))
            (typed.text("workflow_id", "Workflow id", "An expression, such as 'order-' + event.data.order. Empty: a new one for each event."))
            (typed.text("workflow_type", "Workflow type", "With this and a task queue, the rule starts the workflow."))
            (typed.text("task_queue", "Task queue", ""))
            (typed.text("signal", "Signal", "With this, the rule signals the workflow."))
            (typed.text("input", "Argument", "An expression. Empty: event.data."))
            (buttons("", "Save", &back))
        }
    };
    Page::new(MenuItem::Events, "A rule for workflows", main).show(view).await
}

pub(super) async fn set(view: View, mut typed: Typed) -> Response {
    let rule = EventRule {
        name: typed.required("name"),
        event: typed.required("event"),
        condition: typed.get("condition").to_owned(),
        workflow_id: typed.get("workflow_id").to_owned(),
        workflow_type: typed.get("workflow_type").to_owned(),
        task_queue: typed.get("task_queue").to_owned(),
        signal: typed.get("signal").to_owned(),
        input: typed.get("input").to_owned(),
    };
    let request = SetEventRuleRequest { namespace: view.namespace.clone(), rule: Some(rule) };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["event-rules"])).into_response(),
        None => show(&view, &typed).await,
    }
}

pub(super) async fn confirm(view: View, typed: Typed) -> Response {
    let back = view.link(["event-rules"]);
    let main = html! {
        h1 { "Delete the rule " (name::shown(typed.raw("name"), 200)) }
        form.box.flow method="post" action={ (back) "/delete" } {
            (typed.problem())
            (typed.hidden(&["name"]))
            p { "New events no longer reach workflows by this rule. Workflows that it has started continue." }
            (buttons("kill", "Delete", &back))
        }
    };
    Page::new(MenuItem::Events, "Delete a rule", main).show(&view).await
}

pub(super) async fn delete(view: View, mut typed: Typed) -> Response {
    let name = typed.raw("name").to_owned();
    let request = DeleteEventRuleRequest { namespace: view.namespace.clone(), name };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["event-rules"])).into_response(),
        None => confirm(view, typed).await,
    }
}
