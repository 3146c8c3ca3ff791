//! What people can do with a workflow. Each action has a page that shows its effect first, and a form that does it.

mod activity;
mod end;
mod message;
mod options;
mod reset;
mod start;

use crate::kit::account::{READ, WRITE};
use crate::kit::component::form::Typed;
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};

use super::target::Target;
use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

/// Requests of the API may have 4 MB, and a form needs up to three bytes for each.
const FORM_BYTES: usize = 12 << 20;
const ID_MAX: usize = 200;

pub(super) fn routes() -> Routes {
    let run = |page: &str| format!("/namespaces/{{namespace}}/workflows/{{id}}/{{run_id}}/{page}");
    let activity = |page: &str| run(&format!("activities/{{activity_id}}/{page}"));
    let ends = ["cancel", "terminate", "pause", "unpause", "delete"];
    let router = ends
        .into_iter()
        .fold(Routes::new(), |router, page| router.form(&run(page), WRITE, end::form, end::act));
    router
        .form(&run("signal"), WRITE, message::signal_form, message::signal)
        .form(&run("update"), WRITE, message::update_form, message::update)
        .page(&run("query"), READ, message::query)
        .form(&run("reset"), WRITE, reset::show, reset::act)
        .form(&run("options"), WRITE, options::show, options::act)
        .action(&activity("retry"), WRITE, activity::act)
        .action(&activity("unpause"), WRITE, activity::act)
        .form(&activity("pause"), WRITE, activity::pause_form, activity::act)
        .form(&activity("options"), WRITE, activity::options_form, activity::options)
        .form(&activity("complete"), WRITE, activity::complete_form, activity::complete)
        .form("/namespaces/{namespace}/start-workflow", WRITE, start::form, start::act)
        .forms_up_to(FORM_BYTES)
}

/// A page with one action. Only a workflow that does not exist yet has no `target`. `effect` says what the action does,
/// and what it does not undo.
async fn page(
    view: &View,
    target: Option<&Target>,
    title: &str,
    effect: &Html,
    typed: &Typed,
    form: &Html,
) -> Response {
    let main = html! {
        p.crumb {
            a href=(view.link(["workflows"])) { "Workflows" }
            @if let Some(target) = target { " / " a.id href=(target.address(view)) { (text::cut(&target.id, ID_MAX)) } }
        }
        h1 { (title) }
        (typed.problem())
        (effect)
        (form)
    };
    Page::new(MenuItem::Workflows, title, main).show(view).await
}

/// Back to the workflow, where the result is.
fn done(view: &View, target: &Target, place: &str) -> Response {
    Redirect::to(&format!("{}{place}", target.address(view))).into_response()
}
