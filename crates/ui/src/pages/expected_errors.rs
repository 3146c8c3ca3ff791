//! Errors that are normal business: their list, and the forms that mark one and report it again.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::api::v1::{
    DeleteExpectedErrorRequest, ErrorKey, ExpectedError, ListExpectedErrorsRequest,
    SetExpectedErrorRequest,
};

use crate::frame::{MenuItem, Page};
use crate::kit::account::{READ, WRITE};
use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, hidden};
use crate::kit::component::{name, none, work_type};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::time;
use crate::routes::Routes;

const TITLE: &str = "Expected errors";
const MARK: &str = "Mark as expected";

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/expected-errors", READ, list)
        .form("/namespaces/{namespace}/expected-errors/new", WRITE, form, mark)
        .action("/namespaces/{namespace}/expected-errors/delete", WRITE, report_again)
}

pub(super) async fn read(view: &View) -> Result<Vec<ExpectedError>, Failure> {
    let request = ListExpectedErrorsRequest { namespace: view.namespace.clone() };
    Ok(view.call(request).await?.expected_errors)
}

async fn list(view: View) -> Result<Response, Failure> {
    let all = read(&view).await?;
    let main = html! {
        p.crumb { a href=(view.link([])) { "Overview" } }
        h1 { (TITLE) }
        @if all.is_empty() {
            (none("No error is marked as expected", "If an error is normal business, such as a declined card, mark it on the overview."))
        } @else {
            p.soft { "Work that fails with these errors does not appear on the overview, and sends no alert." }
            table.cards {
                thead { tr { th.subject { "Error" } th { "In" } th { "Marked" } th { span.sr { "Action" } } } }
                tbody { @for entry in &all { (row(&view, entry)) } }
            }
        }
    };
    Ok(Page::new(MenuItem::Overview, TITLE, main).show(&view).await)
}

fn row(view: &View, entry: &ExpectedError) -> Html {
    let key = entry.key.clone().unwrap_or_default();
    html! {
        tr {
            td.all { code { (name::shown(&key.error, 400)) } p.soft { (name::shown(&entry.note, 400)) } }
            td.all { @if let Some(work) = work_type::of_key(&key) { (work_type::link(view, work)) } }
            td data-l="marked" {
                @if let Some(at) = time(entry.create_time.as_ref()) { (view.when(at)) }
                @if view.sign_in().is_some() { " by " (name::shown(&entry.principal, 100)) }
            }
            td.r {
                form method="post" action=(view.link(["expected-errors", "delete"])) {
                    (hidden([("id", &*entry.id)]))
                    button.btn { "Report again" }
                }
            }
        }
    }
}

async fn form(view: View, typed: Typed) -> Result<Response, Failure> {
    let work = work_type::read(&typed)?;
    let main = html! {
        h1 { (MARK) }
        form.box.flow method="post" action=(view.link(["expected-errors", "new"])) {
            (typed.problem())
            p { "This error of the " (work_type::link(&view, &work)) " will " b { "leave the overview and send no more alerts" } ":" }
            pre tabindex="0" { (typed.get("error")) }
            (scope(&work, typed.get("error")))
            p.soft { "The failed work stays in lists and charts. Other errors, stuck work and failing schedules are still reported. You can undo this at any time." }
            (hidden(work_type::values(&work).with("error", typed.get("error")).pairs()))
            (typed.text("note", "Note", "Optional: tell your colleagues why this error is expected."))
            (buttons("", MARK, &view.link([])))
        }
    };
    Ok(Page::new(MenuItem::Overview, MARK, main).show(&view).await)
}

/// The mark covers all errors that the overview shows as one, so the visitor must know what that leaves out.
fn scope(work: &Name, error: &str) -> Html {
    html! {
        @if error.contains('#') { p.note.is-warn { code { "#" } " matches any id, address or number with four or more digits." } }
        @if error.contains('…') { p.note.is-warn { "This error is shortened. The mark covers every error that begins like it." } }
        @if matches!(work, Name::WorkflowType(_)) { p.note { "Only the first line of a workflow's error is compared." } }
    }
}

async fn mark(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let work_type = work_type::wire(work_type::read(&typed)?);
    let request = SetExpectedErrorRequest {
        namespace: view.namespace.clone(),
        key: Some(ErrorKey { work_type, error: typed.get("error").to_owned() }),
        note: typed.get("note").to_owned(),
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(&view.link([])).into_response()),
        None => form(view, typed).await,
    }
}

async fn report_again(view: View, values: Values) -> Result<Redirect, Failure> {
    let (namespace, id) = (view.namespace.clone(), values.get("id").to_owned());
    match view.call(DeleteExpectedErrorRequest { namespace, id }).await {
        // After a second click, it is already gone.
        Err(failure) if !failure.is_not_found() => Err(failure),
        _ => Ok(Redirect::to(&view.link(["expected-errors"]))),
    }
}
