//! The page that shows what a bulk action applies to, and starts it.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, hidden, once, request_id};
use crate::kit::component::{name, none, work_filter, workflow_address};
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, number};
use axum::response::{IntoResponse, Redirect, Response};
use base::backoff::Backoff;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    BulkAction, ListFunctionsRequest, PreviewBulkActionRequest, PreviewBulkActionResponse,
    StartBulkActionRequest,
};
use proto::temporal::api::enums::v1::BatchOperationState;
use proto::temporal::api::workflowservice::v1::DescribeBatchOperationRequest;
use tokio::time::timeout;

use super::act::{Act, Asked};
use super::words::{
    effect, is_final, list_address, noun, repeated, selection, source_address, table, title,
};
use crate::frame::{MenuItem, Page};

/// The page counts no further when it has had this [`View::cost`]. With one more call, it still comes within 200 ms.
const COST_MAX: f64 = 120.0;
/// The answer to the form waits for the end of an action on at most this many.
const SMALL: i64 = 100;
const FORM_TIMEOUT: Duration = Duration::from_secs(3);
/// A script that posts the form without a preview expects that all is done when it gets the answer.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(20);

/// A link must neither fill in the form, nor name a batch operation that exists.
pub(crate) async fn form(view: &View, asked: Asked) -> Result<Response, Failure> {
    show(view, &asked, &Typed::default()).await
}

pub(crate) async fn start(view: &View, asked: Asked) -> Result<Response, Failure> {
    let mut typed = Typed::from(asked.values.clone());
    let job_id = request_id(&typed);
    let mut action = asked.action(view)?;
    if asked.act == Act::Replay {
        typed.get("step").clone_into(&mut action.from_step);
    }
    let request = StartBulkActionRequest {
        namespace: view.namespace.clone(),
        job_id: job_id.clone(),
        action: Some(action),
        snapshot: typed.get("snapshot").to_owned(),
        reason: typed.get("reason").to_owned(),
    };
    if let Err(failure) = view.call(request).await {
        if failure.is_already_there() {
            typed = typed.without(&["request"]).into();
        }
        typed.refused(&failure);
        return show(view, &asked, &typed).await;
    }
    let wait_max = match typed.parsed::<i64>("shown") {
        Some(shown) if shown > SMALL => Duration::ZERO,
        Some(_) => FORM_TIMEOUT,
        None => SCRIPT_TIMEOUT,
    };
    let _ = timeout(wait_max, until_it_ends(view, &job_id)).await;
    Ok(Redirect::to(&view.link(["batch-operations", &job_id])).into_response())
}

/// For a form that has counted without a preview. If the action takes fewer than it has shown, the visitor sees which first.
pub(crate) async fn start_unless_fewer(view: &View, asked: Asked) -> Result<Response, Failure> {
    let typed = Typed::from(asked.values.clone());
    let preview = count(view, &asked.action(view)?, "").await?;
    match typed.parsed::<i64>("shown").is_some_and(|shown| preview.count < shown) {
        true => show(view, &asked, &typed).await,
        false => start(view, asked).await,
    }
}

async fn until_it_ends(view: &View, id: &str) {
    let request =
        DescribeBatchOperationRequest { namespace: view.namespace.clone(), job_id: id.to_owned() };
    let mut backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(200));
    while view
        .call(request.clone())
        .await
        .is_ok_and(|it| it.state() == BatchOperationState::Running)
    {
        backoff.sleep().await;
    }
}

/// Counts as long as the page has time. `page` is where an earlier page has stopped.
async fn count(
    view: &View,
    action: &BulkAction,
    page: &str,
) -> Result<PreviewBulkActionResponse, Failure> {
    let (namespace, action) = (&view.namespace, Some(action.clone()));
    let ask = |next_page_token| {
        view.call(PreviewBulkActionRequest {
            namespace: namespace.clone(),
            action: action.clone(),
            next_page_token,
        })
    };
    let mut preview = ask(from_hex(page)).await?;
    while !preview.next_page_token.is_empty() && view.cost() < COST_MAX {
        preview = ask(preview.next_page_token).await?;
    }
    Ok(preview)
}

/// The events that wait in a debounce, a batch or a pause have no runs yet, so only a cancellation reaches them.
async fn backlogs(view: &View, asked: &Asked, action: &BulkAction) -> Result<Html, Failure> {
    if asked.act != Act::Cancel || action.only_stuck || !action.ids.is_empty() {
        return Ok(html! {});
    }
    let request = ListFunctionsRequest { namespace: view.namespace.clone(), includes_counts: true };
    let mut functions = view.call(request).await?.functions;
    functions.retain(|it| action.function_id.is_empty() || it.id == action.function_id);
    Ok(html! {
        @for function in &functions {
            @let held = function.held_back.unwrap_or_default();
            @let count = held.paused + held.debounced + held.batched;
            @if count > 0 {
                p {
                    "This leaves out " (counted(count, "event")) " that the "
                    @if count == held.paused { "pause" } @else { "flow control" }
                    " of " (function.id) " holds back. "
                    a href=(view.link(["functions", function.id.as_str(), "cancel"])) { "Cancel runs and events" }
                }
            }
        }
    })
}

async fn show(view: &View, asked: &Asked, typed: &Typed) -> Result<Response, Failure> {
    let (action, path) = (asked.action(view)?, asked.path(view));
    let backlogs = backlogs(view, asked, &action).await?;
    let preview = match work_filter::is_readable(view, &asked.values) {
        true => Some(count(view, &action, asked.values.get("page")).await?),
        false => None,
    };
    let token = preview.as_ref().map(|it| &it.next_page_token).filter(|token| !token.is_empty());
    let more = token.map(|token| asked.pinned(&action).with("page", to_hex(token)).after(&path));
    let heading = title(&action, preview.as_ref().filter(|_| more.is_none()).map(|it| it.count));
    let (place, source) = match asked.act.is_about_jobs() {
        true => (MenuItem::JobQueues, &*action.job_queue),
        false if asked.act == Act::Continue => (MenuItem::Workflows, "Workflows"),
        false if action.function_id.is_empty() => (MenuItem::Functions, "Functions"),
        false => (MenuItem::Functions, &*action.function_id),
    };
    let main = html! {
        p.crumb { a href=(source_address(view, &action)) { (text::cut(source, 100)) } }
        div.flow id="preview" data-load=[more.as_deref()] {
            h1 { (heading) "?" }
            p id="selection" { (selection(view, &action)) }
            p class=(if is_final(&action) { "note is-bad" } else { "note is-run" }) {
                @if is_final(&action) { b { "This cannot be undone. " } }
                (effect(&action))
            }
            @if action.force && (asked.act == Act::Continue || action.from_failed_step) {
                p.note.is-bad id="forced" {
                    b { "This is forced. " }
                    "It also takes the runs whose later work may have undone earlier steps, and those that repeat steps."
                }
            }
            (typed.problem())
            (backlogs)
            @if let Some(preview) = &preview { (left_out(view, asked, &action, preview)) }
            @match (&preview, &more) {
                (None, _) => (none("The filter cannot be read", "Correct it below.")),
                (Some(preview), None) if preview.count == 0 => {
                    @let other = if preview.left_out_count > 0 { "other " } else { "" };
                    (none("Nothing to do", format!("No {other}{} matches.", noun(&action))))
                }
                (Some(preview), more) => div.cols.main {
                    div.flow {
                        @if asked.act == Act::Continue { (repeated(&preview.repeated_steps)) }
                        (examples(view, &action, preview))
                    }
                    @match more {
                        Some(more) => (counting(view, &action, preview, more)),
                        None => (confirmation(view, asked, &action, preview, typed)),
                    }
                },
            }
        }
        section.flow {
            div.head { h2 { "Change the filter" } (choices(asked, &path)) }
            @match asked.act {
                Act::Continue => (workflow_filter(asked, &path)),
                _ => (work_filter::form(view, &path, &asked.values, &asked.kept())),
            }
        }
    };
    Ok(Page::new(place, format!("{heading}?"), main).show(view).await)
}

/// The runs that only a forced action takes, and why.
fn left_out(
    view: &View,
    asked: &Asked,
    action: &BulkAction,
    preview: &PreviewBulkActionResponse,
) -> Html {
    let forced =
        asked.pinned(action).without(&["force"]).with("force", "1").after(&asked.path(view));
    html! {
        @if preview.left_out_count > 0 {
            div id="left-out" {
                p { "This leaves out " (counted(preview.left_out_count, noun(action))) ". " a href=(forced) { "Include all" } }
                ul {
                    @for run in &preview.left_out_sample {
                        @let address = match asked.act {
                            Act::Continue => workflow_address(view, &run.id, &run.run_id),
                            _ => view.link(["function-runs", run.id.as_str()]),
                        };
                        li { a.id href=(address) { (name::id(&run.id, 200)) } ": " (name::shown(&run.error, 300)) }
                    }
                }
            }
        }
    }
}

fn workflow_filter(asked: &Asked, path: &str) -> Html {
    let typed = Typed::from(asked.values.clone());
    html! {
        form.flow action=(path) {
            (typed.text("query", "Filter", "As in the list of workflows. Empty: all."))
            (typed.text("from-step", "From the step", "The last step with this name. Empty: the one that has failed."))
            (typed.hidden(&["act", "force", "after", "before"]))
            p { button.btn { "Show the effect" } }
        }
    }
}

fn examples(view: &View, action: &BulkAction, preview: &PreviewBulkActionResponse) -> Html {
    let shown = preview.sample.len() as i64;
    html! {
        section id="sample" {
            div.head {
                h2 { @if shown < preview.count { "Examples" } @else { "What this affects" } }
                span.soft { "nothing has been changed yet" }
                @if shown < preview.count { a.end href=(list_address(view, action)) { "Show the list" } }
            }
            @if shown > 0 { (table(view, action, &preview.sample)) }
        }
    }
}

/// There is no button before the number is known. The script follows `more` by itself.
fn counting(
    view: &View,
    action: &BulkAction,
    preview: &PreviewBulkActionResponse,
    more: &str,
) -> Html {
    let (progress, noun) = (preview.progress.unwrap_or_default(), noun(action));
    html! {
        div.box.flow id="counting" {
            p { b { "Counting: " (counted(preview.count, noun)) " so far." } }
            @if progress.total > 0 {
                progress value=(progress.examined) max=(progress.total) aria-label="Counting" {}
            }
            p.soft { (work_filter::looked_at(view, &progress, noun)) }
            p.row { a.btn href=(more) { "Continue counting" } }
        }
    }
}

fn confirmation(
    view: &View,
    asked: &Asked,
    action: &BulkAction,
    preview: &PreviewBulkActionResponse,
    typed: &Typed,
) -> Html {
    let class = if is_final(action) { "kill" } else { "" };
    html! {
        form.box.flow id="confirmation" method="post" action=(asked.path(view)) {
            p {
                "It applies to " @if preview.count == 1 { "this one" } @else { "these " (number(preview.count)) }
                ", and to no " (noun(action)) " that comes to match later. You can stop it halfway."
            }
            @if asked.act == Act::Replay && !action.from_failed_step {
                p { a href=(asked.pinned(action).with("from", "failed").after(&asked.path(view))) { "Continue from the failed step instead" } }
                (typed.text("step", "From the step", "The steps before it keep their results. Empty: all steps run again."))
            }
            @if action.from_failed_step {
                p { a href=(asked.pinned(action).without(&["from"]).after(&asked.path(view))) { "Start over instead" } }
            }
            (typed.text("reason", "Reason", "Optional. The audit log keeps it."))
            (buttons(class, &title(action, Some(preview.count)), &list_address(view, action)))
            (hidden(asked.pinned(action).pairs()))
            (once(typed))
            input type="hidden" name="snapshot" value=(preview.snapshot);
            input type="hidden" name="shown" value=(preview.count);
        }
    }
}

/// Links to the same filter with other states.
fn choices(asked: &Asked, path: &str) -> Html {
    let names =
        asked.kept().into_iter().chain(work_filter::NAMES).filter(|name| *name != asked.tab());
    let others = names.fold(Values::default(), |all, name| all.with(name, asked.values.raw(name)));
    html! {
        @if asked.act.choices().len() > 1 {
            span.seg role="group" aria-label="State" {
                @for (label, states) in asked.act.choices() {
                    a href=(others.clone().with(asked.tab(), *states).after(path))
                        aria-current=[(asked.states() == *states).then_some("true")] { (label) }
                }
            }
        }
    }
}
