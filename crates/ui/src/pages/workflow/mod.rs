//! A workflow: why it does not progress, what it did, and what people can do.

mod act;
pub(crate) mod attempts;
pub(crate) mod axis;
mod data;
mod decoding;
pub(crate) mod detail;
mod download;
mod fields;
mod header;
mod history;
pub(crate) mod load;
mod related;
mod side;
mod state;
mod steps;
pub(crate) mod target;
pub(crate) mod timeline;
mod version;

use crate::kit::account::READ;
use crate::kit::api::Failure;
use crate::kit::component::payload::Room;
use crate::kit::component::run_log::RunLog;
use crate::kit::component::{condition, none, parts, style, why};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, time};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, ExplainExecutionRequest, Explanation};
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{HistoryEvent, WorkflowExecutionStartedEventAttributes};
use proto::temporal::api::sdk::v1::UserMetadata;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::DescribeWorkflowExecutionResponse;
use runbooks::Runbook;

use self::history::History;
use self::steps::{Row, Steps};
use self::target::Target;
use self::timeline::Timeline;
use crate::frame::{MenuItem, Page};
use crate::pages::streams::Streams;
use crate::routes::Routes;

/// Rows on the time axis. Their HTML takes half of the page.
const ROWS_MAX: usize = 90;
/// Milliseconds of a core for the page and for each event that it reads, measured with a release build.
const COST: f64 = 5.0;
const COST_OF_EVENT: f64 = 0.012;
/// Bytes of data in the steps.
const STEPS_ROOM: usize = 20_000;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/workflows/{id}", READ, show)
        .page("/namespaces/{namespace}/workflows/{id}/{run_id}", READ, show)
        .page("/namespaces/{namespace}/workflows/{id}/{run_id}/version", READ, version::get)
        .merge(act::routes())
        .merge(download::routes())
}

/// What the API says about one run.
pub(crate) struct Workflow {
    /// With the run id, also if the address has none.
    target: Target,
    description: DescribeWorkflowExecutionResponse,
    info: WorkflowExecutionInfo,
    explanation: Option<Explanation>,
    /// The latest events, in order.
    events: Vec<HistoryEvent>,
    /// The first event, which has the input.
    first: Option<HistoryEvent>,
    start: Timestamp,
    close: Option<Timestamp>,
    has_workers: bool,
    streams: Streams,
    log: RunLog,
}

impl Workflow {
    async fn read(view: &View, target: &Target) -> Result<Self, Failure> {
        let description = load::describe(view, target).await?;
        let info = description.workflow_execution_info.clone().unwrap_or_default();
        let run_id = info
            .execution
            .as_ref()
            .map_or(target.run_id.clone(), |execution| execution.run_id.clone());
        let target = Target { id: target.id.clone(), run_id };
        let execution = target.execution();
        let (workflow_id, run_id) = (target.id.clone(), target.run_id.clone());
        let about = ExplainExecutionRequest { workflow_id, run_id, ..Default::default() };
        let length = info.history_length;
        let first = async {
            // The latest events have it, unless there are very many.
            match length <= load::events_max(&info) {
                true => Ok(Vec::new()),
                false => load::range(view, &execution, 1, 1, length).await,
            }
        };
        let (events, first, explanation, workers, streams, log) = tokio::join!(
            load::events(view, &execution, length, &info),
            first,
            view.explain(about),
            load::workers(view, &info.task_queue),
            Streams::of(view, target.owner()),
            RunLog::read(view, target.owner()),
        );
        Ok(Self {
            start: time(info.start_time.as_ref()).unwrap_or_default(),
            close: time(info.close_time.as_ref()),
            first: first?.into_iter().next(),
            events: events?,
            info,
            target,
            description,
            explanation,
            has_workers: workers.is_ok_and(|workers| workers > 0),
            streams,
            log,
        })
    }

    fn kind(&self) -> &str {
        self.info.r#type.as_ref().map_or("", |kind| &kind.name)
    }

    fn condition(&self) -> Condition {
        match &self.explanation {
            Some(explanation) if self.close.is_none() => explanation.condition(),
            _ => condition::of_status(self.info.status().as_str_name()),
        }
    }

    fn started(&self) -> Option<&WorkflowExecutionStartedEventAttributes> {
        match self.first.as_ref().or(self.events.first())?.attributes.as_ref()? {
            Attributes::WorkflowExecutionStartedEventAttributes(started) => Some(started),
            _ => None,
        }
    }

    fn user_metadata(&self) -> Option<&UserMetadata> {
        self.first.as_ref().or(self.events.first())?.user_metadata.as_ref()
    }

    /// The event that closed it, if it is closed.
    fn last_event(&self) -> Option<&HistoryEvent> {
        self.events.last().filter(|_| self.close.is_some())
    }
}

async fn show(view: View, target: Target, options: Values) -> Result<Response, Failure> {
    let mut workflow = match Workflow::read(&view, &target).await {
        Err(failure) if failure.is_not_found() => return Ok(missing(&view, &target).await),
        workflow => workflow?,
    };
    let mut older = older_events(&view, &workflow, &options).await?;
    decoding::shown(&view, &mut workflow, &mut older, &options).await;
    let found = steps::steps(&workflow.events, Some(&workflow.description));
    let events = older.as_ref().unwrap_or(&workflow.events);
    let history = History::choose(events, &found.all, &options, workflow.explanation.as_ref());
    let length = workflow.info.history_length;
    let (steps, related) = tokio::join!(
        timeline_section(&view, &workflow, &options, &found),
        related::section(&view, &workflow)
    );
    let main = html! {
        (header::header(&view, &workflow))
        (version::marker(&view, &workflow))
        @if let Some(explanation) = &workflow.explanation {
            @let buttons = header::buttons(&view, &workflow.target, explanation);
            (why(&view, explanation, &buttons, Runbook::for_explanation(explanation)))
        }
        (header::facts(&view, &workflow))
        (parts(&[("steps", "Timeline", true), ("run-log", "Log", !workflow.log.is_empty()), ("data", "Data", true), ("history", "History", true)]))
        (workflow.streams.section(&view))
        (steps)
        (workflow.log.section(&view))
        (data::section(&view, &workflow))
        div.cols.main {
            (history.show(&view, &workflow.target, &options, length, workflow.info.history_size_bytes))
            div.flow { (side::side(&view, &workflow, &found, &related)) (side::queries(&view, &workflow)) }
        }
    };
    let title = format!("{}: {}", style(workflow.condition()).word, workflow.target.id);
    let mut page = Page::new(MenuItem::Workflows, title, main);
    let asks_worker = workflow.close.is_none() && workflow.has_workers;
    page.cost = asks_worker.then_some(COST + COST_OF_EVENT * workflow.events.len() as f64);
    page.execution = Some((workflow.target.id.clone(), workflow.target.run_id.clone()));
    Ok(page.show(&view).await)
}

async fn missing(view: &View, target: &Target) -> Response {
    let has_archival = crate::pages::namespaces::settings::has_archival(view).await;
    let explanation = html! {
        "Closed workflows are deleted after the retention period. "
        @if has_archival {
            "This namespace has an archive, which " code { "temporal workflow list --archived" } " searches. "
        }
        a href=(view.link(["workflows"])) { "Show all workflows" }
    };
    let title = format!("No workflow “{}”", text::cut(&target.id, timeline::NAME_MAX));
    let page = Page::new(MenuItem::Workflows, title.as_str(), none(&title, &explanation));
    (StatusCode::NOT_FOUND, page.show(view).await).into_response()
}

/// Events that the address asks for, if the latest ones do not have them.
async fn older_events(
    view: &View,
    workflow: &Workflow,
    options: &Values,
) -> Result<Option<Vec<HistoryEvent>>, Failure> {
    let first = workflow.events.first().map_or(0, |event| event.event_id);
    let last = options
        .parsed::<i64>("before")
        .map(|before| before.saturating_sub(1))
        .or(options.parsed("event"));
    match last.filter(|last| *last < first && *last > 0) {
        Some(last) => {
            let execution = workflow.target.execution();
            load::events(view, &execution, last, &workflow.info).await.map(Some)
        }
        None => Ok(None),
    }
}

/// The rows on the time axis that the page shows, and whether there are more.
fn rows<'a>(found: &Steps<'a>, options: &Values) -> (Vec<Row<'a>>, bool) {
    let name = options.raw("name");
    let all = match name {
        "" => steps::rows(found.all.clone()),
        name => {
            let steps = found.all.iter().filter(|step| step.name == name).cloned();
            steps.map(|step| Row::One(Box::new(step))).collect()
        }
    };
    steps::page(all, options.parsed("rows").unwrap_or(0), ROWS_MAX)
}

async fn timeline_section(
    view: &View,
    workflow: &Workflow,
    options: &Values,
    found: &Steps<'_>,
) -> Html {
    let name = options.raw("name");
    let shown = || found.all.iter().filter(|step| name.is_empty() || step.name == name);
    let pending = shown().filter(|step| step.is_pending()).count();
    let failed = shown().filter(|step| step.has_failed()).count();
    let total = shown().count();
    let page = options.parsed::<usize>("rows").unwrap_or(0);
    let (rows, more) = rows(found, options);
    let attempts = attempts::read(view, &workflow.target, &rows).await;
    let timeline = Timeline {
        view,
        target: &workflow.target,
        options,
        code_attempt: workflow
            .description
            .pending_workflow_task
            .as_ref()
            .map_or(0, |task| task.attempt.max(1)),
        rows: &rows,
        code: &found.code,
        attempts: &attempts,
        log: &workflow.log,
        // A run that a reset made has steps from before its own start.
        start: workflow
            .first
            .as_ref()
            .or(workflow.events.first())
            .and_then(|event| time(event.event_time.as_ref()))
            .unwrap_or(workflow.start),
        close: workflow.close,
        room: Room::new(STEPS_ROOM),
    };
    let shows =
        [("all", "All", total), ("pending", "Pending", pending), ("failed", "Failed", failed)];
    let shows = shows.into_iter().filter(|(value, _, count)| *value == "all" || *count > 0);
    let chosen = |name: &str, value: &str, default: &str| match options.raw(name) {
        "" => value == default,
        set => value == set,
    };
    let first = workflow.events.first().map_or(0, |event| event.event_id);
    html! {
        section id="steps" data-live {
            div.head {
                h2 { "Steps" }
                @if total > 0 { fieldset.seg {
                    legend.sr { "Show" }
                    @for (value, word, count) in shows {
                        label {
                            input type="radio" name="show" value=(value) checked[chosen("show", value, "all")];
                            (word) " " (number(count as i64))
                        }
                    }
                } }
                @if !name.is_empty() {
                    a.tag href=(options.changed(&[("name", ""), ("rows", "")], "steps")) title="Show all steps" {
                        "Only " b { (text::cut(name, timeline::NAME_MAX)) }
                        (crate::kit::component::icon("i-x"))
                    }
                }
                fieldset.seg.end {
                    legend.sr { "Zoom" }
                    @for (value, word) in [("1", "Fit"), ("4", "4×"), ("16", "16×")] {
                        label {
                            input type="radio" name="zoom" value=(value) checked[chosen("zoom", value, "1")]; (word)
                        }
                    }
                }
            }
            @if total == 0 && found.code.completed.is_empty() && found.code.failed.is_empty() {
                div.none { b { "No steps yet" } "Its code has not run." }
            } @else { (timeline.show()) }
            @if more || page > 0 || first > 1 {
                p.key {
                    @if more {
                        a href=(options.changed(&[("rows", &(page + 1).to_string())], "steps")) { "Earlier steps" }
                    }
                    @if page > 0 { a href=(options.changed(&[("rows", "")], "steps")) { "Latest steps" } }
                    @if first > 1 {
                        span { "Steps that ended before event " (number(first)) " are only in the history." }
                    }
                }
            }
        }
    }
}
