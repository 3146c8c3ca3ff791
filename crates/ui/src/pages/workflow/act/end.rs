//! Cancel, terminate, pause, resume and delete: one question each, and what it affects.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, once, request_id};
use crate::kit::component::{condition, icon, workflows_address};
use crate::kit::listing::filter::quoted;
use crate::kit::view::View;
use crate::kit::words::counted;
use axum::http::Uri;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};

use super::{done, page};
use crate::pages::action::Action;
use crate::pages::workflow::steps::{Kind, Row, Step, rows, steps};
use crate::pages::workflow::target::Target;
use crate::pages::workflow::timeline::{hint, kind_icon};
use crate::pages::workflow::{Workflow, state};

const ROWS_MAX: usize = 15;
const NAME_MAX: usize = 100;

fn effect(action: Action, view: &View, target: &Target) -> Html {
    let link = |page: &str, text: &str| html! { a href=(target.page(view, [page])) { (text) } };
    match action {
        Action::Cancel => html! {
            p.note {
                b { "Its code is asked to end, and can clean up first." }
                " It may take its time, or ignore this. If it must stop now, " (link("terminate", "terminate it"))
                "."
            }
        },
        Action::Terminate => html! {
            p.note.is-bad {
                b { "It stops immediately and cannot clean up." }
                " This cannot be undone. To let its code clean up, " (link("cancel", "cancel it instead")) "."
            }
        },
        Action::Pause => html! {
            p.note {
                b { "It takes no new step until somebody resumes it." }
                " Workers may finish what they do now. Signals wait, timers run on, and nothing is lost."
            }
        },
        Action::Unpause => {
            html! {
                p.note { b { "It continues from where it was paused." } " What came in meanwhile is handled now." }
            }
        }
        _ => html! {
            p.note.is-bad {
                b { "Its history, input and result are deleted permanently." } " To keep a copy, "
                (link("history.json", "download the history")) " first."
            }
        },
    }
}

pub(super) async fn form(view: View, target: Target, uri: Uri) -> Result<Response, Failure> {
    show(&view, &target, Action::of(&uri)?, &Typed::default()).await
}

async fn show(
    view: &View,
    target: &Target,
    action: Action,
    typed: &Typed,
) -> Result<Response, Failure> {
    let workflow = Workflow::read(view, target).await?;
    let verb = action.verb();
    let title = format!("{verb} {}?", text::cut(&target.id, NAME_MAX));
    let form = html! {
        div.cols.main {
            section.flow { (affected(view, &workflow, action)) }
            form.box.flow method="post" {
                @if action != Action::Delete {
                    (typed.text("reason", "Reason", "Recorded in the workflow's history."))
                }
                (buttons(action.class(), &format!("{verb} workflow"), &target.address(view)))
                (once(typed))
            }
        }
    };
    Ok(page(view, Some(target), &title, &effect(action, view, target), typed, &form).await)
}

/// What is open, and what is done already.
fn affected(view: &View, workflow: &Workflow, action: Action) -> Html {
    let found = steps(&workflow.events, Some(&workflow.description));
    let (open, done): (Vec<Step<'_>>, Vec<Step<'_>>) =
        found.all.into_iter().partition(Step::is_pending);
    let done = done
        .into_iter()
        .filter(|step| matches!(step.kind, Kind::Activity | Kind::Child | Kind::NexusOperation));
    let (open, done) = (rows(open), rows(done.collect()));
    let undoes = match action {
        Action::Delete => "",
        Action::Pause | Action::Unpause => "this does not repeat it",
        _ => "this does not undo it",
    };
    html! {
        div {
            div.head { h2 { "What this affects" } " " span.soft { "nothing has been changed yet" } }
            table.cards {
                tbody {
                    tr {
                        td { a.id href=(workflow.target.address(view)) { (text::cut(&workflow.target.id, NAME_MAX)) } }
                        td { (state::state(view, workflow.condition(), workflow.explanation.as_ref(), workflow.close)) }
                        td.all { "started " (view.when(workflow.start)) }
                    }
                    @for row in open.iter().take(ROWS_MAX) { (line(row)) }
                }
            }
            @if open.len() > ROWS_MAX { p.soft { "and " (counted((open.len() - ROWS_MAX) as i64, "more open step")) } }
        }
        @if action == Action::Terminate || action == Action::Cancel {
            @if open.iter().flat_map(Row::steps).any(|step| step.kind == Kind::Child) {
                p.note {
                    "Its child workflows are ended, canceled or left alone, as its code has decided."
                }
            }
        }
        @if !done.is_empty() && !undoes.is_empty() {
            div {
                div.head { h2 { "Already completed" } " " span.soft { (undoes) } }
                table.cards { tbody { @for row in done.iter().take(ROWS_MAX) { (line(row)) } } }
                @if done.len() > ROWS_MAX { p.soft { "and " (counted((done.len() - ROWS_MAX) as i64, "more step")) } }
            }
        }
        @if action == Action::Delete {
            p.soft {
                "Other runs of this workflow are kept: "
                a href=(workflows_address(view, &format!("WorkflowId = {}", quoted(&workflow.target.id)))) { "show them" } "."
            }
        }
    }
}

fn line(row: &Row<'_>) -> Html {
    let Some(step) = row.steps().last() else { return html! {} };
    let many = row.steps().len();
    html! {
        tr {
            td { (icon(kind_icon(step.kind))) " " b { (text::cut(&step.name, NAME_MAX)) } " " span.soft { (hint(step)) } }
            td {
                @if many > 1 { (counted(many as i64, "time")) } @else {
                    (condition::shown(step.condition))
                }
            }
            td {}
        }
    }
}

pub(super) async fn act(
    view: View,
    target: Target,
    uri: Uri,
    mut typed: Typed,
) -> Result<Response, Failure> {
    let action = Action::of(&uri)?;
    let (reason, request_id) = (typed.get("reason"), request_id(&typed));
    match action.on_workflow(&view, target.execution(), reason, request_id).await {
        Ok(()) if action == Action::Delete => {
            Ok(Redirect::to(&view.link(["workflows"])).into_response())
        }
        Ok(()) => Ok(done(&view, &target, "")),
        Err(failure) => {
            typed.refused(&failure);
            show(&view, &target, action, &typed).await
        }
    }
}
