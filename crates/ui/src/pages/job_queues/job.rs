//! One job: why it is in its state, its steps and attempts, its flow, its data and its log.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::job::style_of_job;
use crate::kit::component::payload::{self, Room};
use crate::kit::component::problem::action_buttons;
use crate::kit::component::{condition, copy, name, st, why, workflow_address};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span_text};
use axum::response::Response;
use futures_util::future::join5;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, Explanation, StreamAddress};
use proto::steadfast::jobs::v1::{Job, JobState};
use serde_json::Value;

use super::attempts::attempts;
use super::calls::{
    JOB_ID, explain, job_address, job_of_page, queue_address, queue_name, scheduler_address,
    this_queue,
};
use super::change::Change;
use super::flow::Tree;
use super::head::runbook;
use super::log::excerpt;
use super::progress;
use super::state::moment;
use super::steps::steps;
use crate::frame::{MenuItem, Page};
use crate::kit::component::found;
use crate::pages::streams::Streams;

const DATA_BYTES: usize = 16_000;
/// How many texts of the data and the result are looked up as ids.
const IDS_MAX: usize = 10;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let (view, id, name) = (&view, view.part(JOB_ID), queue_name(&view));
    let job = job_of_page(view, false).await?;
    let parts = [
        ("Data", &job.data),
        ("Progress", &job.progress),
        ("Result", &job.result),
        ("Options", &job.options),
    ];
    let parts = Vec::from_iter(
        parts
            .into_iter()
            .filter_map(|(title, json)| Some((title, payload::json(&json.as_ref()?.text)))),
    );
    if let Some((title, wanted)) = parts.iter().find(|(title, _)| *title == values.get("download"))
    {
        return Ok(payload::download(wanted.clone(), &format!("{id}-{}", title.to_lowercase())));
    }
    let links = view.in_time(found::links::linked(view, possible_ids(&job)));
    let owner = StreamAddress { job_queue: name.clone(), job_id: id.clone(), ..Default::default() };
    let (tree, streams) = (Tree::read(view, &job, &values), Streams::of(view, owner));
    let (explained, logs, tree, links, streams) =
        join5(explain(view, &id), excerpt(view, &job), tree, links, streams).await;
    let (logs, tree, links) = (logs?, tree?, links.unwrap_or_default());
    let finished_steps = this_queue(view).all_steps(&job).await?;
    let (room, path) = (Room::new(DATA_BYTES), job_address(view, &name, &id));
    let has_only_bar = job.progress.as_ref().is_some_and(|it| progress::is_only_percent(&it.text));
    let parts = parts.into_iter().filter(|(title, _)| !has_only_bar || *title != "Progress");
    let main = html! {
        p.crumb { a href=(view.link(["job-queues"])) { "Job queues" } " / " a href=(queue_address(view)) { (name::shown(&name, 200)) } }
        div.flow id="job" data-live {
            (title(view, &job, explained.as_ref().map(Explanation::condition)))
            (facts(view, &job))
            @if let Some(bar) = progress::bar(&job) { p.row { span.soft { "Progress" } (bar) } }
            @if let Some(explained) = &explained { (why(view, explained, &action_buttons(view, explained), runbook(explained))) }
            (streams.section(view))
            @if let Some(tree) = &tree { (tree.shown(view)) }
            (steps(view, &finished_steps))
            (attempts(view, &job))
            div.cols {
                @for (title, part) in parts { (payload::figures(title, &[part], &format!("{path}?download={title}"), &room)) }
            }
            @if !links.is_empty() {
                p.row id="mentioned" { span.soft { "Mentioned in its data or result:" } @for (_, link) in &links { span { (link) } } }
            }
            (logs)
        }
    };
    let title = format!("{} · {}", style_of_job(&job).word, text::cut(&id, 100));
    Ok(Page::new(MenuItem::JobQueues, title, main).show(view).await)
}

/// The first texts in its result and its data that are one word.
fn possible_ids(job: &Job) -> Vec<String> {
    let parts = [&job.data, &job.result].into_iter().flatten();
    let mut rest =
        Vec::from_iter(parts.map(|json| payload::small_json(Some(&payload::json(&json.text)))));
    let may_be_id = |text: &str| {
        (2..=200).contains(&text.len()) && !text.contains(char::is_whitespace) && text != job.id
    };
    let mut ids = Vec::new();
    while let Some(value) = rest.pop().filter(|_| ids.len() < IDS_MAX) {
        match value {
            Value::String(text) if may_be_id(&text) && !ids.contains(&text) => ids.push(text),
            Value::Array(items) => rest.extend(items.into_iter().rev()),
            Value::Object(fields) => rest.extend(fields.into_iter().rev().map(|(_, value)| value)),
            _ => {}
        }
    }
    ids
}

fn title(view: &View, job: &Job, condition: Option<Condition>) -> Html {
    let (style, id) = (style_of_job(job), Some(&*job.id));
    html! {
        div.row {
            h1 { (name::shown(&job.name, 200)) " " span.id.soft { "job " (name::id(&job.id, 300)) } " " (copy(&job.id, "job id")) }
            " " (st(&style, style.word))
            @if condition == Some(Condition::Stuck) && style.word != "Stuck" { (condition::shown(Condition::Stuck)) }
            span.row.end {
                @if job.state() == JobState::Failed { (Change::Retry.link(view, id)) }
                @if job.state() == JobState::Failed && job.steps.is_some() { (Change::StartOver.link(view, id)) }
                @if job.state() == JobState::Delayed { (Change::Promote.link(view, id)) }
                @if job.state() != JobState::Completed { (Change::EditData.link(view, id)) }
                @if job.state() != JobState::Active { (Change::Remove.link(view, id)) } @else { (Change::Terminate.link(view, id)) }
            }
        }
    }
}

fn fact(title: &str, value: Html) -> Html {
    html! { div { dt { (title) } dd { (value) } } }
}

fn facts(view: &View, job: &Job) -> Html {
    let time = |title, at: Option<i64>| {
        at.map(|at| fact(title, html! { (view.when(moment(at))) })).unwrap_or_default()
    };
    let of_queue = |page: &str, id: &str| {
        html! { a href=(Values::of([("id", id)]).after(&(queue_address(view) + page))) { (name::shown(id, 100)) } }
    };
    html! {
        dl.facts {
            (time("Added", Some(job.added_at))) (time("Due", job.due_at)) (time("Last started", job.started_at)) (time("Ended", job.finished_at))
            (fact("Attempts finished", html! { (job.attempts_made) " of " (job.attempts.max(job.attempts_made).max(1)) @if job.stalled_count > 0 { ", and " (job.stalled_count) " stalled" } }))
            @if let Some(backoff) = job.backoff.filter(|it| it.delay_ms > 0) {
                (fact("Backoff", html! { (span_text(Duration::from_millis(backoff.delay_ms))) @if backoff.exponential { ", doubling" } }))
            }
            @if job.priority > 0 { (fact("Priority", html! { (number(job.priority.into())) })) }
            @if let Some(group) = &job.group { (fact("Group", of_queue("/groups", group))) }
            @if let Some(scheduler) = &job.scheduler_id {
                (fact("Added by the scheduler", html! { a href=(scheduler_address(view, scheduler)) { (name::shown(scheduler, 100)) } }))
            }
            @if let Some(id) = &job.deduplication_id { (fact("Deduplication id", name::shown(id, 100))) }
            (workflows(view, job))
        }
    }
}

/// What has added the job, and what it starts or signals.
fn workflows(view: &View, job: &Job) -> Html {
    let link = |address: String, id| html! { a href=(address) { (name::id(id, 300)) } };
    html! {
        @if let Some(requester) = &job.requester {
            @if let Some(id) = &requester.schedule_id {
                (fact("Added by the schedule", link(view.link(["schedules", id]), id)))
            } @else {
                (fact("Added by the workflow", link(workflow_address(view, &requester.workflow_id, &requester.run_id), &requester.workflow_id)))
            }
        }
        @if let Some(then) = job.then.as_ref().filter(|_| job.then_error.is_none()) {
            @let end = if then.also_on_failure { "ended" } else { "completed" };
            @let title = format!("Once {end}, it {} the workflow", if then.signal.is_some() { "signals" } else { "starts" });
            (fact(&title, link(workflow_address(view, &then.workflow_id, ""), &then.workflow_id)))
        }
    }
}
