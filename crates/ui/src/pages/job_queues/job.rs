//! One job: why it is in its state, its data, its log and its children.

use axum::response::Response;
use maud::{Markup, html};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{
    Child, ChildState, Get, Job, JobState, ListChildren, ListLogs, Logs,
};

use super::calls::{JOB_ID, explain, job_address, queue_address, queue_name, read};
use super::change::Change;
use super::state::{look_of_job, moment, signed};
use crate::api::Failure;
use crate::component::payload::{self, Room};
use crate::component::{copy, name, st, why, workflow_address};
use crate::frame::{Page, Place};
use crate::runbook::Runbook;
use crate::values::Values;
use crate::view::View;
use crate::words::{counted, number};

const LINES: u32 = 100;
const CHILDREN: u32 = 20;
const DATA_BYTES: usize = 16_000;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let (id, name) = (view.part(JOB_ID), queue_name(&view));
    let missing =
        || Failure::new(Failure::NOT_FOUND, "The queue has no such job. It may have been removed.");
    let job: Job = read!(&view, Kind::Get(Get { ids: vec![id.clone()] }) => Jobs)
        .jobs
        .pop()
        .ok_or_else(missing)?;
    let parts = [
        ("Data", &job.data),
        ("Progress", &job.progress),
        ("Result", &job.result),
        ("Options", &job.options),
    ];
    let parts = parts
        .into_iter()
        .filter_map(|(title, json)| Some((title, payload::json(&json.as_ref()?.text))));
    if let Some((title, wanted)) = parts.clone().find(|(title, _)| *title == values.get("download"))
    {
        return Ok(payload::download(wanted, &format!("{id}-{}", title.to_lowercase())));
    }
    let explained = explain(&view, &id).await;
    let logs = read!(&view, Kind::Logs(ListLogs { id: id.clone(), reverse: true, skip: 0, limit: LINES }) => Logs);
    let children = children(&view, &job).await?;
    let (look, room, path) =
        (look_of_job(&job), Room::new(DATA_BYTES), job_address(&view, &name, &id));
    let main = html! {
        p.crumb { a href=(view.link(["job-queues"])) { "Job queues" } " / " a href=(queue_address(&view)) { (name::shown(&name, 200)) } }
        div.flow id="job" data-live {
            div.row {
                h1 { (name::shown(&job.name, 200)) " " span.id.soft { "job " (name::id(&id, 300)) } " " (copy(&id, "job id")) }
                " " (st(&look, look.word))
                span.row.end {
                    @if job.state() == JobState::Failed { (Change::Retry.link(&view, Some(&id))) }
                    @if job.state() == JobState::Delayed { (Change::Promote.link(&view, Some(&id))) }
                    @if job.state() != JobState::Active { (Change::Remove.link(&view, Some(&id))) }
                }
            }
            @if let Some(explained) = &explained { (why(&view, explained, &[], Runbook::for_reason(explained.reason()))) }
            (facts(&view, &job))
            @for (title, part) in parts { (payload::figures(title, &[part], &format!("{path}?download={title}"), &room)) }
            @if let Some(trace) = job.stack_traces.last() {
                figure { figcaption { b { "Stack trace" } " of the last failure" } pre { (prose::cut(trace, 4000)) } }
            }
            @if logs.count > 0 { (log(&logs)) }
            @for (title, count, some) in &children {
                h2 { (title) " children: " (number(signed(*count))) }
                ul { @for Child { queue, id, .. } in some { li { a href=(job_address(&view, queue, id)) { (name::shown(queue, 200)) " " (name::id(id, 300)) } } } }
            }
        }
    };
    Ok(Page::new(Place::JobQueues, format!("{} · {}", look.word, prose::cut(&id, 100)), main)
        .show(&view)
        .await)
}

/// For each state that children have: its name, their number, and the first of them.
async fn children(view: &View, job: &Job) -> Result<Vec<(&'static str, u64, Vec<Child>)>, Failure> {
    let states = [
        ("Failed", ChildState::Failed),
        ("Pending", ChildState::Pending),
        ("Ignored", ChildState::Ignored),
        ("Completed", ChildState::Completed),
    ];
    let mut all = Vec::new();
    for (title, state) in states.into_iter().filter(|_| job.children.is_some()) {
        let list = ListChildren {
            id: job.id.clone(),
            state: state.into(),
            limit: CHILDREN,
            ..ListChildren::default()
        };
        let found = read!(view, Kind::Children(list) => Children);
        all.extend((found.count > 0).then_some((title, found.count, found.children)));
    }
    Ok(all)
}

fn facts(view: &View, job: &Job) -> Markup {
    html! {
        p.soft {
            "Added " (view.when(moment(job.added_at)))
            @if let Some(scheduler) = &job.scheduler_id { " by the scheduler " (name::shown(scheduler, 100)) }
            @if let Some(requester) = &job.requester {
                @if let Some(id) = &requester.schedule_id {
                    " by the schedule " a href=(view.link(["schedules", id])) { (name::id(id, 300)) }
                } @else {
                    " by the workflow " a href=(workflow_address(view, &requester.workflow_id, &requester.run_id)) { (name::id(&requester.workflow_id, 300)) }
                }
            }
            @if let Some(group) = &job.group { " to the group " (name::shown(group, 100)) }
            @if job.priority > 0 { ", with priority " (number(job.priority.into())) }
            ". "
            @if let Some(started) = job.started_at { "Its last attempt began " (view.when(moment(started))) ". " }
            @if let Some(finished) = job.finished_at { "It ended " (view.when(moment(finished))) ". " }
            @if let Some(then) = job.then.as_ref().filter(|_| job.then_error.is_none()) {
                "When it has " (if then.also_on_failure { "ended" } else { "completed" }) ", the server "
                (if then.signal.is_some() { "signals" } else { "starts" }) " the workflow "
                a href=(workflow_address(view, &then.workflow_id, "")) { (name::id(&then.workflow_id, 300)) } ". "
            }
            @if let Some(parent) = &job.parent {
                "It is a child of " a href=(job_address(view, &parent.queue, &parent.id)) { (name::id(&parent.id, 300)) } "."
            }
        }
    }
}

fn log(Logs { lines, count }: &Logs) -> Markup {
    html! {
        figure {
            figcaption { b { "Log" } " " (counted(signed(*count), "line")) @if *count > lines.len() as u64 { ", the last " (lines.len()) } }
            pre { @for line in lines.iter().rev() { (prose::cut(line, 500)) "\n" } }
        }
    }
}
