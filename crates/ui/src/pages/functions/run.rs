//! One run of a function: why it does not progress, its steps, and its result.

use axum::response::Response;
use maud::{Markup, html};
use proto::steadfast::api::v1::function_step::Kind;
use proto::steadfast::api::v1::{
    Condition, DescribeFunctionRunRequest, ExplainExecutionRequest, Explanation, FunctionRun,
    FunctionRunStatus, FunctionStep,
};

use super::attached;
use crate::api::Failure;
use crate::component::condition::of_status;
use crate::component::count::{since, until};
use crate::component::payload::{self, Room};
use crate::component::{copy, look, name, st, why};
use crate::frame::{Page, Place};
use crate::runbook::Runbook;
use crate::values::Values;
use crate::view::View;
use crate::words::{counted, span_between, time};

const DATA_BYTES: usize = 16_000;
/// The page shows the last steps, and links to the first events.
const STEPS_MAX: usize = 200;
const EVENTS_MAX: usize = 10;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let id = view.part(3);
    let request = DescribeFunctionRunRequest {
        namespace: view.namespace.clone(),
        function_run_id: id.clone(),
    };
    let run = view.call(request).await?.run.unwrap_or_default();
    let output = if run.status() == FunctionRunStatus::Completed { "Result" } else { "Error" };
    let parts = [(output, &run.output_json), ("Events", &run.events_json)];
    let results = run.steps.iter().map(|step| (&*step.id, &step.result_json));
    let wanted = parts.into_iter().chain(results).find(|(name, _)| *name == values.get("download"));
    if let Some((name, json)) = wanted {
        return Ok(payload::download(
            payload::json(json),
            &format!("{id}-{}", name.to_lowercase()),
        ));
    }
    let about = ExplainExecutionRequest { function_run_id: id.clone(), ..Default::default() };
    let explained = view.explain(about).await;
    let condition =
        explained.as_ref().map_or(of_status(run.status().as_str_name()), Explanation::condition);
    let (look, path, room) =
        (look(condition), view.link(["function-runs", &id]), Room::new(DATA_BYTES));
    let main = html! {
        p.crumb {
            a href=(view.link(["functions"])) { "Functions" } " / "
            @if run.is_endpoint {
                a href=(view.link(["durable-endpoints"])) { "Durable endpoints" }
            } @else {
                a href=(view.link(["functions", &run.function_id])) { (name::shown(&run.function_id, 200)) }
            }
        }
        div.flow id="run" data-live {
            div.row {
                h1 { (name::shown(&run.function_id, 200)) " " span.id.soft { (run.id) } " " (copy(&run.id, "run id")) }
                " " (st(&look, look.word))
                span.row.end {
                    @if run.status() == FunctionRunStatus::Running { a.btn href={ (path) "/cancel" } { "Cancel…" } }
                    @if !run.is_endpoint { a.btn href={ (path) "/rerun" } { "Run again…" } }
                }
            }
            @if let Some(explained) = &explained { (why(&view, explained, &[], Runbook::for_function(explained))) }
            (facts(&view, &run))
            @if !run.steps.is_empty() { (steps(&view, &path, &run)) }
            (attached::sections(&view, &run))
            @for (title, json) in parts.into_iter().filter(|(_, json)| !json.is_empty()) {
                (payload::figures(title, &[payload::json(json)], &format!("{path}?download={title}"), &room))
            }
        }
    };
    let title = format!("{} · {}", look.word, prose::cut(&run.function_id, 100));
    Ok(Page::new(Place::Functions, title, main).show(&view).await)
}

fn facts(view: &View, run: &FunctionRun) -> Markup {
    let moments = [
        ("Created", &run.create_time),
        ("First called", &run.start_time),
        ("Ended", &run.close_time),
    ];
    html! {
        p.soft {
            @for (what, moment) in moments {
                @if let Some(moment) = time(moment.as_ref()) { (what) " " (view.when(moment)) ". " }
            }
            @if !run.event_ids.is_empty() {
                "Started by " (counted(run.event_ids.len() as i64, "event")) ":"
                @for id in run.event_ids.iter().take(EVENTS_MAX) { " " a.id href=(view.link(["events", id])) { (id) } }
            }
        }
    }
}

fn steps(view: &View, path: &str, run: &FunctionRun) -> Markup {
    let left_out = run.steps.len().saturating_sub(STEPS_MAX);
    html! {
        h2 { "Steps" @if left_out > 0 { " " span.soft { "without the first " (left_out) } } }
        table.cards {
            thead { tr { th { "Status" } th { "Step" } th { "Result" } th { "Began" } th.r { "Duration" } } }
            tbody { @for step in run.steps.iter().skip(left_out) { (row(view, path, run, step)) } }
        }
    }
}

fn row(view: &View, path: &str, run: &FunctionRun, step: &FunctionStep) -> Markup {
    let (began, ended) =
        (time(step.begin_time.as_ref()).unwrap_or(view.now), time(step.end_time.as_ref()));
    let is_open = ended.is_none() && run.close_time.is_none();
    let look = look(match step.kind() {
        _ if step.has_failed => Condition::Failed,
        _ if ended.is_some() => Condition::Completed,
        _ if !is_open => Condition::Canceled,
        Kind::Run | Kind::Fetch if step.failed_attempts > 0 => Condition::Retrying,
        Kind::Run | Kind::Fetch => Condition::Running,
        _ => Condition::Waiting,
    });
    html! {
        tr {
            td { (st(&look, look.word)) }
            td.all {
                b { (name::shown(&step.name, 100)) } " "
                span.soft {
                    (purpose(view, step))
                    @if step.failed_attempts > 0 { " " (counted(step.failed_attempts.into(), "failed attempt")) }
                }
            }
            td.all {
                @if !step.result_json.is_empty() {
                    a href=(Values::of([("download", &*step.id)]).after(path)) title="Download" { code { (prose::cut(&step.result_json, 120)) } }
                } @else if let Some(due) = time(step.due_time.as_ref()).filter(|_| is_open) {
                    span.soft { (if step.kind() == Kind::Sleep { "ends " } else { "times out " }) (until(view, due)) }
                }
            }
            td.nw { (view.when(began)) }
            td.r.nw { @if let Some(ended) = ended { (span_between(began, ended)) } @else if is_open { (since(view, began)) } }
        }
    }
}

/// What a step waits for, with a link to what has ended the wait.
fn purpose(view: &View, step: &FunctionStep) -> Markup {
    let (verb, pages) = match step.kind() {
        Kind::Unspecified | Kind::Run => return html! {},
        Kind::Sleep => return html! { "sleep" },
        Kind::WaitForEvent => ("wait for", "events"),
        Kind::WaitForSignal => ("wait for the signal", ""),
        Kind::Invoke => ("invoke", "function-runs"),
        Kind::Fetch => ("fetch from", ""),
    };
    let target = name::shown(&step.target, 100);
    html! {
        (verb) " "
        @if step.source_id.is_empty() || pages.is_empty() { (target) } @else { a href=(view.link([pages, &step.source_id])) { (target) } }
    }
}
