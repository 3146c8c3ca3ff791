//! One function: whether something is wrong with it, its triggers, its flow control and its runs.

use crate::kit::api::Failure;
use crate::kit::component::problem::action_buttons;
use crate::kit::component::{condition, name, trend, why_above_list, work_filter};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::time;
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::api::v1::{
    Condition, ExplainExecutionRequest, Function, FunctionRunStatus as Status,
    ListFunctionRunsRequest,
};
use runbooks::Runbook;

use super::list;
use super::runs::Runs;
use crate::frame::{MenuItem, Page};
use crate::pages::bulk_action::for_runs;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let id = view.part(3);
    let (path, selected) = (
        view.link(["functions", &id]),
        ListFunctionRunsRequest { function_id: id.clone(), ..Default::default() },
    );
    let about = ExplainExecutionRequest { function_id: id.clone(), ..Default::default() };
    let (runs, all, explained, charts) = tokio::join!(
        Runs::read(&view, &values, path.clone(), selected),
        list::read(&view),
        view.in_time(view.explain(about)),
        trend::strip(&view, Name::FunctionId(id.clone()))
    );
    let (runs, function) = (runs?, all?.functions.into_iter().find(|known| known.id == id));
    let explained = explained.flatten().filter(|why| !why.summary.starts_with("Nothing is wrong"));
    let main = html! {
        p.crumb { a href=(view.link(["functions"])) { "Functions" } }
        div.flow id="function" data-live {
            div.row {
                h1 { (name::shown(&id, 200)) }
                @if let Some(function) = &function {
                    @if function.is_paused { " " (condition::shown(Condition::Paused)) }
                    div.row.end {
                        a.btn href=(Values::of([("function", &*id)]).after(&view.link(["events", "send"]))) { "Invoke…" }
                        @if function.is_paused { a.btn href={ (path) "/resume" } { "Resume…" } } @else { a.btn href={ (path) "/pause" } { "Pause…" } }
                    }
                }
            }
            @if let Some(explained) = &explained { (why_above_list(&view, explained, &action_buttons(&view, explained), Runbook::for_function(explained))) }
            @match &function {
                Some(function) => (facts(&view, function)),
                None => p.note { "No app has this function now." },
            }
        }
        (charts)
        (runs.tabs(function.as_slice()))
        div.toolbar {
            (runs.form())
            @if work_filter::is_readable(&view, &values) { (actions(&view, &id, &runs, &values, function.is_some())) }
        }
        (runs.table())
    };
    Ok(Page::new(MenuItem::Functions, text::cut(&id, 100), main).show(&view).await)
}

/// Each leads to a page that counts the runs before anything happens.
fn actions(view: &View, id: &str, runs: &Runs<'_>, values: &Values, can_run: bool) -> Html {
    let filter = values.without(&["status", "page", "examined"]);
    let which = if runs.is_filtered { " that match" } else { "" };
    let link = |act, status: &str, words: String| html! { a.btn href=(for_runs(view, id, act, &filter.clone().with("status", status))) { (words) (which) "…" } };
    let replay = |status: &str| link("replay", status, format!("Rerun {status} runs"));
    let cancel = |status: &str| link("cancel", status, format!("Cancel {status} runs"));
    html! {
        p.row {
            @match runs.tab {
                None => { (cancel("open")) @if can_run { (replay("failed")) } },
                Some((Status::Unspecified | Status::Running, false)) => (cancel("open")),
                Some((Status::Unspecified | Status::Running, true)) => (cancel("stuck")),
                Some(_) if !can_run => {},
                Some((Status::Failed, _)) => (replay("failed")),
                Some((Status::Canceled, _)) => (replay("canceled")),
                Some((Status::Completed, _)) => (replay("completed")),
            }
        }
    }
}

fn facts(view: &View, function: &Function) -> Html {
    let next = function.crons.iter().filter_map(|cron| time(cron.next_time.as_ref())).min();
    let all = [
        ("Trigger", function.triggers.join("; ")),
        ("Next cron run", next.map(|next| view.when(next)).unwrap_or_default()),
        ("Flow control", function.flow_control.join("; ")),
        ("Held back now", list::held_back(function).join("; ")),
    ];
    html! {
        @for (title, text) in all.iter().filter(|(_, text)| !text.is_empty()) {
            p { span.soft { (title) ": " } (text::cut(text, 1000)) }
        }
        @if !function.crons.is_empty() { p { a href=(view.link(["cron-functions", &function.id])) { "Recent cron runs" } } }
    }
}
