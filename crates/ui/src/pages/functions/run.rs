//! One run of a function: why it does not progress, its steps, and its result.

use crate::kit::api::Failure;
use crate::kit::component::problem::action_buttons;
use crate::kit::component::run_log::RunLog;
use crate::kit::component::{copy, name, parts, payload, st, style, why};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, time};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::function_step::Kind;
use proto::steadfast::api::v1::{
    DescribeFunctionRunRequest, ExplainExecutionRequest, FunctionRun, FunctionRunStatus,
    StreamAddress,
};
use runbooks::Runbook;

use super::attached;
use super::data::{Data, mentioned, unwrapped};
use super::runs::style_of;
use super::timeline::Timeline;
use crate::frame::{MenuItem, Page};
use crate::pages::streams::Streams;

/// The page links to the first events, and looks for ids in the results of the last steps.
const EVENTS_MAX: usize = 10;
const SEARCHED_STEPS_MAX: usize = 50;

pub(super) async fn read(view: &View, id: &str) -> Result<FunctionRun, Failure> {
    let request = DescribeFunctionRunRequest {
        namespace: view.namespace.clone(),
        function_run_id: id.to_owned(),
        includes_work_state: false,
    };
    Ok(view.call(request).await?.run.unwrap_or_default())
}

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let id = view.part(3);
    let run = read(&view, &id).await?;
    let output = if run.status() == FunctionRunStatus::Completed { "Result" } else { "Error" };
    let results = run.steps.iter().map(|step| (&*step.id, unwrapped(&step.result_json)));
    let whole = [(output, &*run.output_json), ("Events", &*run.events_json)];
    if values.has("download")
        && let Some((name, json)) =
            whole.into_iter().chain(results).find(|(name, _)| *name == values.get("download"))
    {
        return Ok(payload::download(
            payload::json(json),
            &format!("{id}-{}", name.to_lowercase()),
        ));
    }
    let about = ExplainExecutionRequest { function_run_id: id.clone(), ..Default::default() };
    let owner = StreamAddress { function_run_id: id.clone(), ..Default::default() };
    let (explained, mentions, streams, log) = tokio::join!(
        view.explain(about),
        mentions(&view, &run),
        Streams::of(&view, owner.clone()),
        RunLog::read(&view, owner)
    );
    let style = explained
        .as_ref()
        .map_or(style_of(run.status(), run.is_stuck), |why| style(why.condition()));
    let path = view.link(["function-runs", &id]);
    let data = Data::new(&path);
    // These come first for the room on the page.
    let end = end(&data, &run);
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
                " " (st(&style, style.word))
                span.row.end {
                    @if run.status() == FunctionRunStatus::Running { a.btn href={ (path) "/cancel" } { "Cancel…" } }
                    @if !run.is_endpoint { a.btn href={ (path) "/rerun" } { "Rerun…" } }
                }
            }
            @if let Some(explained) = &explained { (why(&view, explained, &action_buttons(&view, explained), Runbook::for_function(explained))) }
            (facts(&view, &run))
            (mentions)
            (parts(&[("steps", "Timeline", !run.steps.is_empty() || !run.attempts.is_empty()), ("run-log", "Log", !log.is_empty()), ("data", "Data", true)]))
            (streams.section(&view))
            (Timeline { view: &view, values: &values, data: &data, run: &run, log: &log }.show())
            (log.section(&view))
            (attached::sections(&view, &run))
            (end)
        }
    };
    let title = format!("{} · {}", style.word, text::cut(&run.function_id, 100));
    Ok(Page::new(MenuItem::Functions, title, main).show(&view).await)
}

async fn mentions(view: &View, run: &FunctionRun) -> Html {
    let steps = run
        .steps
        .iter()
        .rev()
        .filter(|step| step.kind() == Kind::Run && !step.has_failed)
        .take(SEARCHED_STEPS_MAX);
    let result = (run.status() == FunctionRunStatus::Completed).then_some(&*run.output_json);
    let texts = steps
        .map(|step| unwrapped(&step.result_json))
        .chain(result)
        .chain([&*run.events_json])
        .collect();
    let own =
        Vec::from_iter(run.event_ids.iter().chain([&run.id, &run.event_name]).map(String::as_str));
    mentioned(view, texts, &own).await
}

/// The result or the error, and the events.
fn end(data: &Data<'_>, run: &FunctionRun) -> Html {
    html! {
        section.flow id="data" {
            @match run.status() {
                FunctionRunStatus::Unspecified | FunctionRunStatus::Running => {},
                FunctionRunStatus::Completed => (data.figure("Result", "Result", &run.output_json)),
                FunctionRunStatus::Failed | FunctionRunStatus::Canceled => {
                    h2 { "Error" }
                    // A step that has failed already shows the stack trace.
                    (data.error(&run.output_json, !run.steps.iter().any(|step| step.has_failed)))
                    p { a href="?download=Error" download { "Download the error as JSON" } }
                }
            }
            (data.figure("Events", "Events", &run.events_json))
        }
    }
}

fn facts(view: &View, run: &FunctionRun) -> Html {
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
            @if !run.rerun_of.is_empty() { "It is a rerun of " a.id href=(view.link(["function-runs", &run.rerun_of])) { (run.rerun_of) } ". " }
            @if !run.event_ids.is_empty() {
                "Started by " (counted(run.event_ids.len() as i64, "event")) ", " (name::shown(&run.event_name, 100)) ":"
                @for id in run.event_ids.iter().take(EVENTS_MAX) { " " a.id href=(view.link(["events", id])) { (id) } }
            }
        }
    }
}
