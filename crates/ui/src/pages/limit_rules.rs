//! Limits per key for workflows and activities (docs/guides/limits-per-key.md).

use crate::kit::account::{READ, WRITE};
use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::{name, none};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span, span_text};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::limit_rule::Subject;
use proto::steadfast::api::v1::{
    DeleteLimitRuleRequest, LimitRule, ListLimitRulesRequest, SetLimitRuleRequest,
};

use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/limit-rules", READ, page)
        .form("/namespaces/{namespace}/limit-rules/edit", WRITE, form, set)
        .form("/namespaces/{namespace}/limit-rules/delete", WRITE, confirm, delete)
}

async fn all(view: &View) -> Result<Vec<LimitRule>, Failure> {
    Ok(view.call(ListLimitRulesRequest { namespace: view.namespace.clone() }).await?.rules)
}

async fn page(view: View) -> Result<Response, Failure> {
    let (rules, path) = (all(&view).await?, view.link(["limit-rules"]));
    let main = html! {
        div.row { h1 { "Limits per key" } div.row.end { a.btn href={ (path) "/edit" } { "Add a limit…" } } }
        @if rules.is_empty() {
            (none("No limits yet", "A limit lets only so many workflows or activities run for each customer, or for any other key."))
        } @else {
            table.cards {
                thead { tr { th { "Name" } th { "For" } th { "Key" } th { "Limit" } th.r { "Waiting" } th { span.sr { "Actions" } } } }
                tbody id="rows" data-live { @for rule in &rules { (row(&path, rule)) } }
            }
        }
    };
    Ok(Page::new(MenuItem::LimitRules, "Limits per key", main).show(&view).await)
}

fn row(path: &str, rule: &LimitRule) -> Html {
    let address = |verb| Values::of([("name", &*rule.name)]).after(&format!("{path}/{verb}"));
    html! {
        tr {
            td.all { b { (name::shown(&rule.name, 200)) } }
            td.all {
                (if rule.subject() == Subject::Workflows { "workflows" } else { "activities" })
                @if !rule.r#type.is_empty() { " of the type " code { (text::cut(&rule.r#type, 100)) } }
                @if !rule.task_queue.is_empty() { " on " code { (text::cut(&rule.task_queue, 100)) } }
            }
            td.all { @if rule.key.is_empty() { "the fairness key" } @else { code { (text::cut(&rule.key, 200)) } } }
            td.all {
                @if rule.concurrency > 0 { div { (number(rule.concurrency.into())) " at a time" } }
                @if rule.rate > 0 { div { (number(rule.rate.into())) " in " (period(rule).unwrap_or_else(|| "1 s".to_owned())) } }
            }
            td.r data-l="waiting" { (number(rule.waiting)) }
            td.r.nw { a.btn.bare href=(address("edit")) { "Edit…" } a.btn.bare href=(address("delete")) { "Delete…" } }
        }
    }
}

fn period(rule: &LimitRule) -> Option<String> {
    rule.rate_period.as_ref().map(|period| span_text(span(Some(period))))
}

async fn form(view: View, values: Values) -> Result<Response, Failure> {
    let known = all(&view).await?.into_iter().find(|rule| rule.name == values.raw("name"));
    let rule = known.unwrap_or_default();
    let count = |count: u32| if count == 0 { String::new() } else { count.to_string() };
    let exact = rule.rate_period.map(|period| format!("{} ms", span(Some(&period)).as_millis()));
    let typed = Typed::new([
        ("subject", rule.subject().as_str_name().to_owned()),
        ("rate_period", exact.unwrap_or_default()),
        ("name", rule.name),
        ("task_queue", rule.task_queue),
        ("type", rule.r#type),
        ("key", rule.key),
        ("concurrency", count(rule.concurrency)),
        ("rate", count(rule.rate)),
        ("burst", count(rule.burst)),
    ]);
    Ok(show(&view, &typed).await)
}

async fn show(view: &View, typed: &Typed) -> Response {
    let back = view.link(["limit-rules"]);
    let subjects = [
        (Subject::Activities.as_str_name(), "Activities"),
        (Subject::Workflows.as_str_name(), "Workflows"),
    ];
    let main = html! {
        h1 { "A limit per key" }
        form.box.flow method="post" action={ (back) "/edit" } {
            (typed.problem())
            (typed.text("name", "Name", "It replaces a limit of the same name."))
            (typed.choice("subject", "For", subjects, ""))
            (typed.text("task_queue", "Task queue", "Empty: all."))
            (typed.text("type", "Type", "Empty: all."))
            (typed.text("key", "Key", "An expression, such as task.input[0].customer. Empty: the fairness key."))
            (typed.digits("concurrency", "Concurrency", "For each key. Empty: any number."))
            (typed.digits("rate", "Starts in a period", "For each key. Empty: any number."))
            (typed.text("rate_period", "Period", "Such as 1 min. Empty: a second."))
            (typed.digits("burst", "Burst", "How many may start at once after a quiet time. Empty: one."))
            (buttons("", "Save", &back))
        }
    };
    Page::new(MenuItem::LimitRules, "A limit per key", main).show(view).await
}

async fn set(view: View, mut typed: Typed) -> Response {
    let rule = LimitRule {
        name: typed.required("name"),
        subject: Subject::from_str_name(typed.get("subject")).unwrap_or_default().into(),
        task_queue: typed.get("task_queue").to_owned(),
        r#type: typed.get("type").to_owned(),
        key: typed.get("key").to_owned(),
        concurrency: typed.number("concurrency").unwrap_or_default(),
        rate: typed.number("rate").unwrap_or_default(),
        rate_period: typed.span("rate_period"),
        burst: typed.number("burst").unwrap_or_default(),
        waiting: 0,
    };
    let request = SetLimitRuleRequest { namespace: view.namespace.clone(), rule: Some(rule) };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["limit-rules"])).into_response(),
        None => show(&view, &typed).await,
    }
}

async fn confirm(view: View, typed: Typed) -> Response {
    let back = view.link(["limit-rules"]);
    let main = html! {
        h1 { "Delete the limit " (name::shown(typed.raw("name"), 200)) }
        form.box.flow method="post" action={ (back) "/delete" } {
            (typed.problem())
            (typed.hidden(&["name"]))
            p { "All that waits for it starts within a minute, as fast as the workers can." }
            (buttons("kill", "Delete", &back))
        }
    };
    Page::new(MenuItem::LimitRules, "Delete a limit", main).show(&view).await
}

async fn delete(view: View, mut typed: Typed) -> Response {
    let name = typed.raw("name").to_owned();
    let request = DeleteLimitRuleRequest { namespace: view.namespace.clone(), name };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["limit-rules"])).into_response(),
        None => confirm(view, typed).await,
    }
}
